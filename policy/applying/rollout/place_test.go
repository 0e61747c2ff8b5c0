package rollout

import (
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// tests/machinetest compares plans with what the nodes then do. These cases are about apps that have never run.
func TestWhereANewAppStarts(t *testing.T) {
	const onlyOnB = "data: /srv/web, "
	for name, c := range map[string]struct {
		keys     string
		isCopied bool
		says     string
	}{
		"no data":           {says: "start web on a@h"},
		"an untried check":  {keys: "eligible: {exec: [check]}, ", says: "start web on the best node that turns out to be ready"},
		"files on b":        {keys: onlyOnB, says: "start web on b@h"},
		"copied files on b": {keys: onlyOnB, isCopied: true, says: "start web on b@h, where the data is, and then move to a@h"},
	} {
		s := newScene()
		for i := range s.files {
			s.files[i] = strings.Replace(s.files[i], "unit:", c.keys+"unit:", 1)
		}
		nodes := s.nodes(t)
		for i := range nodes {
			nodes[i].Running = nil
			if c.keys == onlyOnB {
				nodes[i].First = map[policy.App]appdata.Content{"web": {Known: true, Files: i % 2}}
			}
			if c.isCopied {
				nodes[i].Copies = map[policy.App][]string{"web": {}}
			}
		}
		if plan, refusals := Decide(&s.doc, nodes); !slices.Contains(plan.Effects, c.says) {
			t.Errorf("%s: got %q and %q", name, plan.Effects, refusals)
		}
	}
}
