package explain_test

import (
	"testing"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/troubled"
)

func TestAJobIsNotDownWhileItsAppIsRehearsed(t *testing.T) {
	for rehearsing, want := range map[bool]int{true: 0, false: 1} {
		d := troubled.Well()
		d.Apps[0].Rehearsing = rehearsing
		d.Apps = append(d.Apps, status.App{Name: "zip", Follows: "web", Nodes: d.Apps[0].Nodes, Wanted: true, State: status.AppWaiting, Cause: status.CauseTogether})
		if down := explain.Troubles(d).At(trouble.Down); len(down) != want {
			t.Errorf("rehearsing %t: %+v", rehearsing, down)
		}
	}
}
