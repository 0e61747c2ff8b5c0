package apps

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy/config"
)

func TestTheSurveyNamesAMissingRsyncButNoDatabase(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	database := make([]byte, 4096)
	copy(database, "SQLite format 3\x00")
	if err := os.WriteFile(dir+"/orders", database, 0o600); err != nil {
		t.Fatal(err)
	}
	var r Reloader
	r.Runners = &Runners{Host: workload.Host{Guard: &guard.Guard{}}, Dirs: &Dirs{}}
	r.Roster = new(roster.Roster)
	r.Roster.Self = "n@a"

	for keys, want := range map[string][]string{
		"nodes: [n@a], copy_every: 1m": {"install rsync"},
		"nodes: [n@b], copy_every: 1m": nil,
		"nodes: [n@a]":                 nil,
	} {
		text := "apps: {web: {command: [x], data: [/a-missing-directory, '" + dir + "'], " + keys + "}}"
		c, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if got := r.surveyCopies(&config.Config{}, c)["web"]; !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("%s: got %q", keys, got)
		}
	}
}
