package candidate

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/node"
)

// A record has the Self of its owner and the nodes of 20 standbys. It must fit into the smallest max_payload.
const (
	selfMax = 255
	hostMax = 64
)

var (
	// hostAndPort also matches a URL without a path.
	hostAndPort = lazy.Compile(`^(?:[a-z]+://)?([A-Za-z0-9_.-]+|\[[0-9A-Fa-f:.]+\])(?::([0-9]{1,5}))?/?$`)
	notInHost   = lazy.Compile(`[^A-Za-z0-9_.-]+`)
)

// ReplicaNode checks the field Self of a Cluster with Conn, and returns the name that the tools show for this replica.
func ReplicaNode(self string) (node.Name, error) {
	if len(self) > selfMax {
		return "", fmt.Errorf("the field Self has %d bytes, and the limit is %d. Use an address or a name", len(self), selfMax)
	}
	if !utf8.ValidString(self) {
		return "", fmt.Errorf("the field Self is %q, which is not UTF-8. Use an address or a name", self)
	}
	parts := hostAndPort.FindStringSubmatch(self)
	if parts == nil || len(parts[1]) > hostMax {
		return node.Name("regent@" + oddHost(self)), nil
	}
	host, port := parts[1], parts[2]
	if port == "" {
		return node.Name("regent@" + host), nil
	}
	return node.Name("regent-" + port + "@" + host), nil
}

// oddHost keeps what it can of the text. A hash stands for the rest, so that different texts get different names.
func oddHost(self string) string {
	sum := fmt.Sprintf("-%.8s", hashOf(self))
	kept := notInHost.ReplaceAllString(self, "-")
	kept = kept[:min(len(kept), hostMax-len(sum))]
	return strings.TrimLeft(strings.TrimRight(kept, "-")+sum, "-")
}
