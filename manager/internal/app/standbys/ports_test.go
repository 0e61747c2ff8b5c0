package standbys

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

func TestTheAppItselfIsNoStray(t *testing.T) {
	web := []procinfo.Listener{{AddrPort: netip.MustParseAddrPort("0.0.0.0:80"), Protocol: "tcp"}}
	ssh := []procinfo.Listener{{AddrPort: netip.MustParseAddrPort("0.0.0.0:22"), Protocol: "tcp"}}
	bound := standby.NewBound("n@a", "a", socketsOf(web), nil)
	for name, c := range map[string]struct {
		owner            node.Name
		network          string
		all, known, want []procinfo.Listener
	}{
		"another machine":             {"n@a", "b", slices.Concat(ssh, web), nil, web},
		"the owner's machine":         {"n@a", "a", web, nil, nil},
		"the app may have moved here": {"m@b", "b", web, nil, nil},
		"known before the move":       {"n@c", "b", web, web, web},
		"the program has ended":       {"n@a", "b", ssh, web, nil},
	} {
		if got := findStrays(bound, bound.IsElsewhere(c.owner, c.network), c.all, c.known); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
