//go:build linux

package security

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// find waits for a text in the node's log that matches the pattern. It returns
// the capture groups.
func (n *target) find(pattern string) []string {
	n.t.Helper()
	var found []string
	wait.For(n.t, "the node says "+pattern, func() bool {
		found = regexp.MustCompile(pattern).FindStringSubmatch(n.said())
		return found != nil
	})
	return found[1:]
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	rig.Check(t, err)
	return n
}

// TestAppOfAnotherUser: an app runs as the user in the configuration. It can read its login, and
// other users can't. If node and warden are killed, the app dies with them. So does its child
// process, although the child has an empty environment.
func TestAppOfAnotherUser(t *testing.T) {
	t.Parallel()
	needRoot(t)
	n := newTarget(t, `{user: nobody, group: daemon, command: [sh, -c, "`+strings.Join([]string{
		`echo ids $(id -u) $(id -Gn) of $(sh -c 'id -un') $USER $LOGNAME $HOME end`,
		`cat $REGENT_NATS_CREDS $REGENT_NATS_KEY $REGENT_NATS_CERT $REGENT_NATS_CA > /dev/null && echo can read $REGENT_NATS_KEY end`,
		`echo pid $$ end > /dev/stdout`,
		`env -i sh -c 'echo child $$ end; exec sleep 1000' & sleep 1000`,
	}, "; ")+`"]}`)
	n.start()
	home, err := exec.Command("sh", "-c", "echo ~nobody").Output()
	rig.Check(t, err)
	groups, err := exec.Command("id", "-Gn", "nobody").Output()
	rig.Check(t, err)
	want := fmt.Sprintf("%d daemon %s of nobody nobody nobody %s", nobody, strings.TrimSpace(string(groups)), strings.TrimSpace(string(home)))
	if ids := n.find("ids (.*) end")[0]; ids != want {
		t.Errorf("the app runs as %q, want %q", ids, want)
	}
	key, app, child := n.find("can read (.*) end")[0], number(t, n.find("pid ([0-9]+) end")[0]), number(t, n.find("child ([0-9]+) end")[0])
	warden := number(t, n.find("the warden is ready.*pid=([0-9]+)")[0])

	defer func() { _ = os.RemoveAll(filepath.Dir(filepath.Dir(key))) }() // a killed node leaves these files

	other := exec.Command("cat", key)
	other.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody - 1, Gid: nobody - 1}}
	if out, err := other.CombinedOutput(); err == nil || !strings.Contains(string(out), "denied") {
		t.Errorf("another user reads the login of the app: %q, %v", out, err)
	}

	rig.Check(t, syscall.Kill(warden, syscall.SIGKILL), n.Cmd.Process.Kill())
	defer func() {
		if t.Failed() {
			_ = syscall.Kill(-app, syscall.SIGKILL)
		}
	}()
	wait.For(t, "the app has died with node and warden", func() bool { return !alive(app) && !alive(child) })
}

func TestUnknownUser(t *testing.T) {
	t.Parallel()
	needRoot(t)
	n := newTarget(t, `{user: no-such-user, command: [sleep, "1000"]}`)
	n.start()
	n.find(`app .{1,4}web.{1,4} can't start on this node: user: unknown user no-such-user`)
}

// TestOnlyRootChangesUser: a node that does not run as root can't start apps as another user, so it
// refuses to start.
func TestOnlyRootChangesUser(t *testing.T) {
	t.Parallel()
	needRoot(t)
	n := newTarget(t, `{user: daemon, command: [sleep, "1000"]}`)
	data := filepath.Join(n.dir, "data")
	rig.Check(t, os.Chmod(filepath.Dir(n.dir), 0o711), os.Mkdir(data, 0o700), os.Chown(data, nobody, nobody))
	refusesToStart(t, n, "app web: ", nodeUser+"="+strconv.Itoa(nobody))
}

// An app must not inherit the node's terminal, because it could type commands
// into the operator's shell.
func TestAppHasNoTerminalOfTheNode(t *testing.T) {
	t.Parallel()
	n := newTarget(t, `{command: [sh, -c, "read -r _ _ _ _ _ session _ < /proc/$$/stat; echo difference $((session - $$)) end; exec sleep 1000"]}`)
	n.start()
	if n.find(`difference (-?\d+) end`)[0] != "0" {
		t.Error("the app is in the process session of the node")
	}
}
