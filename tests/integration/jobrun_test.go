//go:build linux

package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The tests trigger their runs, because a due time would take a minute.
const rarelyDue = "schedule: '0 0 29 2 *', "

// notYetTriggered matches the refusals of a job that is about to accept a run: the store elects a leader, the job is still
// starting, or its last run is not recorded yet.
const notYetTriggered = "no leader answers yet|is starting on|does not run|is still under way"

// applyWithLeader repeats "regent apply" while it refuses to begin because the store elects a leader.
func (m *host) applyWithLeader(code int) (r rig.Result) {
	m.T.Helper()
	wait.For(m.T, "the store has a leader", func() bool {
		r = m.Run("apply", "--yes")
		return !refusedInElection.MatchString(r.ErrOut)
	})
	if r.Code != code {
		m.T.Fatalf("regent apply: want exit code %d, got %+v", code, r)
	}
	return r
}

func TestRunsOfAJob(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("c.yaml", inOrder+"\napps:\n  myapp: {"+rarelyDue+"command: [sh, script], stop: {timeout: 1s}, env: {V: old}}\n", three...)
	nodes := m.threeWith("c.yaml")
	m.Ready(clients, "myapp")
	m.UntilAll("node1 owns the job", clients, rig.RunsOn("myapp", "node1@lxw"))
	trigger := func(script string) {
		t.Helper()
		m.Write("due", "")
		m.Write("script", "echo $REGENT_DUE >due; "+script)
		m.despite(notYetTriggered, "trigger", "myapp")
		wait.For(t, "the run has begun", func() bool { return strings.HasSuffix(m.Read("due"), "Z\n") })
	}

	trigger("sleep 1000 &")
	nodes["node1@lxw"].Says("job_failed", "left a child", strings.TrimSpace(m.Read("due")))

	t.Log("an edit lets the run finish, and the next run has the new settings")
	trigger("until test -e edited; do sleep 0.05; done; echo $V >edited")
	m.Write("c.yaml", strings.Replace(m.Read("c.yaml"), "V: old}", "V: new}, restart: {max: 1}", 1))
	m.applyWithLeader(0)
	m.Write("edited", "")
	nodes["node1@lxw"].Says("job_recovered")
	m.Write("script", "echo out $V; echo err >&2; exit 7")
	var r rig.Result
	wait.For(t, "the job takes a run", func() bool { r = m.Run("trigger", "myapp", "--wait"); return r.Code != 1 })
	if r.Code != 7 || r.Out != "out new\nout new\n" || !strings.Contains(r.ErrOut, "in try 2") || m.Read("edited") != "old\n" {
		t.Errorf("the edited run has written %q, and trigger --wait: %+v", m.Read("edited"), r)
	}
	if marks := regexp.MustCompile(`  (begin|retry|end)  `).FindAllString(m.Must("logs", "myapp"), -1); len(marks) != 7 {
		t.Errorf("three runs and a retry have the marks %q", marks)
	}

	trigger("echo waiting; exec sleep 1000")
	m.Must("restart", "myapp")
	nodes["node1@lxw"].Says("job_interrupted", "regent restart")

	trigger("until test -e done; do sleep 0.05; done")
	drain := m.Begin("drain", "node1@lxw")
	m.Until("the drain waits", clients["node1@lxw"], func(s manager.ClusterStatus) bool { return strings.Contains(s.Apps[0].StatusText, "present run") })
	m.Write("done", "")
	drain.Exits(0)
	nodes["node1@lxw"].Says("has succeeded")

	t.Log("the job becomes an ordinary app, and a job again")
	asJob := m.Read("c.yaml")
	m.Write("script", "echo ordinary$REGENT_DUE >>due; exec lone")
	m.Write("due", "")
	m.Write("c.yaml", strings.Replace(asJob, rarelyDue, "", 1))
	m.applyWithLeader(0)
	wait.For(t, "the app runs", func() bool { return m.Read("due") != "" })
	m.Write("c.yaml", asJob)
	if m.applyWithLeader(0); m.Read("due") != "ordinary\n" {
		t.Errorf("the starts are %q", m.Read("due"))
	}

	trigger("exec lone")
	nodes["node2@lxw"].Kill()
	nodes["node3@lxw"].Says("job_interrupted", "node2@lxw has lost the job")
}

// hasResults reports whether a job has had n runs.
func hasResults(app policy.App, n int) func(status.Document) bool {
	return func(d status.Document) bool {
		a := d.FindApp(app)
		return a != nil && a.Job != nil && len(a.Job.Results) == n
	}
}

// runJob triggers the nth run of a job, and returns its result.
func (m *host) runJob(client string, app policy.App, n int) job.Result {
	m.T.Helper()
	m.Until("the job has an owner", client, func(d status.Document) bool { a := d.FindApp(app); return a != nil && a.State == status.AppRunning })
	m.despite(notYetTriggered, "trigger", string(app))
	d := m.Until("the run has ended", client, hasResults(app, n))
	return d.FindApp(app).Job.Results[n-1]
}

func descendants(pid int) (commands []string) {
	for _, child := range samehost.Children(pid) {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child))
		commands = append(append(commands, string(line)), descendants(child)...)
	}
	return commands
}

