package status

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/appdata"
)

func TestAdviceOffersAcceptanceOnlyWhereItHelps(t *testing.T) {
	for _, c := range []struct {
		standing Standing
		err      string
		want     bool
	}{
		{StandingNoData, "/a is empty or missing. " + appdata.WrongDataWords + " a@h", true},
		{StandingFailed, "/a is empty or missing. " + appdata.WrongDataWords + " a@h", true},
		{StandingNoData, appdata.UnwritableWords + " /a: permission denied", false},
		{StandingFailed, "exit status 1", false},
	} {
		if got := (Candidate{Standing: c.standing, Error: c.err}).advice(); got == "" || strings.Contains(got, "regent accept") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
