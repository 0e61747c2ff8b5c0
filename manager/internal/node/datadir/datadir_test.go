package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

const self = "node1@lxw"

var memory = machine.Memory{
	Identity: "2026-01-02T15:04:05Z/abc", Seq: 1<<63 + 7,
	Apps:    []machine.AppMemory{{App: "a", Seen: 3, Allotted: 5}, {App: "b", Seen: 1 << 62, Allotted: 1 << 62}},
	Longest: 20 * time.Second,
	Permits: []machine.PermitMemory{{App: "a", Permitted: true}, {App: "b"}},
}

func saved(t *testing.T) (stateFile, string) {
	t.Helper()
	dir := t.TempDir()
	f := openState(dir, self)
	if err := f.Save(memory); err != nil {
		t.Fatal(err)
	}
	return f, dir
}

func expectMemory(t *testing.T, f stateFile, want machine.Memory) {
	t.Helper()
	if got, err := f.Load(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("loaded %+v, %v; want %+v", got, err, want)
	}
}

func TestStateFileKeepsEverything(t *testing.T) {
	f, dir := saved(t)
	expectMemory(t, f, memory)
	expectMemory(t, openState(dir, self), memory)
	info, err := os.Stat(f.path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	for range 2 {
		if err := f.Save(machine.Memory{Identity: "other"}); err != nil {
			t.Fatal(err)
		}
	}
	expectMemory(t, f, machine.Memory{Identity: "other"})
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("left in the directory: %v, %v", entries, err)
	}
}

// The test data must set every field of Memory. Otherwise the tests would miss a new field that the
// state file does not store.
func TestStateFileTestsCoverEveryField(t *testing.T) {
	for _, v := range []reflect.Value{reflect.ValueOf(memory), reflect.ValueOf(memory.Apps[0])} {
		for field, value := range v.Fields() {
			if value.IsZero() {
				t.Errorf("the memory of these tests has no %s", field.Name)
			}
		}
	}
}

func TestMissingStateFileLoadsAsEmpty(t *testing.T) {
	expectMemory(t, openState(t.TempDir(), self), machine.Memory{})
}

func TestDamagedStateFileIsRefused(t *testing.T) {
	good, dir := saved(t)
	raw, err := os.ReadFile(good.path)
	if err != nil {
		t.Fatal(err)
	}
	edit := func(old, new string) string { return strings.Replace(string(raw), old, new, 1) }
	for what, content := range map[string]string{
		"empty":              "",
		"truncated":          string(raw[:len(raw)/2]),
		"without its end":    string(raw[:len(raw)-3]),
		"garbage":            "\x00\x00\x00\x00",
		"two documents":      string(raw) + string(raw),
		"another node's":     edit(self, "node2@lxw"),
		"a newer version":    edit(`"v": 1`, `"v": 2`),
		"no version":         edit(`"v": 1,`, ""),
		"negative epoch":     edit(`"seen": 3`, `"seen": -3`),
		"apps out of order":  edit(`"app": "a"`, `"app": "c"`),
		"app twice":          edit(`"app": "a"`, `"app": "b"`),
		"some other program": `{"hello": "world"}`,
	} {
		f := openState(filepath.Join(dir, what), self)
		if err := os.Mkdir(filepath.Dir(f.path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(f.path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := f.Load()
		if !errors.Is(err, ErrState) || !strings.Contains(err.Error(), f.path) || !reflect.DeepEqual(got, machine.Memory{}) {
			t.Errorf("%s: %+v, %v", what, got, err)
		}
		if now, err := os.ReadFile(f.path); err != nil || string(now) != content {
			t.Errorf("%s: the file was changed to %q, %v", what, now, err)
		}
	}
}

func TestUnreadableStateFileIsAnError(t *testing.T) {
	f := openState(t.TempDir(), self)
	if err := os.Mkdir(f.path, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Load(); !errors.Is(err, ErrState) {
		t.Errorf("a directory: %v", err)
	}
}

// If Save crashes before it renames the new file, the old file stays valid and the next Save works.
func TestStateFileSurvivesACrashInSave(t *testing.T) {
	f, _ := saved(t)
	for _, left := range []string{"", `{"v": 1, "no`, `{"v": 1, "node": "node1@lxw", "identity": "never said to be durable"}`} {
		if err := os.WriteFile(f.path+".next", []byte(left), 0o600); err != nil {
			t.Fatal(err)
		}
		expectMemory(t, f, memory)
	}
	want := machine.Memory{Identity: "next"}
	if err := f.Save(want); err != nil {
		t.Fatal(err)
	}
	expectMemory(t, f, want)
}

// If Save fails, it returns an error and the old file stays.
func TestFailedSaveKeepsTheOldStateFile(t *testing.T) {
	if err := (openState(filepath.Join(t.TempDir(), "missing"), self)).Save(memory); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no directory: %v", err)
	}
	f, dir := saved(t)
	if err := os.Mkdir(f.path+".next", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := f.Save(machine.Memory{}); err == nil {
		t.Error("the next file can't be written: no error")
	}
	expectMemory(t, f, memory)
	if err := os.Remove(f.path + ".next"); err != nil {
		t.Fatal(err)
	}
	if os.Getuid() == 0 {
		return // root ignores file permissions
	}
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(dir, 0o700) }) // otherwise the directory can't be removed
	if err := f.Save(machine.Memory{}); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a read-only directory: %v", err)
	}
	expectMemory(t, f, memory)
}

func TestStateFileIsReadableJSON(t *testing.T) {
	f, _ := saved(t)
	raw, err := os.ReadFile(f.path)
	if err != nil {
		t.Fatal(err)
	}
	var doc map[string]any
	if err := json.Unmarshal(raw, &doc); err != nil || doc["v"] != 1.0 || doc["node"] != self {
		t.Errorf("%v, %v", doc, err)
	}
}

// FuzzState checks that a state file is either refused, or is read, written and read again without a
// change.
func FuzzState(f *testing.F) {
	for _, text := range []string{
		`{"v":1,"node":"n@h","identity":"x","seq":9,"apps":[{"app":"a","seen":1,"allotted":2},{"app":"b","seen":1,"allotted":2}],"denied":["a"]}`,
		`{"v":1,"node":"n@h","apps":[{"app":"b"},{"app":"a"}]}`, `{"v":2,"node":"n@h"}`, `{"v":1,"node":"other"}`, `{`, ``,
	} {
		f.Add([]byte(text))
	}
	state := openState(f.TempDir(), "n@h")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(state.path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		mem, err := state.Load()
		if err != nil {
			if !errors.Is(err, ErrState) {
				t.Error(err)
			}
			return
		}
		raw := state.encode(mem)
		if err := os.WriteFile(state.path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if again, err := state.Load(); err != nil || !reflect.DeepEqual(again, mem) {
			t.Errorf("%s\nread as   %+v\nand again %+v, %v", text, mem, again, err)
		}
	})
}
