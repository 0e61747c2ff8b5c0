//go:build linux

package integration

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// limitedNode boots one node that starts the app web.
func limitedNode(m *host, apps string, flags ...string) (p *rig.Process, client string) {
	m.T.Helper()
	client = m.Configure("c.yaml", "lease: 60s\ndistributed: [{app: web, nodes: [node1@lxw]}]\napps:"+apps, "node1@lxw")["node1@lxw"]
	if m.User != 0 {
		m.give("c.yaml")
	}
	p = m.Begin(append([]string{"node", "--sname", "node1@lxw", "--config", "c.yaml", "--new-cluster", "--start", "web"}, flags...)...)
	m.T.Cleanup(func() { p.Terminate() }) // the node removes its cgroups
	return p, client
}

// needControllers skips a test unless a child of the test can limit its apps.
func needControllers(t *testing.T) {
	t.Helper()
	for _, file := range []string{"memory/cgroup.procs", "cgroup.procs"} {
		own, _ := os.ReadFile("/proc/self/cgroup")
		_, inner := os.Stat("/sys/fs/cgroup/cgroup.type")
		inRoot := string(own) == "0::/\n" && inner != nil
		if f, err := os.OpenFile("/sys/fs/cgroup/"+file, os.O_WRONLY, 0); err == nil && f.Close() == nil && (file != "cgroup.procs" || inRoot) {
			return
		}
	}
	t.Skip("SKIPPED: this test may not create cgroups with limits; run make vm")
}

// printed waits until the process's output matches the pattern, and returns the first submatch.
func printed(t *testing.T, p *rig.Process, pattern string) string {
	t.Helper()
	var found []string
	wait.For(t, "the node prints "+pattern, func() bool {
		found = regexp.MustCompile(pattern).FindStringSubmatch(p.Stdout() + p.Stderr())
		return found != nil
	})
	return found[1]
}

// cgroupOf returns the cgroup directory of a process for the given controller.
func cgroupOf(m *host, pid, controller string) string {
	all := m.Read("/proc/" + pid + "/cgroup")
	if v1 := regexp.MustCompile(`[:,]` + controller + `\b[\w,]*:(.*)`).FindStringSubmatch(all); v1 != nil {
		return filepath.Join("/sys/fs/cgroup", controller, v1[1])
	}
	return filepath.Join("/sys/fs/cgroup", regexp.MustCompile(`(?m)^0::(.*)`).FindStringSubmatch(all)[1])
}

func TestLimitsAreInForce(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	needControllers(t)
	for _, warden := range []string{"auto", "off"} {
		t.Run("warden "+warden, func(t *testing.T) {
			t.Parallel()
			m := newHost(t)
			p, _ := limitedNode(m, `
  web:
    command: [sh, -c, 'echo files $(ulimit -Sn) $(ulimit -Hn) pid $$ end; while :; do :; done']
    user: nobody
    limits: {memory: 8M, cpu: 0.1, files: 77, tasks: 10}
  single:
    command: [sh, -c, 'sleep 1000 & wait']
    limits: {tasks: 1}
    restart: {max: 0}`, "--start", "single", "--warden", warden)
			pid := printed(t, p, `files 77 77 pid (\d+) end`)
			printed(t, p, `single.*(fork)`)
			dirs := []string{cgroupOf(m, pid, "cpu"), cgroupOf(m, pid, "memory"), cgroupOf(m, pid, "pids")}
			wait.For(t, "the kernel slows the app down", func() bool {
				return regexp.MustCompile(`nr_throttled [1-9]`).MatchString(m.Read(dirs[0] + "/cpu.stat"))
			})
			if node := cgroupOf(m, strconv.Itoa(p.PID), "memory"); !strings.HasPrefix(dirs[1], strings.TrimSuffix(node, "regent-node")) {
				t.Errorf("the app in %s has escaped the limits of its node in %s", dirs[1], node)
			}
			p.Terminate()
			for _, dir := range dirs {
				if _, err := os.Stat(filepath.Dir(dir)); !errors.Is(err, os.ErrNotExist) {
					t.Errorf("the node has left %s behind", filepath.Dir(dir))
				}
			}
		})
	}
}

