package osproc

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/policy/config"
)

func TestCleanupLeavesNoProcess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const script = `setsid sh -c 'setsid sh -c "echo \$\$ >pid; exec sleep 100" & wait' &
until [ -s pid ]; do sleep 0.01; done`
	c := Cleanup{
		App: "a", Command: Command{App: config.App{Command: []string{"sh", "-c", script}, Dir: dir}}, Timeout: time.Minute,
		GroupsFile: filepath.Join(dir, "groups", "run"),
		Save:       func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) },
	}
	if err := c.Retry(); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(filepath.Join(dir, "pid"))
	if pid := atoi(t, string(text)); !gone(pid) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
		t.Error("a process has outlived its cleanup")
	}
}
