package explain

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

var jobNoon = policy.TimeOf(time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC))

func withJobs(count int, state status.AppState, r *job.Record) *status.Document {
	d := &status.Document{Quorum: status.Quorum{OK: true}, Nodes: []status.Node{{Name: "n@a", State: status.NodeUp}}}
	var specs []policy.Spec
	for i := range count {
		a := status.App{Name: policy.App(fmt.Sprintf("j%03d", i)), State: state, Wanted: state != status.AppStopped, Nodes: [][]node.Name{{"n@a"}}}
		if state == status.AppRunning {
			a.Node = "n@a"
		}
		d.Apps, specs = append(d.Apps, a), append(specs, policy.Spec{App: a.Name, Schedule: policy.Schedule{Cron: "@hourly"}})
	}
	d.AddJobs(specs, func(policy.App) *job.Record { return r }, jobNoon)
	return d
}

func TestAllViewsAgreeAboutAJob(t *testing.T) {
	past, future := jobNoon.Add(-time.Hour), jobNoon.Add(time.Hour)
	run := job.Run{Due: past, Began: past, Node: "n@a"}
	result := func(o job.Outcome) job.Result { return job.Result{Run: run, Outcome: o, Ended: past.Add(time.Second)} }
	for _, c := range []struct {
		state  status.AppState
		record job.Record
		level  Level
		says   string
	}{
		{status.AppRunning, job.Record{Next: future, Results: []job.Result{result(job.Succeeded)}}, AllWell, "11:00:00 UTC has succeeded on n@a after 1s"},
		{status.AppRunning, job.Record{Next: jobNoon.Add(-job.Grace)}, AllWell, "11:59"},
		{status.AppRunning, job.Record{Next: future, Trouble: result(job.Failed)}, Degraded, "has failed"},
		{status.AppRunning, job.Record{Next: future, Trouble: result(job.Interrupted)}, Degraded, "was interrupted"},
		{status.AppRunning, job.Record{Next: future, Trouble: result(job.Missed)}, Degraded, "was missed"},
		{status.AppRunning, job.Record{Next: future, Run: run}, AllWell, "11:00:00 UTC is under way"},
		{status.AppRunning, job.Record{Next: past}, Degraded, "is overdue"},
		{status.AppRunning, job.Record{Next: past, Run: run}, Degraded, "the one before has not ended"},
		{status.AppRunning, job.Record{Due: future, Next: future}, Degraded, "a clock was ahead"},
		{status.AppWaiting, job.Record{Next: past, Run: run}, AppDown, "no node runs the job"},
		{status.AppStopped, job.Record{Next: past, Trouble: result(job.Interrupted)}, AllWell, "stopped"},
	} {
		d := withJobs(1, c.state, &c.record)
		verdict, row, why := Check(d), Rows(d, jobNoon.UTC())[0], WhyOf(d, &d.Apps[0])
		if well := c.level == AllWell; verdict.Level != c.level || (row.Tone == Normal) != well || (HeadlineOf(d).Tone == Normal) != well {
			t.Errorf("%s: the verdict is %v, and the tone %q", c.says, verdict, row.Tone)
		}
		for _, text := range append(verdict.Reasons[max(len(verdict.Reasons)-1, 0):], why.Text(), fmt.Sprint(row.Progress, row.Notes)) {
			if !strings.Contains(text, c.says) {
				t.Errorf("%q lacks %q", text, c.says)
			}
		}
	}
}

func TestManyFailingJobsFitIntoOneMessage(t *testing.T) {
	bad := job.Result{Run: job.Run{Due: jobNoon, Began: jobNoon, Node: "n@a"}, Outcome: job.Failed, Ended: jobNoon, Reason: strings.Repeat("x", 1000)}
	r := &job.Record{Next: jobNoon, Trouble: bad, Results: slices.Repeat([]job.Result{bad}, 10)}
	if text, err := json.Marshal(withJobs(500, status.AppRunning, r)); err != nil || len(text) > 600<<10 || r.Results[9] != bad {
		t.Errorf("%d bytes, error %v; the record has %v", len(text), err, r.Results[9])
	}
}
