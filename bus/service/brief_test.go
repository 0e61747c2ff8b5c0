package service

import (
	"slices"
	"strings"
	"testing"

	runs "github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

func TestStatusShrinksToTheLastResultOfEachJob(t *testing.T) {
	failed := runs.Result{Outcome: runs.Failed, Reason: strings.Repeat("ä", 250)}
	whole := &status.Document{Apps: []status.App{{Name: "db"}, {Job: &status.Job{Trouble: failed, Results: slices.Repeat([]runs.Result{failed}, 10)}}}}
	least := whole
	for next := whole; next != nil; next = withLessOfJobs(least) {
		least = next
	}
	if j := least.Apps[1].Job; len(j.Results) != 1 || j.Results[0] != j.Trouble || len(j.Trouble.Reason) > 40 {
		t.Errorf("%+v", j)
	}
	if j := whole.Apps[1].Job; len(j.Results) != 10 || j.Results[9] != failed || withLessOfJobs("no status") != nil {
		t.Errorf("the shared status has changed: %+v", j)
	}
}
