package rehearsal

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestAProjectIsNotRehearsedOnWhatIsKnownToBeWrong(t *testing.T) {
	d := &status.Document{Quorum: status.Quorum{OK: true}, Nodes: []status.Node{{Name: "a@h"}}, Apps: []status.App{{
		Name: "shop", State: status.AppRunning, Node: "a@h", Nodes: [][]node.Name{{"a@h"}, {"b@h"}, {"c@h"}},
		Differences: []status.Difference{{Node: "b@h", Name: "file site.conf", Lacks: true}, {Node: "c@h", Name: "image shop"}},
	}}}
	a := &d.Apps[0]
	if why := Refusal(d, a, ""); why != "" {
		t.Errorf("refused: %s", why)
	}
	if b, c := Lack(d, a.Group(), "b@h"), Lack(d, a.Group(), "c@h"); !strings.Contains(b, "site.conf") || c != "" {
		t.Errorf("b lacks %q, and c %q", b, c)
	}
	d.Nodes[0].Remarks = status.Remarks{{App: "shop", Kind: trouble.Storage, Text: "the volume db has no place"}}
	if why := Refusal(d, a, ""); !strings.Contains(why, "the volume db has no place") {
		t.Errorf("a volume without a place gives %q", why)
	}
	d.Nodes[0].Remarks = status.Remarks{{App: "shop", Kind: trouble.DRBDBehind, Text: "DRBD is not in sync"}}
	if why := Refusal(d, a, ""); !strings.Contains(why, "DRBD is not in sync") {
		t.Errorf("a disconnected device gives %q", why)
	}
}
