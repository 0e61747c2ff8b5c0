package main

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// jobTable returns the part of the status about the apps with a schedule, or "".
func jobTable(d *status.Document, colours palette) string {
	const resultsShown = 3
	var rows [][]string
	var tones []explain.Tone
	for _, a := range d.Apps {
		if a.Job == nil {
			continue
		}
		var next string
		if a.Job.Next != 0 {
			next = d.TimeText(a.Job.Next)
		}
		var last, outcomes []string
		if a.InRun() {
			last, outcomes = []string{d.TimeText(a.Job.Run.Due)}, []string{"running for " + ago(time.Now(), a.Job.Run.Began.UTC())}
		}
		for _, r := range slices.Backward(a.Job.Results[max(len(a.Job.Results)-resultsShown, 0):]) {
			last, outcomes = append(last, d.TimeText(r.Due)), append(outcomes, string(r.Outcome))
		}
		rows = append(rows, []string{string(a.Name), explain.ScheduleText(a.Job), next, cmp.Or(last...), oneLine(strings.Join(outcomes, ", "))})
		tones = append(tones, explain.AppTone(d, &a))
	}
	if rows == nil {
		return ""
	}
	return "\n" + colours.table("JOB SCHEDULE NEXT LAST RESULTS", rows, tones)
}
