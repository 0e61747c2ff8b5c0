package config

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

func TestOnlyANewAddressOfAVoterNeedsARestart(t *testing.T) {
	const old = "servers: [r@a]\nhosts: {a: 10.0.0.1, b: 10.0.0.2}\nsync: {optional: [r@b], timeout: 1s}\n"
	for _, c := range []struct {
		from, to string
		want     policy.FileState
	}{
		{"b: 10.0.0.2", "b: 10.0.0.2, d: 10.0.0.4", policy.FilesChanged},
		{"b: 10.0.0.2", "b: 10.0.0.9", policy.FilesChanged},
		{"a: 10.0.0.1, ", "", policy.FilesChanged},
		{"[r@b]", "[r@b, r@d]", policy.FilesChanged},
		{"sync:", "addresses: {r@d: {client: 'd:1'}}\nsync:", policy.FilesChanged},
		{"a: 10.0.0.1", "a: 10.0.0.9", policy.FilesPartly},
		{"sync:", "addresses: {r@a: {client: 'a:1'}}\nsync:", policy.FilesPartly},
	} {
		stored := files{"old.yaml": old, "new.yaml": strings.Replace(old, c.from, c.to, 1)}
		node, wanted := Running{Config: mustLoad(t, stored, "old.yaml"), Addresses: []Address{{"r@a", "10.0.0.1:4222", "10.0.0.1:6222"}}}, mustLoad(t, stored, "new.yaml")
		r := PlanReload(node, wanted)
		if len(r.Changes) != 1 || r.FileState() != c.want || (r.Changes[0].Advice == "") != (c.want == policy.FilesChanged) {
			t.Errorf("%q: %+v", c.to, r.Changes)
		}
		if node.Config = r.Config; c.want == policy.FilesChanged && PlanReload(node, wanted).Changes != nil {
			t.Errorf("%q: a change is left after the reload", c.to)
		}
	}
}
