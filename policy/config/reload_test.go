package config

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

const webList = "distributed: [{app: web, nodes: [n1@a, n2@b, n3@c]}]\n"

func fromYAML(t *testing.T, text string) *Config {
	t.Helper()
	c, err := Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestPlanReload(t *testing.T) {
	const before = webList + "apps: {web: {command: [web]}, job: {command: [job]}}"
	running := Running{Config: fromYAML(t, before), Runs: []policy.App{"web"}, Started: []policy.App{"web"}, Check: func(a App) error {
		if slices.Contains(a.Command, "ghost") {
			return errors.New("no such file")
		}
		return nil
	}}
	running.Voters = []node.Name{"n1@a", "n2@b", "n4@d"}
	running.Specs = running.Config.Specs
	running.Lease, _ = running.Config.Timing(false)
	edit := func(old, new string) string { return strings.Replace(before, old, new, 1) }
	for _, c := range []struct{ files, want string }{
		{before, ""},
		{edit("[web]", "[web, x]"), "restarts apps.web.command"},
		{edit("[web]", "[web], env: {A: b}, stop: {timeout: 1s}"), "restarts apps.web.env, changed apps.web.stop"},
		{edit("[job]", "[job, x]"), "changed apps.job.command"},
		{edit("job:", "cron:"), "added apps.cron, removed apps.job"},
		{edit("[web]", "[ghost]"), "unusable apps.web.command"},
		{edit("[web]", "[web, x], cleanup: [rm]"), "not_applied apps.web.cleanup, not_applied apps.web.command"},
		{edit("[web]", "[web], logs: {files: 2}"), "not_applied apps.web.logs"},
		{edit("web: {command: [web]}, ", ""), "not_applied apps.web.command"},
		{edit("[web]", "[web], takeover: never"), "not_applied distributed"},
		{before + "\nlease: 9s\nports: {client: 1}", "not_applied lease, not_applied ports"},
		{before + "\nservers: [n1@a, n2@b, n3@c]", "not_applied servers"},
		{before + "\nservers: [n4@d, n1@a, n2@b]", ""},
		{before + "\napplication_env: {web: {a: b}}", "changed application_env"},
	} {
		files := fromYAML(t, c.files)
		r := PlanReload(running, files)
		if got := join(r.Changes, func(c Change) string { return string(c.Effect) + " " + c.Key }); got != c.want {
			t.Errorf("%s\ngot  %s\nwant %s", c.files, got, c.want)
		}
		for _, change := range r.Changes {
			if change.Effect.Applies() == (change.Advice != "") {
				t.Errorf("advice of %+v", change)
			}
		}
		// A second reload repeats only what was not applied.
		after := running
		after.Config = r.Config
		left := slices.DeleteFunc(r.Changes, func(c Change) bool { return c.Effect.Applies() })
		if again := PlanReload(after, files); !slices.Equal(again.Changes, left) || len(again.Renewed) > 0 {
			t.Errorf("%s\nsecond reload: %+v", c.files, again.Changes)
		}
	}
}

func TestAnAppInGoMayLoseItsAnnounce(t *testing.T) {
	running := Running{Config: fromYAML(t, webList+"apps: {web: {announce: [point]}}"), Started: []policy.App{"web"}, Check: func(App) error { return nil }}
	running.Specs = running.Config.Specs
	running.Lease, _ = running.Config.Timing(false)
	for _, inGo := range [][]policy.App{nil, {"web"}} {
		running.InGo = inGo
		changes := PlanReload(running, fromYAML(t, webList+"apps: {web: {args: 1}}")).Changes
		if len(changes) == 0 || changes[0].Effect.Applies() != (inGo != nil) {
			t.Errorf("in Go: %v, got %+v", inGo, changes)
		}
	}
}

func TestMisspelledNames(t *testing.T) {
	c := fromYAML(t, webList+"arbiter: z@z\napps: {web: {command: [web]}}")
	for name, want := range map[node.Name]string{"n2@vm": "Did you mean n2@b?", "n9@c": "Did you mean n3@c?", "other@host": "n1@a, n2@b, n3@c"} {
		if got := SuggestNode(name, c.DistributedNodes()); !c.IsUnlisted(name) || !strings.Contains(got, want) {
			t.Errorf("%s: %s", name, got)
		}
	}
	if c.IsUnlisted("n1@a") || c.IsUnlisted("z@z") || !fromYAML(t, webList+"apps: {job: {command: [job]}}").IsUnlisted("n9@a") {
		t.Error("a node of a list or a voter gets a warning, or a local app hides the warning")
	}
	if w := fromYAML(t, strings.Replace(webList, "web", "wbe", 1)+"apps: {web: {command: [web]}}").Refusals(); len(w) != 1 || !strings.Contains(w[0].Message, "Did you mean web?") {
		t.Errorf("warnings: %v", w)
	}
}

func TestReloadLogsNoSecrets(t *testing.T) {
	running := Running{Config: fromYAML(t, "lease: 20s\napps: {web: {command: [web]}}"), Check: func(App) error { return nil }}
	running.Lease, _ = running.Config.Timing(false)
	changes := PlanReload(running, fromYAML(t, `lease: 20s
apps:
  web: {command: [web, SECRET], env: {A: SECRET}, args: SECRET, cleanup: [rm, SECRET], ready: {exec: [SECRET]}, health: {exec: [SECRET]}, dir: /srv}
  job: {command: [job, SECRET]}
application_env: {web: {a: SECRET}}`)).Changes
	var logged strings.Builder
	for _, c := range changes {
		logged.WriteString(c.Key + " " + c.ForLog() + "\n")
	}
	if strings.Contains(logged.String(), "SECRET") || !strings.Contains(logged.String(), "/srv") {
		t.Error(logged.String())
	}
}

func TestChangeOfStartPhasesNamesNoArguments(t *testing.T) {
	with := func(argument string) []policy.Spec {
		return fromYAML(t, webList+"apps: {web: {command: [web], start_phases: [{init: "+argument+"}]}}").Specs
	}
	if d := CompareSpecs(with("SECRET1"), with("SECRET2")); len(d) != 1 || d[0].Change() != "web: start_phases" {
		t.Errorf("%+v", d)
	}
}

func TestAPrinterFollowsEachChange(t *testing.T) {
	load := func(text string) *Config {
		c, err := Load(func(string) ([]byte, error) { return []byte(text), nil }, "f")
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	const other = "  z: {command: [z], nodes: [n@a, n@b]}\n"
	first := load("apps:\n  a: {command: [x], nodes: [n@a, n@b]}\n" + other)
	var p Printer
	for _, keys := range []string{"command: [x]", "command: [y]", "command: [y], env: {A: b}", "command: [x]", "command: [y], env: {A: c}"} {
		c := load("# moves each line\napps:\n  a: {" + keys + ", nodes: [n@a, n@b]}\n" + other)
		if differing := p.OwnSettings(c).Differing(c.OwnSettings()); len(differing) > 0 {
			t.Errorf("%s: the printer has old values of %v", keys, differing)
		}
		if !SameApp(first, c, "z") || SameApp(first, c, "a") != (keys == "command: [x]") {
			t.Errorf("%s: SameApp is %t for a, and %t for z", keys, SameApp(first, c, "a"), SameApp(first, c, "z"))
		}
	}
}

func TestALoadIsReusedOnlyForTheSameFiles(t *testing.T) {
	files := map[string]string{"c.config": "lease: 10s"}
	read := func(path string) ([]byte, error) {
		if text, ok := files[path]; ok {
			return []byte(text), nil
		}
		return nil, fs.ErrNotExist
	}
	first, err := Load(read, "c")
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := first.LoadAgain(read, anyZone, nil, first); again != first {
		t.Error("the same files were parsed again")
	}
	for _, name := range []string{"c.config", "c"} { // an edit, and a new file that comes first
		files = map[string]string{"c.config": "lease: 10s"}
		files[name] = "lease: 11s"
		if next, err := first.LoadAgain(read, anyZone, first); err != nil || next.Lease != 11*time.Second {
			t.Errorf("after a change of %s: %v", name, err)
		}
	}
}
