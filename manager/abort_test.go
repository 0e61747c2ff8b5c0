package manager

import (
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// On a busy machine a status can be seconds old, and lack an app that runs.
func TestAbortTrustsOnlyAStatusThatShowsTheShutdown(t *testing.T) {
	var a aborter
	a.stuck.Store(policy.App("hangs"), nil)
	for _, c := range []struct {
		phase     machine.NodePhase
		instances []policy.App
		want      bool
	}{
		{machine.PhaseSyncing, nil, true},
		{machine.PhaseUp, []policy.App{"hangs"}, true},
		{machine.PhaseClosing, []policy.App{"hangs", "other"}, true},
		{machine.PhaseClosing, []policy.App{"hangs"}, false},
		{machine.PhaseLeft, nil, false},
	} {
		if got := a.othersMayRun(&machine.Status{Phase: c.phase, Instances: c.instances}); got != c.want {
			t.Errorf("%s with %v: other apps may run: %v", c.phase, c.instances, got)
		}
	}
}
