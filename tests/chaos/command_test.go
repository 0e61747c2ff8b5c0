//go:build linux

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/tests/internal/rig"
)

// regent runs a command on the observer's host.
func (c *cluster) regent(args ...string) (out []byte, err error) {
	cmd := exec.Command(program(), append(args, "--server", strings.Join(c.urls(), ","), "--cookie-file", filepath.Join(c.dir, "cookie"))...)
	c.net.hosts[0].in.do(func() { out, err = cmd.CombinedOutput() })
	return out, err
}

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
	rig.Await(c.t, fmt.Sprintf("regent %v says %q", args, pattern), func() bool {
		out, err = c.regent(args...)
		return err == nil && regexp.MustCompile(pattern).Match(out)
	})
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
