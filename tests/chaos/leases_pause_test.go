//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/chaos/trace"
)

var pauseTable = table{"pauses", []string{"cluster", "whole network: survived, s", "killed by, s", "one machine: survived, s", "killed by, s"}}

// ladder has the pauses to try, in seconds. Apps must survive the first.
type ladder struct {
	pauses []float64
	tries  int
}

// TestLeasePauses finds the longest pause of the network, and of a machine, that kills no app.
func TestLeasePauses(t *testing.T) {
	needLeases(t)
	setups := []setup{{lease: time.Second}, {lease: policy.EmbeddedTTL}, {lease: 5 * time.Second, external: true}, {lease: policy.ExternalTTL, external: true}}
	ladders := map[setup]ladder{
		setups[0]: {[]float64{0.15, 0.3, 0.4, 0.5, 0.7}, 4},
		setups[1]: {[]float64{0.5, 1, 1.3, 1.7, 2.1}, 3},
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
