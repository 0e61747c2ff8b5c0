package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestOnlyAScriptThatTheCommandRunsIsRead(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"start": "#!/bin/sh\nwork", "other.sh": "work", "program": "#!/usr/bin/python3\nwork"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	d := Definition{Config: &config.Config{}}
	for command, want := range map[string]int{
		dir + "/start -v":         1,
		"./start":                 1,
		"nice bash other.sh":      1,
		"./program":               0,
		"webhook --exec other.sh": 0,
		"/usr/bin/ldd":            0, // of a package
	} {
		if got := d.Scripts(dir, strings.Fields(command)); len(got) != want {
			t.Errorf("%s: got %q", command, got)
		}
	}
}
