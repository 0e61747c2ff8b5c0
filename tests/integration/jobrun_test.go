//go:build linux

package integration

import (
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
)

// TestRunsOfAJob triggers its runs, because a due time would take a minute.
func TestRunsOfAJob(t *testing.T) {
	t.Parallel()
	const schedule = "schedule: '0 0 29 2 *', "
	m := newHost(t)
	clients := m.Configure("c.yaml", inOrder+"\napps:\n  myapp: {"+schedule+"command: [sh, script], stop: {timeout: 1s}}\n", three...)
	nodes := m.threeWith("c.yaml")
	m.Ready(clients, "myapp")
	trigger := func(script string) {
		t.Helper()
		m.Write("due", "")
		m.Write("script", "echo $REGENT_DUE >due; "+script)
		rig.Await(t, "the trigger is accepted", func() bool { return m.Run("trigger", "myapp").Code == 0 })
		rig.Await(t, "the run has begun", func() bool { return strings.HasSuffix(m.Read("due"), "Z\n") })
	}

	trigger("sleep 1000 &")
	nodes["node1@lxw"].Says("job_failed", "left a child", strings.TrimSpace(m.Read("due")))

	trigger("until test -e done; do sleep 0.05; done")
	drain := m.Begin("drain", "node1@lxw")
	m.Until("the drain waits", clients["node1@lxw"], func(s manager.ClusterStatus) bool { return strings.Contains(s.Apps[0].StatusText, "present run") })
	m.Write("done", "")
	drain.Exits(0)
	nodes["node1@lxw"].Says("has succeeded")

	t.Log("the job becomes an ordinary app, and a job again")
	asJob := m.Read("c.yaml")
	m.Write("script", "echo ordinary$REGENT_DUE >>due; exec sleep 1000")
	m.Write("due", "")
	m.Write("c.yaml", strings.Replace(asJob, schedule, "", 1))
	m.Must("apply", "--yes")
	rig.Await(t, "the app runs", func() bool { return m.Read("due") != "" })
	m.Write("c.yaml", asJob)
	if m.Must("apply", "--yes"); m.Read("due") != "ordinary\n" {
		t.Errorf("the starts are %q", m.Read("due"))
	}

	trigger("exec sleep 1000")
	nodes["node2@lxw"].Kill()
	nodes["node3@lxw"].Says("job_interrupted", "node2@lxw has lost the job")
}
