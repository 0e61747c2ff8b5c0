package explain

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/status"
)

func TestAdviceOffersAcceptanceOnlyWhereItHelps(t *testing.T) {
	for _, c := range []struct {
		standing status.Standing
		err      string
		want     bool
	}{
		{status.StandingNoData, "/a is empty or missing. " + appdata.WrongDataWords + " a@h", true},
		{status.StandingFailed, "/a is empty or missing. " + appdata.WrongDataWords + " a@h", true},
		{status.StandingNoData, appdata.UnwritableWords + " /a: permission denied", false},
		{status.StandingFailed, "exit status 1", false},
	} {
		if got := candidateAdvice(status.Candidate{Standing: c.standing, Error: c.err}); got == "" || strings.Contains(got, "regent accept") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
