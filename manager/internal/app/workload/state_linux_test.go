package workload

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
)

func writeFiles(t *testing.T, paths ...string) {
	for _, path := range paths {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("rows"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// If the node forgot the state, the app could fail over without it.
func TestOnlyAWholeLookForgetsState(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	writeFiles(t, top+"/program/shop.py", top+"/kept/rows", top+"/moved"+strings.Repeat("/d", 100)+"/shop.db")
	if err := os.Symlink("unreadable", top+"/unreadable"); err != nil { // even root gets an error
		t.Fatal(err)
	}
	tooLate, cancel := context.WithCancel(t.Context())
	cancel()

	for _, c := range []struct {
		name, dir string
		ctx       context.Context
		isKept    bool
	}{
		{"only the program is left", "/program", t.Context(), false},
		{"deleted", "/deleted", t.Context(), false},
		{"deleted, and out of time", "/deleted", tooLate, false},
		{"its file is closed", "/kept", t.Context(), true},
		{"its file has moved beyond a glance", "/moved", t.Context(), true},
		{"out of time", "/program", tooLate, true},
		{"unreadable", "/unreadable", t.Context(), true},
	} {
		earlier := policy.Unfiled{{Dir: top + c.dir, File: top + c.dir + "/rows", IsProven: true}}
		found := onLocalDisk(t).newStateSearch(Traces{Found: earlier}, systemdunit.Outline{}).find(c.ctx, nil)
		if (len(found) > 0) != c.isKept {
			t.Errorf("%s: the places are %v", c.name, found)
		}
		if c.dir == "/kept" && !found[0].IsProven {
			t.Errorf("%s: the proof is forgotten", c.name)
		}
	}
}

func TestManyFoldersHideNoDatabase(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	for i := range 300 {
		writeFiles(t, fmt.Sprint(top, "/themes/", i, "/style.css"))
	}
	database := top + "/var/db" + strings.Repeat("/d", 10) + "/blog.sqlite"
	writeFiles(t, database)
	app, outline := onLocalDisk(t), systemdunit.Outline{StateDirs: []string{top}}
	traces := Traces{Thorough: true, Since: time.Now().Add(time.Minute)}

	app.Depth = ForApply
	found := app.newStateSearch(traces, outline).find(t.Context(), nil)
	if len(found) != 1 || found[0].Count != 301 || found[0].Size != 4*301 || found[0].IsProven {
		t.Fatalf("the places are %v", found)
	}

	later := traces.Since.Add(time.Minute)
	if err := os.Chtimes(database, later, later); err != nil {
		t.Fatal(err)
	}
	app.Depth = Glance
	traces.Found = trap.Recorded("n", found)
	traces.NamesRead = new(0)
	found = app.newStateSearch(traces, outline).find(t.Context(), nil)
	if len(found) != 1 || !found[0].IsProven || found[0].Files[0] != database {
		t.Errorf("after a change, a glance finds %v", found)
	}
	if *traces.NamesRead > 400 {
		t.Errorf("a glance reads %d names", *traces.NamesRead)
	}
}

func TestASearchThatEndsEarlySaysSo(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	writeFiles(t, top+"/state/rows")
	if err := os.Symlink("loop", top+"/loop"); err != nil {
		t.Fatal(err)
	}
	app := onLocalDisk(t)
	app.Depth = ForApply
	for dir, wantNotes := range map[string]int{"/state": 0, "/loop/state": 1} {
		found := Of(app).trapsOf(systemdunit.Outline{StateDirs: []string{top + dir}}, "a", Traces{Thorough: true})
		if len(found.Notes) != wantNotes {
			t.Errorf("%s: the notes are %q", dir, found.Notes)
		}
	}
}

func TestTheSearchFindsAUsersFilesAtAnyDepth(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	own := []string{top + "/a/b/c/d/e/pages/1", top + "/closed/1", top + "/chroot/var/lib/shop/1"}
	writeFiles(t, append(own, top+"/a/program", top+"/chroot/usr/lib/os-release")...)
	uid, want := os.Geteuid(), []string{top + "/a", top + "/chroot", top + "/closed"}
	if uid == 0 { // only root can make files of two users
		uid, want = 4711, []string{top + "/a/b/c/d/e/pages"}
		for _, file := range own {
			if err := os.Chown(file, uid, uid); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := os.Chmod(top+"/closed", 0o700); err != nil {
		t.Fatal(err)
	}
	var u UserDirs
	found := userDirs{}
	u.explore(t.Context(), []string{top}, storage.Whole(), true, bounds{mayEnter: func(string) bool { return true }}, found)
	if got := slices.Sorted(maps.Keys(found[uid])); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheLinksOfOtherAppsAreFollowedOnlyOnLocalDisks(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	writeFiles(t, top+"/real/rows")
	for _, link := range []string{"/local", "/share"} {
		if err := os.Symlink("real", top+link); err != nil {
			t.Fatal(err)
		}
	}
	var u UserDirs
	got := u.targets([]string{top + "/real", top + "/local", top + "/share/a"}, func(path string) bool { return !strings.Contains(path, "/share/") })
	if !slices.Equal(got, []string{top + "/real"}) {
		t.Errorf("got %v", got)
	}
}

func TestTheDirectoriesOfAUserStayFew(t *testing.T) {
	found := userDirs{}
	for i := range 4000 {
		found.add(33, fmt.Sprintf("/srv/store/%02x/%02x", i/64, i%64))
	}
	for i := range 40 {
		found.add(33, fmt.Sprint("/var/lib/site", i))
	}
	if len(found[33]) != 41 || !found[33]["/srv/store"] || found.has(33, "/var/lib/other") || found.has(34, "/srv/store") {
		t.Errorf("got %v", found)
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
