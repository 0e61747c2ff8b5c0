package explain

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

func TestACommandNamesTheOtherAppsThatItInterrupts(t *testing.T) {
	member := func(name policy.App, needs ...policy.App) status.App {
		return status.App{Name: name, State: status.AppRunning, Node: "a@h", Together: []policy.App{"db", "git", "proxy"}, Needs: needs, Apart: true}
	}
	backup := status.App{Name: "backup", State: status.AppRunning, Node: "a@h", Follows: "db", Needs: []policy.App{"db"}}
	d := &status.Document{Apps: []status.App{backup, member("db"), member("git", "db"), member("proxy")}}
	for action, want := range map[Action]string{
		{Verb: "stop", App: "git"}:               "",
		{Verb: "stop", App: "db"}:                "this also stops git, backup",
		{Verb: "stop", App: "git", Group: true}:  "this also stops db, proxy, backup",
		{Verb: "stop", App: "git", On: "a@h"}:    "this also stops db, proxy, backup",
		{Verb: "stop", App: "git", On: "b@h"}:    "",
		{Verb: "restart", App: "db"}:             "this also restarts git",
		{Verb: "restart", App: "proxy"}:          "",
		{Verb: "takeover", App: "proxy"}:         "this also moves db, git, backup",
		{Verb: "permit", App: "db", Node: "a@h"}: "this also moves git, proxy, backup",
		{Verb: "start", App: "db"}:               "",
		{Verb: "reset", App: "db"}:               "",
	} {
		if got := OthersText(d, action); got != want {
			t.Errorf("%+v: got %q, want %q", action, got, want)
		}
	}
}

func TestACommandNamesTheRunsThatItEndsOrAwaits(t *testing.T) {
	inRun := &status.Job{Run: job.Run{Due: 1, Node: "a@h"}}
	d := &status.Document{Apps: []status.App{
		{Name: "backup", State: status.AppRunning, Node: "a@h", Follows: "db", Job: inRun},
		{Name: "db", State: status.AppRunning, Node: "a@h"},
		{Name: "idle", State: status.AppRunning, Node: "a@h", Job: &status.Job{}},
		{Name: "report", State: status.AppRunning, Node: "a@h", Job: inRun},
	}}
	for action, want := range map[Action]string{
		{Verb: "stop", App: "report"}:                "report ends",
		{Verb: "stop", App: "report", On: "b@h"}:     "",
		{Verb: "stop", App: "idle"}:                  "",
		{Verb: "stop", App: "db"}:                    "backup ends",
		{Verb: "restart", App: "db"}:                 "backup ends",
		{Verb: "restart", App: "backup"}:             "backup ends",
		{Verb: "takeover", App: "db", Node: "b@h"}:   "backup is awaited",
		{Verb: "takeover", App: "report"}:            "report is awaited",
		{Verb: "permit", App: "report", Node: "a@h"}: "report is awaited",
		{Verb: "drain", Node: "a@h"}:                 "backup is awaited, report is awaited",
		{Verb: "drain", Node: "b@h"}:                 "",
		{Verb: "pause", App: "report"}:               "",
	} {
		var got []string
		for _, line := range RunLines(d, action) {
			name, _, _ := strings.Cut(line, ": the run due at ")
			if strings.HasSuffix(line, "is interrupted") {
				got = append(got, name+" ends")
			} else {
				got = append(got, name+" is awaited")
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%+v: got %q, want %q", action, got, want)
		}
	}
}
