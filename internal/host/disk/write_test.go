package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestWriteLeavesOnlyTheFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	check := func(want string, mode fs.FileMode) {
		t.Helper()
		if got, err := os.ReadFile(path); string(got) != want {
			t.Fatalf("got %q, %v, want %q", got, err, want)
		}
		if info, _ := os.Stat(path); HasOwners && info.Mode() != mode {
			t.Errorf("%s has mode %v, want %v", want, info.Mode(), mode)
		}
		if entries, _ := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("after %s, the directory has %v", want, entries)
		}
	}
	write := func(text string, o Options, want error) {
		t.Helper()
		if err := Write(path, []byte(text), o); !errors.Is(err, want) {
			t.Fatalf("%s: got %v, want %v", text, err, want)
		}
	}
	write("first", Options{KeepOld: true, Mode: 0o666}, nil)
	check("first", 0o666)
	write("refused", Options{KeepOld: true}, fs.ErrExist)
	check("first", 0o666)
	first, _ := os.Stat(path)
	write("private", Options{NoSync: true}, nil)
	check("private", 0o600)
	write("alike", Options{Like: first, Temporary: path + ".next"}, nil)
	check("alike", 0o666)

	draft, err := NewDraft(path, []byte("discarded"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := draft.Discard(); err != nil {
		t.Fatal(err)
	}
	check("alike", 0o666)
}

func TestFailedWriteLeavesNoDraft(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "directory")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, nil, Options{}); err == nil {
		t.Error("a file has replaced a directory")
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
}
