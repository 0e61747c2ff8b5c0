package appdata

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

func groupDirs(text string) (dirs []GroupDir) {
	for field := range strings.FieldsSeq(text) {
		app, name, _ := strings.Cut(field, ":")
		dirs = append(dirs, GroupDir{App: policy.App(app), Name: name})
	}
	return dirs
}

func TestPlacesOfABackup(t *testing.T) {
	for _, c := range []struct{ saved, present, want string }{
		{"db:/a web:/b web:/c", "web:/c web:/b db:/a", "[2 1 0]"},
		{"db:/a", "db:/new db:/a web:/b", "[1]"},
		{"db:/a", "db:/other", "[0]"},
		{"db:/a", "db:/b db:/c", "does not name it"},
		{"db:/a db:/b", "db:/a", "does not name it"},
		{"db:/a", "web:/a", "no such member"},
	} {
		var b Backup
		for _, dir := range groupDirs(c.saved) {
			b.Dirs = append(b.Dirs, BackupDir{GroupDir: dir})
		}
		places, err := b.Places(groupDirs(c.present))
		if got := fmt.Sprint(places, err); !strings.Contains(got, c.want) {
			t.Errorf("%s into %s: got %s, want %s", c.saved, c.present, got, c.want)
		}
	}
}

func TestTallyNoticesEachChangeButNotTheOrder(t *testing.T) {
	one := TalliedFile{Path: "a/b", Size: 10, Seconds: 1_800_000_000, User: 105, Group: 4, Mode: 0o640}
	other := TalliedFile{Path: "c"}
	tallyOf := func(files ...TalliedFile) (sum Tally) {
		for _, f := range files {
			sum.Add(f)
		}
		return sum
	}
	saved := BackupDir{Tally: tallyOf(one, other)}
	if flaw := saved.Flaw(tallyOf(other, one)); flaw != "" {
		t.Errorf("another order is a flaw: %s", flaw)
	}
	for _, change := range []func(*TalliedFile){
		func(f *TalliedFile) { f.Path = "a/c" },
		func(f *TalliedFile) { f.Size++ },
		func(f *TalliedFile) { f.Seconds++ },
		func(f *TalliedFile) { f.User = 0 },
		func(f *TalliedFile) { f.Group = 0 },
		func(f *TalliedFile) { f.Mode = 0o644 },
	} {
		changed := one
		change(&changed)
		if saved.Flaw(tallyOf(changed, other)) == "" {
			t.Errorf("%+v passes for %+v", changed, one)
		}
	}
}

func TestRestoreGoesToTheHolderIfItAnswers(t *testing.T) {
	s := Steering{Nodes: []node.Name{"a@h", "b@h", "c@h"}, Reachable: []node.Name{"b@h", "old@h"}}
	for holder, want := range map[node.Name]node.Name{"b@h": "b@h", "a@h": "a@h", "c@h": "a@h", "old@h": "a@h", "": "a@h"} {
		if got := RestoreOn("a@h", s, holder); got != want {
			t.Errorf("with the holder %q, it goes to %s", holder, got)
		}
	}
}

func TestABackupWaitsOnlyAfterALongPause(t *testing.T) {
	a := Allowance{Max: time.Second, Every: time.Minute}
	var p Pauses
	if p.IsSpent(0, Allowance{}) || p.IsSpent(0, a) {
		t.Error("it waits without any pause")
	}
	p.Note(0, 50*time.Millisecond)
	if p.IsSpent(time.Second, a) {
		t.Error("it waits after a short pause")
	}
	p.Note(time.Second, 600*time.Millisecond)
	if !p.IsSpent(2*time.Second, a) || p.IsSpent(time.Minute, a) {
		t.Error("it does not wait for just the rest of the interval")
	}
}
