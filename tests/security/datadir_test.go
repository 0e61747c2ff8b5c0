//go:build linux

package security

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
)

// TestDataDirectoryOfOthers: other users could have written files into the data directory. The node
// must refuse to start, and must not kill processes that these files name.
func TestDataDirectoryOfOthers(t *testing.T) {
	t.Parallel()
	needRoot(t)
	for name, c := range map[string]struct {
		change func(data string) error
		say    string // text that the error's hint must contain
	}{
		"all may write":     {func(data string) error { return os.Chmod(data, 0o777) }, "chmod -R go-w "},
		"another user's":    {func(data string) error { return os.Chown(data, nobody, nobody) }, "chown -R 0 "},
		"filled by another": {func(string) error { return nil }, "chown -R 0 "}, // other users no longer have access to the directory
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newTarget(t, "{command: [sleep, 1000]}")
			data, victim := filepath.Join(n.dir, "data"), bystander(t)
			list := filepath.Join(data, "groups", "run")
			rig.Check(t, os.MkdirAll(filepath.Dir(list), 0o700), os.WriteFile(list, groupsOf(dead(t), dead(t), victim), 0o600),
				os.Chown(filepath.Dir(list), nobody, nobody), os.Chown(list, nobody, nobody))
			rig.Check(t, c.change(data))
			refusesToStart(t, n, c.say+data)
			if !alive(victim.PID) {
				t.Error("the node killed a process that a file of another user names")
			}
		})
	}
}

// TestLinksInDataDirectory: somebody has left a link in the data directory, in place of a file that
// the node opens. The node must refuse to start and must not touch the target of the link.
func TestLinksInDataDirectory(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"lock", "state.json", "state.json.next", "history.jsonl", "history-left.jsonl", "cookie.json.next", "starts", "groups", "nats", "nats/server.json.new",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newTarget(t, "{command: [sleep, 1000]}")
			link, secret := filepath.Join(n.dir, "data", name), filepath.Join(t.TempDir(), "secret")
			rig.Check(t, os.MkdirAll(filepath.Dir(link), 0o700), os.WriteFile(secret, []byte("text"), 0o600), os.Symlink(secret, link))
			refusesToStart(t, n, "rm "+link)
			if text, err := os.ReadFile(secret); err != nil || string(text) != "text" {
				t.Errorf("what the link leads to: %q, %v", text, err)
			}
		})
	}
}

func refusesToStart(t *testing.T, n *target, say string, env ...string) {
	t.Helper()
	n.start(env...)
	if code := n.Wait(); code != manager.ExitConfig || !strings.Contains(n.said(), say) {
		t.Errorf("exit code %d, want %d and %q", code, manager.ExitConfig, say)
	}
}
