package remote

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/troubled"
)

func TestACommandSaysThatItWaitsForACopy(t *testing.T) {
	d := troubled.Well()
	d.Apps[0].Candidates[1].Copy = appdata.CopyReport{Running: true, Percent: 47}
	if got := waitReason(d, "n1@h", ""); got != "n1@h" {
		t.Errorf("without a move: %s", got)
	}
	d.Apps[0].CopyRound.ID = 1
	const want = "n1@h. The move waits for a copy of the data of web to n2@h (40 %), while the app runs on"
	for _, app := range []policy.App{"web", ""} {
		if got := waitReason(d, "n1@h", app); got != want {
			t.Errorf("for the app %q: %s", app, got)
		}
	}
}

func TestAWaitForAnAppHasTheSentencesOfWhy(t *testing.T) {
	d := troubled.Well()
	a := &d.Apps[0]
	a.State, a.Cause = status.AppStarting, status.CauseStarting
	why := explain.WhyOf(d, a)
	if reason := waitReason(d, "", a.Name); !strings.Contains(reason, why.Now) || !strings.Contains(reason, why.Rule) {
		t.Errorf("%q does not have the sentences of why: %+v", reason, why)
	}
}
