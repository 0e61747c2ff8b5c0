package appdata

import (
	"testing"

	"github.com/regent/regent/policy/node"
)

func TestOnlyAComparedPackageIsFresh(t *testing.T) {
	service := func(n node.Name, megabytes int64) Offered {
		return Offered{n, Content{Known: true, Service: Part{Bytes: megabytes << 20, Pages: 900}}}
	}
	var c Comparison
	for _, o := range []Offered{
		service("a@h", 500), service("b@h", 40), service("c@h", 40), service("used@h", 300),
		{"own@h", Content{Known: true, Own: Part{Bytes: 10}, Service: service("", 40).Service}},
		{Node: "a@h"}, // its report after the start
	} {
		c = c.With(o)
	}
	for standby, want := range map[node.Name]bool{"b@h": true, "used@h": false, "own@h": false, "late@h": false, "a@h": false} {
		if got := c.IsFresh(standby, "a@h"); got != want {
			t.Errorf("%s is fresh: %v", standby, got)
		}
	}
	if c.IsFresh("b@h", "late@h") {
		t.Error("b is fresh beside a holder with which nobody has compared it")
	}
}