func TestJobsGetUserAndLimitsAndKeepNoProcess(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	needControllers(t)
	m := newHost(t)
	const keys = rarelyDue + "user: nobody, limits: {memory: 32M, files: 77}, "
	p, client := limitedNode(m, `
  web: {`+keys+`command: [sh, -c, 'echo $REGENT_DUE $(id -un) $(ulimit -Hn)']}
  greedy: {`+keys+`command: [dd, if=/dev/zero, of=/dev/null, bs=200M]}
  idle: {`+keys+`command: ['true']}`, "--start", "greedy", "--start", "idle")
	for n := 1; n <= 2; n++ {
		if r := m.runJob(client, "greedy", n); r.Outcome != job.Failed || !strings.Contains(r.Reason, "limits.memory is 32M") {
			t.Error(r)
		}
		if r := m.runJob(client, "web", n); r.Outcome != job.Succeeded {
			t.Error(r)
		}
	}
	wait.For(t, "the log has both runs", func() bool { return strings.Count(m.Run("logs", "web").Out, "Z nobody 77") == 2 })
	wait.Seeing(t, "only the warden and the node's two helpers are left", func() (string, bool) {
		left := descendants(p.PID)
		return fmt.Sprintf("%q", left), len(left) == 3
	})
}

func TestJobWithoutRootFollowsEligible(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := unprivileged(t)
	m.Env = append(m.Env, "REGENT_COOKIE_FILE="+m.Write("cookie", rig.HostCookie))
	clients := m.Configure("c.yaml", inOrder+`
apps:
  myapp: {`+rarelyDue+`command: [./shell, -c, 'echo $REGENT_NODE $(id -u) $(ulimit -Hn) >>runs'], limits: {files: 77},
    eligible: {exec: [sh, -c, 'test ! -e unfit-$REGENT_NODE'], interval: 100ms, timeout: 10m}}
  other: {command: [sleep, '1000'], nodes: each, env: {REGENT_X: x}}
`, three...)
	m.give("cookie")
	m.give("c.yaml")
	rig.Check(t, os.Symlink("/bin/sh", m.File("shell")))
	m.threeWith("c.yaml")
	m.Ready(clients, "myapp")
	client := clients["node3@lxw"]
	m.UntilAll("node1 owns the job", clients, rig.RunsOn("myapp", "node1@lxw"))
	m.runJob(client, "myapp", 1)
	m.Write("unfit-node2@lxw", "")
	m.Write("unfit-node1@lxw", "")
	m.UntilAll("node3 owns the job", clients, rig.RunsOn("myapp", "node3@lxw"))
	r := m.runJob(client, "myapp", 2)
	if want := fmt.Sprintf("node1@lxw %d 77\nnode3@lxw %[1]d 77\n", cmp.Or(m.User, os.Getuid())); m.Read("runs") != want || r.Outcome != job.Succeeded {
		t.Errorf("the runs are %q, and %v", m.Read("runs"), r)
	}

	t.Log("all nodes lack the program, and another app changes")
	m.Remove("unfit-node1@lxw")
	m.Remove("unfit-node2@lxw")
	m.Must("stop", "myapp")
	m.Remove("shell")
	m.Fails(1, []string{"shell"}, "start", "myapp")
	m.UntilAll("the job has failed", clients, func(d status.Document) bool { return d.Apps[0].State == status.AppFailed })
	m.Write("c.yaml", strings.Replace(m.Read("c.yaml"), "'1000'", "'2000'", 1))
	applied := m.applyWithLeader(1)
	warning, failure, _ := strings.Cut(rig.WithoutSlowNotices(applied.ErrOut), "\n")
	if !strings.Contains(warning, "REGENT_X may be replaced") {
		t.Errorf("the apply does not begin with the file's warning: %+v", applied)
	}
	if strings.Count(applied.Out, "reloaded ") != 3 || !strings.HasPrefix(failure, "regent: apply: myapp had failed before") {
		t.Errorf("%+v", applied)
	}
}

func TestAppInGoAsAJob(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, "lease: 60s\ndistributed: [{app: myapp, nodes: [node2@lxw]}]\napps: {myapp: {"+rarelyDue+"}}\n")
	starts, bodies := make(chan manager.Start, 10), make(chan func() error, 1)
	app := manager.Func(func(_ context.Context, s manager.Start) error { starts <- s; return (<-bodies)() })
	c.Boot("node2", func(o *manager.Options) {
		o.NewCluster, o.Apps = true, map[string]func() manager.Application{"myapp": func() manager.Application { return app }}
	})
	c.StartOn("myapp", "node2")
	client := service.Client{Conn: c.Dial("test").NATS(), Cluster: unstable.DefaultCluster}
	for i, run := range []struct {
		body    func() error
		outcome job.Outcome
		reason  string
	}{
		{func() error { return errors.New("no disk") }, job.Failed, "no disk"},
		{func() error { panic("boom") }, job.Failed, "panic: boom"},
		{func() error { return nil }, job.Succeeded, ""},
	} {
		bodies <- run.body
		rig.Check(t, client.Do(t.Context(), "node2@lxw", service.Request{Verb: service.VerbRestart, App: "myapp", Trigger: true}, nil))
		r := c.Until("the run has ended", "node2", hasResults("myapp", i+1)).Apps[0].Job.Results[i]
		if len(starts) != 1 || r.Outcome != run.outcome || !strings.Contains(r.Reason, run.reason) {
			t.Fatalf("after %d starts, %v", len(starts), r)
		}
		if s := <-starts; !s.Due.Equal(r.Due.UTC()) {
			t.Errorf("Start.Due is %v, but %v", s.Due, r)
		}
	}
}

func TestWhatAJobLacksRefusesNoRestartOfItsApp(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	rig.Check(t, os.Symlink("/bin/true", m.File("dump")))
	clients := m.Configure("c.yaml", inOrder+"\napps:\n  myapp: {command: [lone]}\n  dump: {"+rarelyDue+"command: [./dump], with: [myapp]}\n", three...)
	m.threeWith("c.yaml")
	m.Ready(clients, "myapp")
	m.UntilAll("node1 owns the job", clients, rig.RunsOn("dump", "node1@lxw"))
	m.Remove("dump")
	m.Must("restart", "myapp")
}
