package explain

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

func TestAdviceOffersAcceptanceOnlyWhereItHelps(t *testing.T) {
	for _, c := range []struct {
		standing status.Standing
		fault    fault.Fault
		want     bool
	}{
		{status.StandingNoData, fault.WrongData, true},
		{status.StandingFailed, fault.WrongData, true},
		{status.StandingNoData, fault.Unwritable, false},
		{status.StandingFailed, fault.Other, false},
	} {
		if got := candidateAdvice(status.Candidate{Standing: c.standing, Fault: c.fault}); got == "" || strings.Contains(got, "regent accept") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
