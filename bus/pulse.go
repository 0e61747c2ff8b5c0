package bus

import (
	"cmp"
	"encoding/json"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// versionedPulse is the message on the wire.
type versionedPulse struct {
	V int `json:"v"`
	machine.Pulse
}

// PublishPulse sends a pulse, or its answer. It doesn't wait for the network.
func (b *Bus) PublishPulse(p machine.Pulse, to ...node.Name) (err error) {
	data, _ := json.Marshal(versionedPulse{wireVersion, p}) // always encodes
	for _, n := range to {
		subject := b.cluster.pulse(n, token(p.Node))
		if spare := b.spare.Load(); spare != nil {
			_ = spare.Publish(subject, data) // the main connection may still work
		}
		err = cmp.Or(b.publish(subject, data), err)
	}
	return err
}

// SubscribePulses calls heard() for each pulse and each answer that is sent to this node.
func (b *Bus) SubscribePulses(heard func(machine.Pulse)) (stop func(), err error) {
	var seen recent
	b.onPulse = func(msg *nats.Msg) {
		p, err := read(msg, decodePulse)
		if err != nil {
			b.drop(&b.stats.Malformed, "pulse", "pulse dropped", msg, err)
		} else if b.conn.access.Embedded || seen.isNew(msg.Data) {
			heard(p)
		}
	}
	return b.subscribe(b.cluster.pulse(b.self, "*"), b.onPulse)
}

// pulseSizeMax is far above any real pulse. A witness repeats what it gets.
const pulseSizeMax = 4 << 10

func decodePulse(from node.Name, data []byte) (machine.Pulse, error) {
	var p versionedPulse
	if len(data) > pulseSizeMax || json.Unmarshal(data, &p) != nil || p.V < 1 || p.Node != from {
		return machine.Pulse{}, errors.New("not a pulse of the node in its subject")
	}
	return p.Pulse, nil
}
