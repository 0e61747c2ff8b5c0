package status

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Words and forecasts about the copies that regent makes for the key "copy_every".

// AddCopyAges sets Candidate.CopyAgeMS. Call it after AddJobs.
func (d *Document) AddCopyAges(now policy.Time) {
	for i := range d.Apps {
		a := &d.Apps[i]
		if !a.IsCopied() || a.CopiesAreComplete() {
			continue
		}
		a.Candidates = slices.Clone(a.Candidates)
		for j, c := range a.Candidates {
			if c.Copy.Made != 0 && c.Node != a.Node && c.Copy.Failure != appdata.Shared {
				age := max(now.Sub(c.Copy.Made), time.Millisecond) // the clocks may differ
				a.Candidates[j].CopyAgeMS = age.Milliseconds()
			}
		}
	}
}

func (c Candidate) HasCopyKey() bool { return c.Copy.Every > 0 }

func (a *App) IsCopied() bool { return slices.ContainsFunc(a.Candidates, Candidate.HasCopyKey) }

// CopiesAreComplete reports whether the app writes nothing, and no copy lacks a write. Such copies don't age, and their databases are closed.
func (a *App) CopiesAreComplete() bool { return a.DataOn == "" && (a.Node == "" || a.IsBetweenRuns()) }
