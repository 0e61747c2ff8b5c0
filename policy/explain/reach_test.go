package explain

import (
	"testing"

	"github.com/regent/regent/policy"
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
