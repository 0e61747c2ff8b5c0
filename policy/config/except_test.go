package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestPatternsKeepTheirOrder(t *testing.T) {
	for form, want := range map[string][]string{
		"cache/": {"cache/"},
		"2024":   {"2024"},
		`[/tmp/*, "*.log", "!/tmp/a", 'a\ ', srv/a/x, /srv/ab, "/*/a"]`: {"/tmp/*", "*.log", "!/tmp/a", `a\ `, "srv/a/x", "/srv/ab", "/*/a"},
	} {
		c := yamlConfig(t, copiedApp("copy_every: 1m, copy_except: "+form))
		got, again := c.Apps[0].CopyExcept, yamlConfig(t, c.YAML()).Apps[0].CopyExcept
		if !slices.Equal(got, want) || !slices.Equal(again, want) {
			t.Errorf("%s: got %q, and %q after printing", form, got, again)
		}
	}
}

func TestPatternsWithoutEffectAreRefused(t *testing.T) {
	for form, want := range map[string]string{
		`""`:                      "a pattern such as",
		`[a, " "]`:                "name a file",
		`/`:                       "name a file",
		`./cache`:                 "without ./",
		`"a[b"`:                   "close each [",
		`'a\'`:                    "close each [",
		`"*.{log,tmp}"`:           "one pattern for each",
		`"[[:digit:]]"`:           "a range",
		`"cache, logs"`:           "as a list",
		`"cache\nlogs"`:           "as a list",
		`"# logs"`:                "comment",
		`/srv/a/cache/`:           "write /cache/",
		`/srv/*/cache`:            "write /cache",
		`[a, "!/srv/a/b"]`:        `write "!/b"`,
		`/srv/a/`:                 "all of its data",
		`"!a"`:                    "put it after",
		`[cache/, "!cache/keep"]`: "cache/*",
		`*.log`:                   "quot",
		`[a, !b ]`:                "quot",
		strings.Repeat("a", 513):  "at most 512",
	} {
		_, err := Load(files{"c": copiedApp("copy_every: 1m, copy_except: " + form)}.read, "c")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", form, err, want)
		}
	}
}

func TestAPathInAContainerGetsAWarning(t *testing.T) {
	for pattern, want := range map[string]bool{"/var/www/cache": true, "www/cache": true, "/cache/": false, "var/cache": false} {
		c := yamlConfig(t, "apps: {a: {compose: /c.yaml, nodes: [n@a, n@b], data: www, copy_every: 1m, copy_except: "+pattern+"}}")
		if got := fmt.Sprint(c.Warnings); strings.Contains(got, "inside each volume") != want {
			t.Errorf("%s: got %s", pattern, got)
		}
	}
}
