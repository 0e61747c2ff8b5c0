package bus

import (
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// NotifierEvery is how often a process of "regent notify" says where it runs.
const NotifierEvery = 3 * time.Second

// Notifier is where such a process runs. A node can't see it otherwise: it may be another user's, and need not be a service.
type Notifier struct {
	Host  string      `json:"host"`
	Nodes []node.Name `json:"nodes,omitempty"` // the nodes that it has found on its machine

	// Version 0.7.0 has neither of these.
	Process policy.Nonce `json:"process,omitempty"`
	Refusal string       `json:"refusal,omitempty"` // the error, while its receiver takes no messages
}

func (c Cluster) notifiers() string { return c.subject("notifier") }

// PublishNotifier does not wait for the network.
func PublishNotifier(nc *nats.Conn, cluster Cluster, n Notifier) error {
	data, _ := json.Marshal(n) // always encodes
	return nc.Publish(cluster.notifiers(), data)
}

// SubscribeNotifiers calls heard() for each message of a notifier, on whichever machine.
func (b *Bus) SubscribeNotifiers(heard func(Notifier)) (stop func(), err error) {
	return b.subscribe(b.cluster.notifiers(), func(msg *nats.Msg) {
		var n Notifier
		if !sentByStream(msg) && json.Unmarshal(msg.Data, &n) == nil {
			heard(n)
		}
	})
}
