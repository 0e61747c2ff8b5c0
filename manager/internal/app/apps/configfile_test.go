//go:build unix

package apps

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/applying"
)

func TestNewFileKeepsTheLinkTheOwnerAndTheMode(t *testing.T) {
	dir, owner := t.TempDir(), cmp.Or(os.Getuid(), 4321)
	file, link, other := filepath.Join(dir, "real.yaml"), filepath.Join(dir, "link.yaml"), filepath.Join(dir, "other")
	err := cmp.Or(os.WriteFile(file, []byte("old"), 0o600), os.Chmod(file, 0o440), os.Chown(file, owner, -1), os.Symlink(file, link), os.Symlink(other, file+applying.BackupSuffix))
	f, notFound := findConfigFile(link)
	if err := cmp.Or(err, notFound); err != nil {
		t.Fatal(err)
	}
	if err := cmp.Or(f.try([]byte("new")), f.put(applying.BackupSuffix, []byte("old")), f.put("", []byte("new"))); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{file: "new", file + applying.BackupSuffix: "old"} {
		text, _ := os.ReadFile(path)
		if info, err := os.Lstat(path); err != nil || string(text) != want || info.Mode() != 0o440 || disk.Owner(info) != owner {
			t.Errorf("%s has %q: %+v, %v", path, text, info, err)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 3 || entries[0].Type() != os.ModeSymlink {
		t.Errorf("the directory has %v", entries)
	}
}

func TestFileInAClosedDirectoryIsRefused(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("root may write everywhere")
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "cluster.yaml")
	defer func() { _ = os.Chmod(dir, 0o700) }()
	if err := cmp.Or(os.WriteFile(file, nil, 0o600), os.Chmod(dir, 0o500)); err != nil {
		t.Fatal(err)
	}
	f, err := findConfigFile(file)
	if err = cmp.Or(err, f.try(nil)); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("got %v", err)
	}
}
