package applog

import (
	"slices"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

func (r *rig) streams(q policy.LogQuery) (lines []string) {
	page, err := r.all.Read(r.t.Context(), "web", q)
	r.must(err)
	for _, l := range page.Lines {
		lines = append(lines, l.Stream+": "+l.Text)
	}
	return lines
}

func TestExcerptsOfAnExitOutlastTheNextInstance(t *testing.T) {
	r := newRig(t, t.TempDir(), 1<<20)
	r.KeepExcerpt(policy.ExcerptCheck, "stuck")
	r.KeepExcerpt(policy.ExcerptCheck, "stuck")
	r.KeepExcerpt(policy.ExcerptExit, "no database")
	r.KeepExcerpt(policy.ExcerptCheck, "")
	r.KeepExcerpt(policy.ExcerptStatus, "loading")
	r.Add("up again", false)

	want := []string{"exit: no database", "exit_check: stuck", "status: loading"}
	if got := r.streams(policy.LogQuery{Excerpts: true}); !slices.Equal(got, want) {
		t.Errorf("the excerpts are %q, want %q", got, want)
	}
	wait.For(t, "the files have the check's output once", func() bool {
		return slices.Equal(r.streams(policy.LogQuery{}), []string{"check: stuck", "stdout: up again"})
	})
	r.KeepExcerpt(policy.ExcerptExit, "")
	if got := r.streams(policy.LogQuery{Excerpts: true}); !slices.Equal(got, want[2:]) {
		t.Errorf("after a silent exit, the excerpts are %q", got)
	}
}
