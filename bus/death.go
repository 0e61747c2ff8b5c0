package bus

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// death is the message that announces a proof of death: a warden has written into its node's record that
// the node and its apps are dead. Anybody with the cluster's credentials can send this message, so the
// receiver must read the record to be sure.
type death struct {
	V int `json:"v"`
	machine.Certified
}

const deathBytesMax = 1 << 10

var errDeath = errors.New("malformed proof of death")

// PublishDeath announces a proof of death to all nodes. It returns when the server has the message.
func PublishDeath(nc *nats.Conn, cluster Cluster, c machine.Certified) error {
	if err := nc.Publish(cluster.Death(c.Node), encodeDeath(c)); err != nil {
		return err
	}
	return nc.Flush()
}

// SubscribeDeaths calls heard() for each announced proof of death.
func (b *Bus) SubscribeDeaths(heard func(machine.Certified)) (stop func(), err error) {
	return b.subscribe(b.cluster.subject("cert", "*"), func(msg *nats.Msg) {
		if c, err := read(msg, decodeDeath); err == nil {
			heard(c)
		} else {
			b.drop(&b.stats.BadProofs, "death", "proof of death dropped", msg, err)
		}
	})
}

func encodeDeath(c machine.Certified) []byte {
	data, _ := json.Marshal(death{wireVersion, c}) // always encodes
	return data
}

func decodeDeath(about node.Name, data []byte) (none machine.Certified, _ error) {
	if len(data) > deathBytesMax {
		return none, fmt.Errorf("%w: %d bytes, at most %d", errDeath, len(data), deathBytesMax)
	}
	var d death
	switch err := json.Unmarshal(data, &d); {
	case err != nil:
		return none, fmt.Errorf("%w: %w", errDeath, err)
	case d.Node != about:
		return none, fmt.Errorf("%w: %q on the subject of %q", errDeath, d.Node, about)
	case d.V < 1, d.Rev == 0, d.Session == "", d.Process == "", len(d.Session) > idMax, len(d.Process) > idMax:
		return none, fmt.Errorf("%w: a field is missing or too long", errDeath)
	}
	return d.Certified, nil
}