// The kernel's OOM killer kills only dd. Unless regent notices, the script keeps running or exits with
// 0.
func TestLimitsOutOfMemory(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	needControllers(t)
	m := newHost(t)
	p, client := limitedNode(m, `
  web: {limits: {memory: 32M}, restart: {max: 0}, command: [dd, if=/dev/zero, of=/dev/null, bs=200M]}
  runs_on: {limits: {memory: 33M}, restart: {max: 0}, command: [sh, -c, 'dd if=/dev/zero of=/dev/null bs=200M; sleep 1000']}
  ends: {limits: {memory: 34M}, restart: {max: 0}, command: [sh, -c, 'dd if=/dev/zero of=/dev/null bs=200M; true']}
  killed: {limits: {memory: 35M}, restart: {max: 0}, command: [sh, -c, 'kill -9 $$']}`,
		"--start", "runs_on", "--start", "ends", "--start", "killed")
	const sentence = "out of memory (limits.memory is 32M)"
	p.Says(sentence)
	p.Says("out of memory (limits.memory is 33M)")
	p.Says("out of memory (limits.memory is 34M)")
	if line := printed(t, p, `(app_exited.*app=killed.*)\n`); strings.Contains(line, "memory") {
		t.Errorf("a plain kill is blamed on memory: %s", line)
	}
	m.awaitEvent(client, "app_exited", sentence)
	for _, command := range []string{"status", "status --json", "why web"} {
		wait.For(t, command+" names the limit", func() bool { return strings.Contains(m.Run(strings.Fields(command)...).Out, sentence) })
	}
}

func TestLimitsThatCanNotBeEnforced(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: only root can start a node that certainly has no cgroup")
	}
	m := unprivileged(t)
	m.Env = append(m.Env, "REGENT_COOKIE_FILE="+m.File("cookie"))
	p, client := limitedNode(m, `
  web: {limits: {memory: 32M}, command: [touch, ran]}
  many: {limits: {files: 1073741824}, command: [touch, ran]}
  few: {limits: {files: 20}, command: [sh, -c, 'echo files $(ulimit -Hn) end; exec sleep 1000']}`,
		"--start", "many", "--start", "few")
	printed(t, p, "files (20) end")
	p.Says("can't enforce limits.files", "LimitNOFILE")
	m.Until("status names the limit", client, func(d manager.ClusterStatus) bool {
		return strings.Contains(d.Apps[len(d.Apps)-1].Error, "can't enforce limits.memory")
	})
	if _, err := os.Stat(m.File("ran")); err == nil {
		t.Error("an app has run without its limits")
	}
}

func TestLimitsOfAppInGo(t *testing.T) {
	t.Parallel()
	c := configuredCluster(t, "apps: {myapp: {limits: {files: 100}}}\n")
	if exit := c.Ends(c.Begin("node1")); exit.Code != 2 {
		t.Errorf("the node ends with %+v", exit)
	}
}

func TestLimitsApplyToExecChecks(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	needControllers(t)
	m := newHost(t)
	_, client := limitedNode(m, `
  web:
    command: [sleep, "1000"]
    limits: {memory: 32M, files: 77}
    start_timeout: 10m
    ready: {exec: [sh, -c, 'ulimit -Hn; exec dd if=/dev/zero of=/dev/null bs=200M count=1'], interval: 1s, timeout: 1m}`)
	m.Until("the check reaches its limit", client, func(d manager.ClusterStatus) bool {
		return strings.Contains(d.Apps[0].Check, "out of memory (limits.memory is 32M)")
	})
	wait.For(t, "the check has the limit of files", func() bool { return strings.Contains(m.Run("why", "web").Out, ": 77") })
}
