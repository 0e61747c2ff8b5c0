//go:build linux && screens

package external

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestTopInTmux(t *testing.T) {
	t.Parallel()
	s := newShop(t).open()
	tmux := func(args ...string) string {
		t.Helper()
		cmd := exec.Command("tmux", append([]string{"-u", "-S", s.File("tmux"), "-f", "/dev/null"}, args...)...)
		cmd.Dir, cmd.Env = s.Dir, append(s.Env, "NO_COLOR=1", "SHELL=/bin/sh")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("tmux %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	press := func(pattern string, keys ...string) {
		t.Helper()
		tmux(append([]string{"send-keys"}, keys...)...)
		screen := ""
		defer func() {
			if t.Failed() || strings.Contains(screen, "\x1b") {
				t.Fatalf("the screen lacks something, or has colours:\n%s", screen)
			}
		}()
		wait.For(t, "the screen shows "+pattern, func() bool {
			screen = tmux("capture-pane", "-p", "-e")
			return regexp.MustCompile("(?s)" + pattern).MatchString(screen)
		})
	}
	tmux("new-session", "-d", "-x", "80", "-y", "24", rig.Regent(t)+` top; echo "exit code $?"; sleep 100`)
	defer tmux("kill-server")

	press(`All is well.*> +billing +running +node2@lxw +next: node3@lxw within 21 s.*q quit`)
	press(`web runs on node1@lxw, epoch 1.*the last move`, "G", "w")
	s.Write("say", "\x1b[2J\x1b]0;title\a<b>\n")
	press(`node1@lxw served request \d+.*\[2J.\]0;title.<b>`, "q", "l")
	press(`Move web to which node.*> +node2@lxw +ready`, "q", "t")
	press(`Move web to node3@lxw\?.*web stops on node1@lxw`, "j", "Enter")
	press(`> +web +running +node3@lxw.*Move web to node3@lxw: done`, "y")
	press(`Drain node3@lxw\?.*web would move to node1@lxw`, "d")
	// "done" can appear before the picture shows the moves. The next preview needs them.
	press(`drained: node3@lxw.*mailer +running +node[12]@lxw.*web +running +node1@lxw.*Drain node3@lxw: done`, "y")
	press(`Undrain node3@lxw\?`, "Tab", "d")
	press(`All is well.*Undrain node3@lxw: done`, "y")
	s.nodes["node1"].Kill()
	press(`needs attention.*!! +node1@lxw +down`)
	s.nodes["node2"].Kill()
	press(`!! No quorum`)
	s.nodes["node3"].Kill()
	press(`!! The cluster does not answer.* ago.*this picture is from`)
	press(`exit code 0`, "q")
}
