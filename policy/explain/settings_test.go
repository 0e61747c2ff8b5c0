package explain

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestAChangeOfTheSettingsFailsTheCheckAfterItsGrace(t *testing.T) {
	const a, b, changedAt = "n1@a", "n2@b", policy.Time(1000)
	var record standby.Settings
	look := func(n node.Name, sum string) {
		record = record.WithLook(n, standby.Look{Reporter: standby.Reporter{Version: "2"}, Sums: map[string]string{"variable KEY of .env": sum}}, []node.Name{a, b}, changedAt)
	}
	expect := func(now policy.Time, version string, level trouble.Level, words string) {
		t.Helper()
		d := status.Document{Nodes: []status.Node{{Name: a, Version: "2"}, {Name: b, Version: version}}, Apps: []status.App{{
			Name: "web", Node: a, Candidates: []status.Candidate{{Node: a}, {Node: b}}, Differences: []status.Difference{{Node: b, Name: "variable KEY of .env"}},
		}}}
		d.AddSettings(func(policy.App) *standby.Settings { return &record }, now)
		found := Troubles(&d).Of(trouble.SettingsDiffer, trouble.StandbyDiffers)
		if text := strings.Join(found.Sentences(), "\n"); found.Worst() != level || len(found) > 1 || !strings.Contains(text, words) {
			t.Errorf("got %s %q, want %s %q", found.Worst(), text, level, words)
		}
		if lines := UnlikeLines(&d.Apps[0], b); len(lines) != 1 || !strings.Contains(lines[0], "KEY") {
			t.Errorf("a move names %q", lines)
		}
	}
	due := changedAt.Add(standby.SettingsGrace)
	look(a, "1")
	look(b, "2")
	expect(due, "2", trouble.Notice, "the variable KEY of .env on n2@b differs from that on n1@a")
	look(a, "3")
	expect(due-1, "2", trouble.Notice, "after a change on n1@a. The check fails 5 minutes after the change")
	expect(due, "2", trouble.Degraded, "Copy the change to all machines, or add the directory to the key data")
	expect(due, "2", trouble.Degraded, "run: regent reset web --accept-settings")
	expect(due, "1", trouble.Notice, "differs") // that release does not report
	record = record.WithAccepted(b)
	expect(due, "2", "", "")
}

func TestTheRecordOfAFormerUnitDoesNotCount(t *testing.T) {
	const a, b = "n1@a", "n2@b"
	var record standby.Settings
	for _, n := range []node.Name{a, b} {
		record = record.WithLook(n, standby.Look{Sums: map[string]string{"file /etc/web": string(n)}}, []node.Name{a, b}, 1)
	}
	for kind, want := range map[standby.Kind]int{standby.Unit: 1, standby.Project: 1, standby.Program: 0} {
		d := status.Document{Apps: []status.App{{Name: "web", Node: a, What: &standby.What{Kind: kind}, Candidates: []status.Candidate{{Node: a}, {Node: b}}}}}
		d.AddSettings(func(policy.App) *standby.Settings { return &record }, 1)
		if got := d.Apps[0].Settings; len(got) != want {
			t.Errorf("a %s has %v", kind, got)
		}
	}
}

func TestTheAdviceOffersNoDirectoryThatIsDataAlready(t *testing.T) {
	what := &standby.What{Kind: standby.Project, Name: "/srv/shop/compose.yaml", Data: []string{"/srv/shop"}}
	for name, want := range map[string]bool{
		"image shop:1": false, "variable KEY of .env": false, "mounted path /srv/shop/conf": false, "mounted path /srv/shopping": true,
	} {
		d := status.Document{Apps: []status.App{{Name: "shop", Node: "n1@a", What: what, Settings: []status.SettingsDifference{{Node: "n2@b", State: status.SettingsOverdue, Names: []string{name}}}}}}
		text := strings.Join(Troubles(&d).Of(trouble.SettingsDiffer).Sentences(), "\n")
		if strings.Contains(text, "add the directory") != want || !strings.Contains(text, "Copy the change") {
			t.Errorf("got %q", text)
		}
	}
}
