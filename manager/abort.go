package manager

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
)

// What happens if a killed app in Go does not return? Nothing can end a goroutine, so the node ends its whole process.

// abortEvery is also the time for the log and the journal, which may block.
const abortEvery = 20 * time.Millisecond

// aborter ends the process of a node.
type aborter struct {
	node  *Node
	stuck sync.Map // the keys are the apps that have not returned in time
}

// abort ends the process. If the app has only overrun a timeout, the node first stops its other apps as at a shutdown.
func (a *aborter) abort(app policy.App, reason error) {
	n, begun := a.node, time.Now()
	if n.opts.Abort != nil {
		n.opts.Abort(app, reason)
		return
	}
	a.stuck.Store(app, nil)
	go func() {
		n.Unstable().Note(audit.Event{Type: audit.Command, App: app, Node: n.Name(), Warning: true, Detail: "the node ends its process: " + reason.Error()})
		n.agent.Post(machine.Hangs{App: app})
		n.agent.Shutdown(1)
	}()
	for {
		time.Sleep(abortEvery)
		if (policy.Abort{
			Waited:    time.Since(begun),
			Fenced:    errors.Is(reason, ErrFenced) || clock{}.Now() >= n.agent.Fence(),
			OthersRun: a.othersMayRun(n.agent.Status()),
		}).Due() {
			break
		}
	}
	if n.opts.EndProgram == nil {
		os.Exit(1)
	}
	n.opts.EndProgram(app, reason)
}

// othersMayRun trusts a status only if it shows the shutdown. An older one may lack the apps that have just started.
func (a *aborter) othersMayRun(st *machine.Status) bool {
	isOther := func(app policy.App) bool { _, stuck := a.stuck.Load(app); return !stuck }
	return st.Phase != machine.PhaseClosing && st.Phase != machine.PhaseLeft || slices.ContainsFunc(st.Instances, isOther)
}
