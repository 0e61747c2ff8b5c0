package service

import (
	"slices"
	"strings"

	runs "github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// withLessOfJobs returns a status with half as many results of jobs, or else with shorter reasons. Nearly every command
// needs the status, so failed runs must not push it beyond max_payload. The result is nil if nothing can go.
func withLessOfJobs(reply any) *status.Document {
	var d status.Document
	switch doc := reply.(type) {
	case status.Document:
		d = doc
	case *status.Document:
		d = *doc
	}
	hasOld := slices.ContainsFunc(d.Apps, func(a status.App) bool { return a.Job != nil && len(a.Job.Results) > 1 })
	changed := hasOld
	shorten := func(r *runs.Result) {
		if len(r.Reason) > 40 {
			r.Reason, changed = strings.ToValidUTF8(r.Reason[:len(r.Reason)/2], "")+"…", true
		}
	}
	d.Apps = slices.Clone(d.Apps)
	for i, a := range d.Apps {
		if a.Job == nil {
			continue
		}
		j := *a.Job
		d.Apps[i].Job, j.Results = &j, slices.Clone(j.Results[len(j.Results)/2:])
		if !hasOld {
			shorten(&j.Trouble)
			for k := range j.Results {
				shorten(&j.Results[k])
			}
		}
	}
	if !changed {
		return nil
	}
	return &d
}
