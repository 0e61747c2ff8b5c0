package vm

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

//go:embed testdata/image.sh
var imageScript string

// image returns the directory in which imageScript has made its files. They stay in the user's cache until the script changes.
func image(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	sum := sha256.Sum256([]byte(imageScript))
	dir := filepath.Join(cache, "regent-vm", fmt.Sprintf("lab-%x", sum[:6]))
	must(t, os.MkdirAll(filepath.Dir(dir), 0o755))
	lock, err := os.Create(dir + ".lock")
	must(t, err)
	defer func() { _ = lock.Close() }()
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}

	part := dir + ".part"
	must(t, os.RemoveAll(part))
	must(t, os.Mkdir(part, 0o755))
	cmd := exec.Command("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", imageScript)
	cmd.Dir = part
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("can't make the image: %v\n%s", err, out)
	}
	must(t, os.Rename(part, dir))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
