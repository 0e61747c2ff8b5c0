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
	"github.com/regent/regent/policy/appdata/trap"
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
	if err := os.MkdirAll(top+"/deep"+strings.Repeat("/d", 20), 0o700); err != nil {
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
	} {
		found := app.newStateSearch(Traces{Found: []string{top + c.dir}}, systemdunit.Outline{}).find(c.ctx)
		if slices.Contains(found, top+c.dir) != c.isKept {
			t.Errorf("%s: the state is %v", c.name, found)
		}
	}
}

// Otherwise the app would never fail over again, although its database has been moved into its data.
func TestStateLeavesALargeTreeWithItsLastFile(t *testing.T) {
	shop := disk.WithoutLinks(t.TempDir())
	files, err := config.Load(func(string) ([]byte, error) { return []byte("apps: {app: {command: [shop]}}"), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	localDisk := func() []procinfo.Mount { return []procinfo.Mount{{Path: "/", Type: "ext4"}} }
	app := Definition{App: files.Apps[0], Config: files, MountTable: localDisk}
	deep := shop + strings.Repeat("/d", 20)
	if err := os.MkdirAll(deep, 0o700); err != nil {
		t.Fatal(err)
	}
	traces := Traces{Found: []string{shop}, Proofs: &Proofs{}}
	databases := []string{shop + "/shop.db", deep + "/queue.db"}
	for _, file := range databases {
		if err := os.WriteFile(file, []byte("rows"), 0o600); err != nil {
			t.Fatal(err)
		}
		tree := trap.Tree{Dir: shop, Claim: trap.Declared, Files: []trap.File{{Path: file}}}
		traces.Proofs.note(trap.Sight{Trees: []trap.Tree{tree}})
	}
	for _, file := range databases {
		if found := app.newStateSearch(traces, systemdunit.Outline{}).find(t.Context()); !slices.Contains(found, shop) {
			t.Errorf("the state is %v, although %s exists", found, file)
		}
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	if found := app.newStateSearch(traces, systemdunit.Outline{}).find(t.Context()); len(found) > 0 {
		t.Errorf("the state is still %v", found)
	}
}
