package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

func TestFormsOfData(t *testing.T) {
	for text, want := range map[string]string{
		"apps: {a: {command: [x]}}":                                                  "[] 0s [] []",
		"apps: {a: {command: [x], data: /srv/a/}}":                                   "[/srv/a] 15m0s [] []",
		"apps: {a: {command: [x], data: [/srv/b, '/srv/a b', /srv/b], max_lag: 1h}}": "[/srv/a b /srv/b] 1h0m0s [] []",
		"apps: {a: {compose: /c.yaml, data: [db, /srv/a], disposable: cache}}":       "[/srv/a db] 15m0s [cache] []",
		"apps: {a: {compose: /c.yaml, disposable: 'db:/my data'}}":                   "[] 0s [db:/my data] []",
		"apps: {a: {unit: a.service, disposable: /var/lib/a/}}":                      "[] 0s [/var/lib/a] []",
		"apps: {a: {mount: {device: /dev/b, path: /a, disposable: true}}}":           "[] 0s [] [{/dev/b /a   0s true}]",
		`[{regent, [{apps, [{a, [{command, ["x"]}, {data, "/srv/a"}]}]}]}].`:         "[/srv/a] 15m0s [] []",
	} {
		c := yamlConfig(t, text)
		if a := c.Apps[0]; fmt.Sprint(a.Data, a.MaxLag, a.Disposable, a.Mounts) != want {
			t.Errorf("%s: got %v, want %s", text, fmt.Sprint(a.Data, a.MaxLag, a.Disposable, a.Mounts), want)
		}
		if again := yamlConfig(t, c.YAML()).YAML(); again != c.YAML() {
			t.Errorf("%s\nis read as\n%s", c.YAML(), again)
		}
	}
}

func TestWhichAppsOweAnAnswerOnData(t *testing.T) {
	for text, want := range map[string]bool{
		"apps: {a: {unit: a.service}}":                                       true,
		"apps: {a: {unit: a.service, disposable: /var/lib/a}}":               true,
		"apps: {a: {unit: a.service, data: none}}":                           false,
		"apps: {a: {unit: a.service, data: /srv/a}}":                         false,
		"apps: {a: {unit: a.service, mount: {device: /dev/b, path: /a}}}":    false,
		"apps: {a: {unit: a.service, schedule: '0 3 * * *', nodes: [n@a]}}":  false,
		"apps: {a: {command: [x]}}":                                          false,
		"apps: {a: {compose: /c.yaml}}":                                      false,
		"{defaults: {data: none}, apps: {a: {unit: a.service}}}":             false,
		"{defaults: {data: none}, apps: {a: {unit: a.service, data: null}}}": true,
		`[{regent, [{apps, [{a, [{unit, "a.service"}, {data, none}]}]}]}].`:  false,
	} {
		c := yamlConfig(t, text)
		if got := c.Apps[0].OwesAnswerOnData(); got != want {
			t.Errorf("%s: got %v", text, got)
		}
		if again := yamlConfig(t, c.YAML()); again.Apps[0].OwesAnswerOnData() != want {
			t.Errorf("the answer is lost in\n%s", c.YAML())
		}
	}
}

func TestTheAnswerNoneFitsOtherDefaults(t *testing.T) {
	c := yamlConfig(t, "{defaults: {data: none, copy_every: 10s, nodes: [n@a, n@b]}, apps: {a: {unit: a.service}, b: {unit: b.service, data: /srv/b}}}")
	if a, b := c.Apps[0], c.Apps[1]; !a.HasNoData || a.CopyEvery != 0 || b.HasNoData || len(b.Data) != 1 || b.CopyEvery == 0 {
		t.Errorf("got\n%s", c.YAML())
	}
}

func TestTheAnswerNoneRestartsNothing(t *testing.T) {
	used := yamlConfig(t, "apps: {a: {unit: a.service}}")
	r := PlanReload(Running{Config: used, Runs: []policy.App{"a"}, Check: func(App) error { return nil }}, yamlConfig(t, "apps: {a: {unit: a.service, data: none}}"))
	if len(r.Renewed) > 0 || len(r.Changes) != 1 || r.Changes[0].Effect != Changed || !r.Config.Apps[0].HasNoData {
		t.Errorf("got %v, and restarts of %v", r.Changes, r.Renewed)
	}
}

func TestBadDataIsRefused(t *testing.T) {
	for keys, want := range map[string]string{
		"data: wiki":                          "not an absolute path",
		"data: [none, /a]":                    "none in a list",
		"data: ./wiki":                        "expected an absolute path",
		"data: ''":                            "empty string",
		`data: "/a\nb"`:                       "expected an absolute path",
		"data: {path: /a}":                    "expected an absolute path",
		"data: /var/lib":                      "belongs to the system",
		"data: /other/a":                      "on a mount of other",
		"max_lag: 1m":                         "has max_lag, but no data",
		"data: /a, max_lag: 1s":               "5s",
		"unit: a.service, disposable: cache":  "is not an absolute path",
		"disposable: a":                       "not an absolute path",
		"data: /" + strings.Repeat("a", 2000): "at most 1024",
		"data: [" + strings.Repeat("/a, ", 100) + "/b]": "at most 64",
		"compose: /c.yaml, data: db, disposable: db":    "both data and disposable",
	} {
		text := "apps: {a: {" + keys + "}, other: {mount: {device: /dev/other, path: /other}}}"
		if _, err := Load(files{"c": text}.read, "c"); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 300 {
			t.Errorf("%.60s: got %.300v, want %q", keys, err, want)
		}
	}
}

func TestDataThatIsMeantAsSeveralPathsGetsAWarning(t *testing.T) {
	for data, want := range map[string]int{"/srv/a, /srv/b": 1, "/srv/a /srv/b": 1, "/srv/*": 1, "/srv/${REGENT_NODE}": 1, "/srv/a, b": 0} {
		if c := yamlConfig(t, "apps: {a: {nodes: [n@a], command: [x], data: '"+data+"'}}"); len(c.Warnings) != want {
			t.Errorf("%s: got %v", data, c.Warnings)
		}
	}
}
