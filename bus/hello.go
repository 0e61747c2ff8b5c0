package bus

import (
	"encoding/json"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/node"
)

// hello is the message with which the candidates of a singleton find one another.
type hello struct {
	V int `json:"v"`
	candidate.Hello
}

const helloBytesMax = 4 << 10

func (c Cluster) candidates(name policy.App) string {
	return c.subject("singleton", node.Token(string(name)))
}

// PublishHello sends a Hello to the other candidates. It may get lost.
func PublishHello(nc *nats.Conn, cluster Cluster, name policy.App, h candidate.Hello) {
	if data, err := json.Marshal(hello{wireVersion, h}); err == nil && nc.IsConnected() {
		_ = nc.Publish(cluster.candidates(name), data)
	}
}

// SubscribeHellos calls heard() for each Hello of a candidate. It drops unreadable messages.
func SubscribeHellos(nc *nats.Conn, cluster Cluster, name policy.App, heard func(candidate.Hello)) (stop func(), err error) {
	sub, err := nc.Subscribe(cluster.candidates(name), func(msg *nats.Msg) {
		var h hello
		if len(msg.Data) > helloBytesMax || sentByStream(msg) || json.Unmarshal(msg.Data, &h) != nil {
			return
		}
		if _, err := node.Parse(string(h.Node)); err == nil && h.Process != "" && len(h.Process) <= idMax && h.Age >= 0 {
			heard(h.Hello)
		}
	})
	return func() { _ = sub.Unsubscribe() }, err
}
