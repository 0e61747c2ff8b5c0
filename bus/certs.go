package bus

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// PublishCertificate tells all nodes that the record of node c.Node says that its agent is dead. It
// returns when the server has received the message.
func PublishCertificate(nc *nats.Conn, cluster Cluster, c machine.Certified) error {
	data, err := encodeCertificate(c)
	if err == nil {
		err = nc.Publish(cluster.Cert(c.Node), data)
	}
	if err == nil {
		err = nc.Flush()
	}
	if err != nil {
		return fmt.Errorf("publish certificate: %w", err)
	}
	return nil
}

// SubscribeCertificates calls heard for every certificate, one after the other. Unreadable
// certificates are dropped and counted, and logged at a limited rate.
func (b *Bus) SubscribeCertificates(heard func(machine.Certified)) (stop func(), err error) {
	return b.subscribe(b.cluster.Certs(), func(msg *nats.Msg) {
		s, err := b.cluster.Parse(msg.Subject)
		var c machine.Certified
		if ofStream(msg) {
			err = errStream
		}
		if err == nil {
			c, err = decodeCertificate(s.Node, msg.Data)
		}
		if err == nil {
			heard(c)
			return
		}
		b.badCerts.Add(1)
		b.log.warn("certificate", "certificate dropped", "subject", msg.Subject, "cause", err)
	})
}

// BadCertificates returns how many certificates were unreadable.
func (b *Bus) BadCertificates() uint64 { return b.badCerts.Load() }

// certificate is machine.Certified as JSON.
type certificate struct {
	V        int    `json:"v"`
	Node     string `json:"node"`
	Session  string `json:"session"`
	Agent    string `json:"agent"`
	Revision uint64 `json:"revision"`
}

const certMax = 1 << 10 // bytes

// errCertificate is wrapped by every error about a certificate.
var errCertificate = errors.New("malformed certificate")

func encodeCertificate(c machine.Certified) ([]byte, error) {
	data, err := json.Marshal(certificate{wireVersion, string(c.Node), string(c.Session), string(c.Agent), uint64(c.Rev)})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errCertificate, err)
	}
	return data, nil
}

// decodeCertificate reads a certificate about the node in its subject. Anybody with the cluster's
// credentials can send one. So a certificate is only a reason to read the node's record.
func decodeCertificate(about node.Name, data []byte) (machine.Certified, error) {
	if len(data) > certMax {
		return machine.Certified{}, fmt.Errorf("%w: %d bytes, at most %d", errCertificate, len(data), certMax)
	}
	var c certificate
	if err := json.Unmarshal(data, &c); err != nil {
		return machine.Certified{}, fmt.Errorf("%w: %w", errCertificate, err)
	}
	switch {
	case c.V < 1:
		return machine.Certified{}, fmt.Errorf("%w: no version", errCertificate)
	case c.Node != string(about):
		return machine.Certified{}, fmt.Errorf("%w: %q on the subject of %q", errCertificate, c.Node, about)
	case c.Session == "" || c.Agent == "" || len(c.Session) > idMax || len(c.Agent) > idMax || c.Revision == 0:
		return machine.Certified{}, fmt.Errorf("%w: session, agent or revision is missing or too long", errCertificate)
	}
	return machine.Certified{
		Node: about, Session: policy.Session(c.Session), Agent: policy.Nonce(c.Agent), Rev: policy.Revision(c.Revision),
	}, nil
}
