package applying

import (
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func TestUndoneEditLeavesANodeOutdated(t *testing.T) {
	const key = "apps.web"
	applied := &policy.Files{Hashes: map[string]string{key: "v2"}}
	missed.NoteApply(applied, key, "v1", 10)
	for self, outdated := range map[node.Name]bool{"a@h": true, "b@h": false} {
		// Only a@h has seen the node with the new settings.
		problems := []status.FileProblem{{Kind: status.MissedApply, Nodes: []node.Name{"a@h"}, Keys: []string{key}}}
		f := &policy.Files{Hashes: map[string]string{key: "v1"}}
		missed.NoteReturns(f, WithoutMissed(f.Hashes, self, problems), 20)
		if got := missed.Keys(f, []*policy.Files{applied, f}); len(got) > 0 != outdated {
			t.Errorf("%s is outdated in %v", self, got)
		}
	}
}
