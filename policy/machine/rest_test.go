package machine

import (
	"testing"

	"github.com/regent/regent/policy/machine/internal/lease"
)

// An older node waits for a shorter Grace before it expires a session, even if it is hidden.
func TestAHiddenNodeCanBeAnOlderOne(t *testing.T) {
	for _, consent := range []lease.Consent{"", lease.MustRenew} {
		r := newRig(t)
		r.step(Heard{Heartbeat: Heartbeat{Node: n1, Process: "a", N: 1, Phase: PhaseUp, Full: true, Hidden: true, Rest: consent}})
		if got := r.m.surroundings().AllNew; got != (consent != "") {
			t.Errorf("with the consent %q, AllNew is %v", consent, got)
		}
	}
}
