//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/tests/internal/allwell"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// regent runs a command on the observer's host.
func (c *cluster) regent(args ...string) (out []byte, err error) {
	if args[0] == "stop" || args[0] == "start" {
		c.stopped.Store(args[0] == "stop")
	}
	cmd := exec.Command(program(), append(args, c.login()...)...)
	c.net.hosts[0].in.do(func() { out, err = cmd.CombinedOutput() })
	promise.CheckOutput(c.t, fmt.Sprint("regent ", args), string(out))
	return out, err
}

func (c *cluster) login() []string {
	return []string{"--server", strings.Join(c.urls(), ","), "--cookie-file", filepath.Join(c.dir, "cookie")}
}

// watchClient fails the test if "status --check" finds all well while a client gets no answer.
func (c *cluster) watchClient(name string) *allwell.Watcher {
	args := append([]string{fmt.Sprintf("--net=/proc/%d/ns/net", c.net.hosts[0].init.Process.Pid), program(), "status", "--check"}, c.login()...)
	return allwell.Watch(c.t, name, func(ctx context.Context) (string, error) {
		if c.obs == nil || c.stopped.Load() {
			return "", errors.New("regent is not meant to serve this client")
		}
		out, err := exec.CommandContext(ctx, "nsenter", args...).CombinedOutput() // on the host's thread, it would block the clients
		if onlyOpenServers.Match(out) {                                           // the external servers of these tests have no logins
			return string(out), nil
		}
		return string(out), err
	})
}

var onlyOpenServers = regexp.MustCompile(`^(?:(?:regent: warning|hint): .*\n)*.*neither TLS nor a login.*\n(?:notice: .*\n)*regent: status: the cluster is degraded\n$`)

// says repeats a command until it succeeds and its output matches.
func (c *cluster) says(pattern string, args ...string) {
	c.t.Helper()
	var out []byte
	var err error
	defer func() {
		if c.t.Failed() {
			c.t.Logf("regent %v: %v\n%s", args, err, out[max(0, len(out)-8000):])
		}
	}()
	wait.For(c.t, fmt.Sprintf("regent %v says %q", args, pattern), func() bool {
		out, err = c.regent(args...)
		return err == nil && regexp.MustCompile(pattern).Match(out)
	})
}

// does runs a command that changes something. It repeats the command only while the cluster does not answer.
func (c *cluster) does(args ...string) {
	c.t.Helper()
	var out []byte
	var err error
	wait.Within(wait.Patience, func() bool { out, err = c.regent(args...); return err == nil || !rig.IsUnavailable(string(out)) })
	if err != nil {
		c.t.Fatalf("regent %v: %v\n%s", args, err, out)
	}
}

// verify checks the cluster's own history. A violation stays there, so a repetition can't hide it.
func (c *cluster) verify() {
	c.t.Helper()
	c.says(`no violation\s+events +[1-9]`, "verify")
}

// named returns the processes of the host that have this name.
func (h *host) named(name string) []int {
	return slices.DeleteFunc(h.pids(), func(pid int) bool {
		comm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		return string(comm) != name+"\n"
	})
}
