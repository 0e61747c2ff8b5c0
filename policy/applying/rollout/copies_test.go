package rollout

import (
	"slices"
	"strings"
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

// The service may be stopped on the machine with its data, and run on machines where it was just installed.
func TestARunningUnitIsNoProofOfTheRightFiles(t *testing.T) {
	s := newScene()
	for i := range s.files {
		s.files[i] = strings.Replace(s.files[i], "web"+list, "web, nodes: [c@h, a@h, b@h]}\n", 1)
	}
	nodes := s.nodes(t)
	nodes[0].Copies = map[policy.App][]string{"web": {}}
	plan, _ := Decide(&s.doc, nodes)
	if notes := strings.Join(plan.Notes, "\n"); strings.Contains(notes, "a@h") || len(plan.Start) != 1 {
		t.Errorf("got %q", notes)
	}
}
