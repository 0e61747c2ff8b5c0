package explain

import (
	"fmt"
	"slices"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

func TestOnlyPresentFailuresWantExcerpts(t *testing.T) {
	onB := func(c status.Candidate) func(*status.App) {
		return func(a *status.App) { c.Node = "n@b"; a.Candidates = []status.Candidate{c} }
	}
	run := func(outcome job.Outcome) func(*status.App) {
		return func(a *status.App) {
			a.Job = &status.Job{}
			a.Job.Trouble = job.Result{Run: job.Run{Node: "n@b"}, Outcome: outcome}
		}
	}
	for name, c := range map[string]struct {
		change func(*status.App)
		want   string
	}{
		"an old exit":  {func(*status.App) {}, "[]"},
		"a crash":      {func(a *status.App) { a.Restarts = 1 }, "[n@c exit n@c exit_check n@c cleanup]"},
		"regent run":   {func(a *status.App) { a.Restarts, a.Singleton = 1, true }, "[]"},
		"a check":      {func(a *status.App) { a.Check = "failed" }, "[n@a check]"},
		"announce":     {func(a *status.App) { a.AnnounceError = "failed" }, "[n@a announce]"},
		"eligible":     {onB(status.Candidate{Standing: status.StandingIneligible}), "[n@b eligible]"},
		"a cleanup":    {onB(status.Candidate{Standing: status.StandingCleanup}), "[n@b cleanup]"},
		"a standby":    {onB(status.Candidate{Standing: status.StandingFailed}), "[n@b exit n@b exit_check n@b cleanup]"},
		"a rehearsal":  {onB(status.Candidate{Rehearsal: &standby.Result{Failure: "x"}}), "[n@b exit n@b exit_check n@b cleanup n@b check n@b announce]"},
		"a failed run": {run(job.Failed), "[n@b exit n@b cleanup]"},
		"a missed run": {run(job.Missed), "[]"},
	} {
		a := status.App{Name: "web", State: status.AppRunning, Node: "n@a", Nodes: [][]node.Name{{"n@a"}, {"n@b"}}, LastExit: &status.Exit{Node: "n@c"}}
		c.change(&a)
		var got []string
		for _, w := range ExcerptsOfFailures(&a) {
			got = append(got, fmt.Sprint(w.Node, " ", w.Kind))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestNodesShareAnExcerpt(t *testing.T) {
	var all Excerpts
	for _, n := range []node.Name{"n@b", "n@a", "n@b"} {
		all = all.With(WantedExcerpt{App: "web", Node: n, Kind: policy.ExcerptExit}, "no\x1bdatabase")
		all = all.With(WantedExcerpt{App: "web", Node: n, Kind: policy.ExcerptCleanup}, "")
	}
	all = all.With(WantedExcerpt{App: "web", Node: "n@a", Kind: policy.ExcerptCheck}, "stuck")
	all = all.With(WantedExcerpt{App: "web", Node: "n@a", Kind: policy.ExcerptExitCheck}, "stuck")
	want := []string{"web on n@a, n@b, last lines: no database", "web on n@a, last lines of its check: stuck"}
	if got := all.Lines(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
