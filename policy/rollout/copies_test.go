package rollout

import (
	"slices"
	"testing"

	"github.com/regent/regent/policy"
)

func TestWarningsAboutCopiesStopNoApp(t *testing.T) {
	s := newScene()
	nodes := s.nodes(t)
	nodes[0].Copies = map[policy.App][]string{"web": {"no rsync", "a database"}}
	nodes[1].Copies = map[policy.App][]string{"web": {}}
	nodes[2].Copies = map[policy.App][]string{"web": {"no rsync"}}
	plan, refusals := Decide(&s.doc, nodes)
	want := []string{"web on a@h, c@h: no rsync", "web on a@h: a database"}
	if len(refusals) > 0 || len(plan.Start) != 1 || !slices.Equal(plan.Notes, want) {
		t.Errorf("got %+v, %v", plan, refusals)
	}
}
