package config

import (
	"fmt"
	"strings"
	"testing"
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

func TestBadDataIsRefused(t *testing.T) {
	for keys, want := range map[string]string{
		"data: wiki":                          "not an absolute path",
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
