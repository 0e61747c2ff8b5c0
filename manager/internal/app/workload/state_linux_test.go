package workload

import (
	"context"
	"fmt"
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
	app := onLocalDisk(t)
	if err := os.Mkdir(top+"/empty", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("unreadable", top+"/unreadable"); err != nil { // even root gets an error
		t.Fatal(err)
	}
	if err := os.MkdirAll(top+"/deep"+strings.Repeat("/d", 100), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(top+"/large"+strings.Repeat("/d", 20), 0o700); err != nil {
		t.Fatal(err)
	}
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
		{"out of time", "/empty", tooLate, true},
		{"unreadable", "/unreadable", t.Context(), true},
		{"large", "/large", t.Context(), false},
		{"large, in a glance", "/large", t.Context(), true},
	} {
		app.OnlyGlances = strings.HasSuffix(c.name, "in a glance")
		found := app.newStateSearch(Traces{Found: []string{top + c.dir}}, systemdunit.Outline{}).find(c.ctx)
		if slices.Contains(found, top+c.dir) != c.isKept {
			t.Errorf("%s: the state is %v", c.name, found)
		}
	}
}

// Otherwise the app would never fail over again, although its database has been moved into its data.
func TestStateLeavesALargeTreeWithItsLastFile(t *testing.T) {
	shop := disk.WithoutLinks(t.TempDir())
	app := onLocalDisk(t)
	deep := shop + strings.Repeat("/d", 20)
	if err := os.MkdirAll(deep, 0o700); err != nil {
		t.Fatal(err)
	}
	for i := range 1500 { // more than a glance reads of a directory
		if err := os.WriteFile(fmt.Sprint(shop, "/", i, ".php"), []byte("code"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(shop+"/shop.db", []byte("rows"), 0o600); err != nil {
		t.Fatal(err)
	}
	found := []string{shop}
	look := func() { found = app.newStateSearch(Traces{Found: found}, systemdunit.Outline{}).find(t.Context()) }

	if look(); !within(found, shop+"/shop.db") {
		t.Fatalf("the state is %v", found)
	}
	if err := os.Rename(shop+"/shop.db", deep+"/shop.db"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if look(); !within(found, deep+"/shop.db") {
			t.Fatalf("the state is %v, although the database has only moved beyond a glance", found)
		}
	}
	if err := os.Remove(deep + "/shop.db"); err != nil {
		t.Fatal(err)
	}
	if look(); len(found) > 0 {
		t.Errorf("the state is still %v", found)
	}
}

func onLocalDisk(t *testing.T) Definition {
	files, err := config.Load(func(string) ([]byte, error) { return []byte("apps: {app: {command: [shop]}}"), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	localDisk := func() []procinfo.Mount { return []procinfo.Mount{{Path: "/", Type: "ext4"}} }
	return Definition{App: files.Apps[0], Config: files, MountTable: localDisk}
}
