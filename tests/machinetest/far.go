package machinetest

import (
	"time"

	"github.com/regent/regent/policy/machine"
)

// far is a slow link to the store. Writes about apps queue for it as in kv/batch.go.
type far struct {
	rtt     time.Duration // 0: the link is fast
	sending bool
	waiting []machine.Write
}

func (n *testNode) farWrite(a machine.Write) {
	switch f := &n.far; {
	case f.rtt == 0:
		n.write(a)
	case a.Write.Record.App == nil:
		n.after(f.rtt, func() { n.write(a) })
	case f.sending:
		f.waiting = append(f.waiting, a)
	default:
		f.sending = true
		n.after(f.rtt, func() { n.write(a); n.sendWaiting() })
	}
}

func (n *testNode) sendWaiting() {
	f := &n.far
	ws := f.waiting
	f.waiting, f.sending = nil, len(ws) > 1
	n.after(f.rtt, func() {
		for _, w := range ws {
			n.write(w)
		}
		if len(ws) > 1 {
			n.sendWaiting()
		}
	})
}
