//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

var pauseTable = table{"pauses", []string{"cluster", "whole network: survived, s", "killed by, s", "one machine: survived, s", "killed by, s"}}

// ladder has the pauses to try, in seconds. Apps must survive the first.
type ladder struct {
	pauses []float64
	tries  int
}

// TestLeasePauses finds the longest pause of the network, and of a machine, that kills no app with "freeze: 0s". Other apps don't notice it.
func TestLeasePauses(t *testing.T) {
	needLeases(t)
	setups := []setup{{lease: time.Second}, {lease: policy.EmbeddedTTL}, {lease: policy.EmbeddedTTL, external: true}, {lease: policy.ExternalTTL, external: true}}
	for i := range setups {
		setups[i].unfrozen = true
	}
	ladders := map[setup]ladder{
		setups[0]: {[]float64{0.15, 0.3, 0.4, 0.5, 0.7}, 4},
		setups[1]: {[]float64{1, 1.5, 1.7, 2.1}, 4},
		setups[2]: {[]float64{1, 2, 3, 4}, 3},
		setups[3]: {[]float64{10, 14}, 2},
	}
	pauseTable.publish(t, sideBySide(t, setups, nil, func(r *run, s setup) []string {
		r.row.frozen = true
		network := r.climb(s, ladders[s], "the network", func(_ *host, on bool) error {
			if on {
				return r.net.cut(r.net.everybody(), r.net.everybody())
			}
			return r.net.heal()
		})
		return append(network, r.climb(s, ladders[s], "a machine", (*host).freeze)...)
	}), len(setups))
}

// climb makes the pause longer until it kills an app. It returns the last harmless length, and the one that has killed.
func (r *run) climb(s setup, l ladder, what string, pause func(h *host, on bool) error) (cells []string) {
	survived := "-"
	for step, length := range l.pauses {
		for try := range cmp.Or(*times, l.tries) {
			s.anyMoment()
			before, h := r.rec.alive(""), r.net.hosts[try%3+1]
			r.hitAt = trace.Now()
			over := time.After(time.Duration(length * float64(time.Second)))
			r.must(pause(h, true))
			<-over
			r.must(pause(h, false))
			time.Sleep(r.hitAt.Add(s.lease).Sub(trace.Now()))
			r.atHome()
			if killed := r.gone(before); len(killed) > 0 {
				if step == 0 {
					r.fail("healthy apps killed", "a pause of %s for %v s has ended %v", what, length, killed)
				}
				return []string{survived, fmt.Sprint(length)}
			}
		}
		survived = fmt.Sprint(length)
	}
	return []string{survived, "-"}
}

var freezeTable = table{"freezes", []string{"cluster", "outages", "of which froze apps", "apps replaced", "all apps run again after, s"}}

// thawMax counts from the return of the network. Several stock servers need longer to find each other, and to elect a leader.
const thawMax = 3 * time.Second

// TestLeaseFreezes pauses the whole network for up to 50 s. No app may be replaced.
func TestLeaseFreezes(t *testing.T) {
	needLeases(t)
	voters := []setup{{lease: time.Second}, {lease: policy.EmbeddedTTL}}
	external := []setup{{lease: policy.ExternalTTL, external: true, single: true}, {lease: policy.EmbeddedTTL, external: true},
		{lease: policy.EmbeddedTTL, external: true, pinging: true}}
	// All five at once would overload two cores.
	rows := slices.Concat(sideBySide(t, voters, nil, (*run).sufferPauses), sideBySide(t, external, nil, (*run).sufferPauses))
	freezeTable.publish(t, rows, len(voters)+len(external))
}

func (r *run) sufferPauses(s setup) (cells []string) {
	var thaws []time.Duration
	replaced := 0
	for _, length := range rig.Pauses {
		s.anyMoment()
		before := r.rec.alive("")
		r.hitAt = trace.Now()
		r.must(r.net.pause())
		time.Sleep(length)
		r.heal()
		if took, froze := r.thaw(); froze {
			r.t.Logf("%s: after a pause of %v, the apps were frozen for another %s s", s.name(), length, seconds(took))
			if thaws = append(thaws, took); (!s.external || s.single) && took > thawMax+r.lag.since(r.healed) {
				r.fail("slow", "after a pause of %v, the apps were frozen for another %v", length, took)
			}
		}
		r.atHome()
		if gone := r.gone(before); len(gone) > 0 {
			replaced += len(gone)
			r.fail("healthy apps killed", "a pause of %v has ended %v; the test machine stood still for %v", length, gone, r.lag.since(r.hitAt))
		}
	}
	return []string{fmt.Sprint(len(rig.Pauses)), fmt.Sprint(len(thaws)), fmt.Sprint(replaced), spread(thaws)}
}

// thaw waits until no app is frozen, and returns the time since the faults have ended.
func (r *run) thaw() (took time.Duration, froze bool) {
	wait.For(r.t, "no app is frozen", func() bool {
		frozen := slices.ContainsFunc(r.rec.instances(""), (*trace.Instance).Frozen)
		froze = froze || frozen
		return !frozen
	})
	return trace.Now().Sub(r.healed), froze
}
