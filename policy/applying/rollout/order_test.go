package rollout

import (
	"fmt"
	"testing"

	"github.com/regent/regent/policy"
)

func TestOnlyTiedStartsWaitForEachOther(t *testing.T) {
	const file = onlyDB + `  api: {command: [x], nodes: all}
  backup: {command: [x], schedule: '0 3 * * *', with: [api]}
  cache: {command: [x], nodes: all, after: [db]}
  front: {command: [x], nodes: all, after: [sidecar]}
  lone: {command: [x], nodes: all, after: [db]}
  sidecar: {command: [x], with: [api], after: [cache]}
`
	s := newScene()
	s.files = [3]string{file, file, file}
	plan, refusals := Decide(&s.doc, s.nodes(t))
	var apps []policy.App
	for _, start := range plan.Start {
		apps = append(apps, start.App)
	}
	const want = "[cache api backup front lone] [[] [0] [1] [1] []]"
	if got := fmt.Sprint(apps, plan.Prerequisites(apps)); got != want {
		t.Errorf("got %s and %v, want %s", got, refusals, want)
	}
}
