package workload

import (
	"fmt"

	"github.com/regent/regent/policy"
)

// Freeze says what the node does with the app when its lease runs out.
func (w Workload) Freeze() policy.Freeze {
	if _, isInGo := w.body.(inGo); isInGo {
		return policy.Freeze{Bar: "it is written in Go"}
	}
	return w.def.Config.Freeze(w.def.App)
}

// freezeProblems refuses the key "freeze" for a reason that the files don't show, such as the type of a unit.
func (w Workload) freezeProblems() Problems {
	if f := w.Freeze(); w.def.AsksForFreeze() && f.Bar != "" {
		return unusableIf(fmt.Errorf("it can't be frozen, because %s. Remove the key freeze", f.Bar), "freeze", "")
	}
	return nil
}
