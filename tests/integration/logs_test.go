//go:build linux

package integration

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// TestLogsFollowTheApp moves an app to another node and back. Each instance prints one line.
func TestLogsFollowTheApp(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	url := m.Configure("cluster.yaml", `servers: [n1@lxw]
distributed: [{app: web, nodes: [n1@lxw, n2@lxw]}]
apps: {web: {command: [sh, -c, 'echo "hello $REGENT_NODE" >&2; exec lone']}}`, "n1@lxw", "n2@lxw")["n1@lxw"]
	n1 := m.Begin("node", "--sname", "n1@lxw", "--config", "cluster.yaml", "--start", "web")
	m.Until("web runs", url, rig.RunsOn("web", "n1@lxw"))
	shows := func(want string, text func() string) {
		t.Helper()
		wait.For(t, "the lines are from "+want, func() bool {
			got := strings.Join(regexp.MustCompile(`hello n\d`).FindAllString(text(), -1), " ")
			return strings.ReplaceAll(got, "hello ", "") == want
		})
	}
	logs := func(flags ...string) func() string {
		return func() string { return m.Run(append([]string{"logs", "web"}, flags...)...).Out }
	}
	follower := m.Begin("logs", "web", "-f", "--tail", "1")
	shows("n1", follower.Stdout)
	n2 := m.Begin("node", "--sname", "n2@lxw", "--config", "cluster.yaml", "--start", "web", "--log-format", "json")
	m.Until("n2 can take over", url, rig.IsReady(2, "web"))
	m.prints("takeover", "web", "--to", "n2@lxw")
	shows("n1 n2", follower.Stdout)
	m.prints("takeover", "web", "--to", "n1@lxw")
	shows("n1 n2 n1", follower.Stdout)
	shows("n1 n2 n1", logs("--since", "1h"))
	shows("n2 n1", logs("--tail", "2"))
	shows("n2", logs("--node", "n2@lxw"))
	shows("", logs("--since", "1ms"))
	shows("n1 n1", n1.Stdout)
	shows("n2", n2.Stdout)
	if text := n1.Stdout(); !regexp.MustCompile(`^20\S+Z epoch=[1-9]\d* stream=stderr web: hello n1@lxw\n`).MatchString(text) {
		t.Errorf("the log of n1 has %q", text)
	}
	for _, text := range []string{n2.Stdout(), logs("--node", "n2@lxw", "--json")()} {
		var l policy.Line
		if json.Unmarshal([]byte(text), &l) != nil || l.Time.IsZero() || l.App != "web" || l.Node != "n2@lxw" || l.Epoch < 2 || l.Stream != "stderr" {
			t.Errorf("the JSON is %q", text)
		}
	}
	n2.Kill()
	shows("n1 n1", logs())
	m.Fails(0, []string{"n2@lxw", "missing"}, "logs", "web")
	m.Fails(1, []string{"n2@lxw"}, "logs", "web", "--node", "n2@lxw")
	m.Fails(1, []string{"n9@lxw"}, "logs", "web", "--node", "n9@lxw")
	m.Fails(1, []string{"wbe"}, "logs", "wbe")
	m.Fails(2, []string{"--tail"}, "logs", "web", "--tail", "-1")
	if code := follower.Terminate(); code != 0 {
		t.Errorf("--follow ends with %d", code)
	}
}

// TestBadOutputHarmsNothing runs apps that flood, print binary, and close their output. Nobody reads
// the node's standard output.
func TestBadOutputHarmsNothing(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	url := m.Configure("cluster.yaml", `distributed: [{app: closes, nodes: [n1@lxw]}]
apps:
  floods: {command: [sh, -c, 'yes | head -n 4000000; head -c 100000000 /dev/zero; echo; echo done; exec sleep infinity'], logs: {size: 100K, files: 2}}
  binary: {command: [sh, -c, 'printf "\033[31mred\033[2J\377\000\n"; exec sleep infinity']}
  closes: {command: [sh, -c, 'printf bye; exec sleep infinity >&- 2>&-']}`, "n1@lxw")["n1@lxw"]
	if err := syscall.Mkfifo(m.File("unread"), 0o600); err != nil {
		t.Fatal(err)
	}
	n1 := rig.Start(t, m.Command("sh", "-c", `exec "$0" node --sname n1@lxw --config cluster.yaml --start floods --start binary --start closes 1<>unread`, m.Program))
	m.Until("closes runs", url, rig.RunsOn("closes", "n1@lxw"))
	for app, want := range map[string]string{"floods": "done", "binary": "red\uFFFD[2J\uFFFD\uFFFD", "closes": "bye"} {
		wait.For(t, app+" has printed "+want, func() bool { return strings.HasSuffix(m.Run("logs", app, "--tail", "1").Out, "stdout  "+want+"\n") })
	}
	n1.Says("dropped lines", "app=floods", "from=node_log")
	if lines := strings.Count(m.prints("logs", "floods"), "stdout"); lines > 20 {
		t.Errorf("two files of 100K hold %d lines of 16K", lines)
	}
	var peak int // the two queues would need 480 MB for the whole flood
	_, rest, _ := strings.Cut(m.Read(fmt.Sprintf("/proc/%d/status", n1.PID)), "VmHWM:")
	if _, err := fmt.Sscan(rest, &peak); err != nil || peak > 200<<10 {
		t.Errorf("the node has used %d kB of memory: %v", peak, err)
	}
	if code := n1.Terminate(); code != 0 || strings.Contains(n1.Stderr(), "app_exited") {
		t.Errorf("the node ends with %d:\n%s", code, n1.Stderr())
	}
}
