package bus

import (
	"strings"

	"github.com/nats-io/nats.go"
)

// ofStream reports whether a JetStream stream sent m. Nodes ignore such messages: a stream can
// publish anything at any time, even after the cookie of its creator was replaced. Messages between
// nodes have no header and no reply subject. Messages of a stream always have one of them.
func ofStream(m *nats.Msg) bool { return m.Reply != "" || m.Size() != len(m.Subject)+len(m.Data) }

// Awaited reports whether a person or a program waits for an answer on the subject reply. A stream
// doesn't.
func Awaited(reply string) bool { return reply != "" && !strings.HasPrefix(reply, "$JS.") }
