package sim

import (
	"errors"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// With Knobs.Eligible, every app has the check "eligible". Its results come and go during faults. In a calm all
// checks pass, and an operator ends the waits that have grown.

// eligibility is what one node process has found about one app.
type eligibility struct {
	fails, hasPassed, needsReset bool
	round                        int64
}

// noteRound leaves the check to its next attempt.
func (a *simNode) noteRound(act machine.CheckAgain) {
	e := a.eligible[act.App]
	e.round = act.Round
	a.eligible[act.App] = e
}

func (w *World) checkEligibility(a *simNode) {
	if !w.Knobs.Eligible {
		return
	}
	pid := a.pid
	a.eligible = map[policy.App]eligibility{}
	var attempt func()
	attempt = func() {
		if a.pid != pid {
			return
		}
		for _, s := range w.Knobs.Specs {
			e, result := a.eligible[s.App], machine.EligibilityChecked{App: s.App}
			result.Round = e.round
			if w.hasTypo(a, s.App) {
				e.fails, result.Err = true, errors.New("a typo")
			} else if e.fails = w.round.faults && e.fails != w.checks.happens(0.1) || w.round.faults && !e.hasPassed && w.checks.happens(0.5); e.fails {
				if result.Err = errors.New("no"); w.checks.happens(0.05) {
					result.Err = policy.ErrNotChecked
				}
			} else if e.needsReset && !w.round.faults {
				e.needsReset = false
				w.after(50*time.Millisecond, func() { w.command(a, machine.Command{Verb: machine.VerbReset, App: s.App}) })
			}
			e.hasPassed, e.needsReset = e.hasPassed || !e.fails, w.examineMachine(a, s.App) || e.needsReset || e.fails
			a.eligible[s.App] = e
			w.tell(a, 0, result)
			w.examineData(a, s.App)
		}
		w.after(w.checks.between(200*time.Millisecond, 2*time.Second), attempt)
	}
	w.after(w.checks.upTo(time.Second), attempt)
}

func (w *World) checkEligibleStart(a *simNode, app policy.App) {
	if w.Knobs.Eligible && app != switcher && !a.eligible[app].hasPassed {
		w.check.Fail("eligible", "%s starts %s, although its check has never passed", a.name, app)
	}
}
