package workload

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy/config"
)

// If the node forgot the state, the app could fail over without it.
func TestOnlyAWholeLookForgetsState(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	files, err := config.Load(func(string) ([]byte, error) { return []byte("apps: {app: {command: [shop]}}"), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	localDisk := func() []procinfo.Mount { return []procinfo.Mount{{Path: "/", Type: "ext4"}} }
	app := Definition{App: files.Apps[0], Config: files, MountTable: localDisk}
	if err := os.Mkdir(top+"/empty", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("unreadable", top+"/unreadable"); err != nil { // even root gets an error
		t.Fatal(err)
	}
	for _, dir := range []string{"/deep", "/shop", "/uploads"} {
		if err := os.MkdirAll(top+dir+strings.Repeat("/d", 20), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"/shop", "/uploads"} {
		if err := os.WriteFile(top+dir+"/index.php", []byte("<?php"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	app.Dir = top + "/shop"
	tooLate, cancel := context.WithCancel(t.Context())
	cancel()

	for _, c := range []struct {
		name, dir string
		ctx       context.Context
		isKept    bool
	}{
		{"emptied", "/empty", t.Context(), false},
		{"deleted", "/deleted", t.Context(), false},
		{"deleted, and out of time", "/deleted", tooLate, false},
		{"too deep", "/deep", t.Context(), true},
		{"beside a large program", "/shop", t.Context(), false},
		{"beside a large program, and out of time", "/shop", tooLate, true},
		{"too deep, with a program that is not the app's", "/uploads", t.Context(), true},
		{"out of time", "/empty", tooLate, true},
		{"unreadable", "/unreadable", t.Context(), true},
	} {
		found := app.newStateSearch(Traces{Found: []string{top + c.dir}}, systemdunit.Outline{}).find(c.ctx)
		if slices.Contains(found, top+c.dir) != c.isKept {
			t.Errorf("%s: the state is %v", c.name, found)
		}
	}
}
