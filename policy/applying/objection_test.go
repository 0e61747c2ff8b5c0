package applying

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func verdict(t Trial) string {
	switch {
	case t.Refusal() != nil:
		return "refused"
	case len(t.Causes(true, nil)) > 0:
		return "untried"
	}
	return "boots"
}

func TestForWhichNodesMayABootWait(t *testing.T) {
	known := []status.Node{
		{Name: "regent@a", State: status.NodeUp}, {Name: "regent@b", State: status.NodeUp}, {Name: "regent@down", State: status.NodeDown},
		{Name: "shell@a", State: status.NodeUp, Hidden: true},
	}
	mandatory := func(n node.Name) policy.Sync {
		return policy.Sync{Defined: true, Timeout: policy.Timeout(time.Second), Mandatory: []node.Name{n}}
	}
	optional := func(n node.Name, timeout policy.Timeout) policy.Sync {
		return policy.Sync{Defined: true, Timeout: timeout, Optional: []node.Name{n}}
	}
	for _, c := range []struct {
		used, next policy.Sync
		want       string
	}{
		{next: mandatory("regent@b"), want: "boots"},
		{next: mandatory("regnet@b"), want: "refused"},
		{next: mandatory("shell@a"), want: "refused"},
		{next: mandatory("regent@new"), want: "untried"},
		{used: mandatory("regent@forgotten"), next: mandatory("regent@forgotten"), want: "untried"},
		{next: mandatory("regent@down"), want: "untried"},
		{used: mandatory("regent@down"), next: mandatory("regent@down"), want: "boots"},
		{next: policy.Sync{Mandatory: []node.Name{"regent@new"}}, want: "boots"},
		{next: optional("regent@new", policy.Timeout(20*time.Second)), want: "boots"},
		{next: optional("regent@new", policy.Timeout(time.Hour)), want: "untried"},
		{next: optional("regent@new", policy.Infinite), want: "untried"},
	} {
		var trial Trial
		CheckSync(&trial, "regent@a", c.used, c.next, known)
		if got := verdict(trial); got != c.want {
			t.Errorf("%+v: %s: %+v", c, got, trial)
		}
	}
}

func TestWhichNodeMayLeaveTheFile(t *testing.T) {
	const file = "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3, d: 10.0.0.4}\nservers: [regent@a, regent@b, regent@c]\napps: {web: {nodes: all}}\n"
	load := func(edits ...string) *config.Config {
		c, err := config.Load(func(string) ([]byte, error) { return []byte(strings.NewReplacer(edits...).Replace(file)), nil }, "cluster.yaml")
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, c := range []struct {
		self node.Name
		next *config.Config
		want string
	}{
		{"regent@d", load("all", "[a, b]"), "boots"},
		{"regent@d", load(", d: 10.0.0.4", ""), "untried"},
		{"regent@c", load(", c: 10.0.0.3", "", "regent@c", "regent@d"), "untried"},
		{"regent@unlisted", load(), "boots"},
	} {
		var trial Trial
		CheckMember(&trial, c.self, c.self == "regent@c", load(), c.next)
		if got := verdict(trial); got != c.want {
			t.Errorf("%s: %s, want %s", c.self, got, c.want)
		}
	}
}

func TestAComingListenerRemovesOnlyItsOwnObjection(t *testing.T) {
	coming := Listener{"regent@b", "10.0.0.2:4333"}
	trial := Trial{Objections: []Objection{{"b", true, coming}, {"c", true, Listener{"regent@c", coming.Address}}, {Cause: "silent", Untried: true}}}
	if got := strings.Join(trial.Causes(true, []Listener{coming}), " "); got != "c silent" {
		t.Errorf("the objections are: %s", got)
	}
}
