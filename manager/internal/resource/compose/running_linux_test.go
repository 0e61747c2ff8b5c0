package compose

import (
	"os/exec"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
)

func TestARunningProjectThatCouldNotRunAsAnAppIsRefused(t *testing.T) {
	s6 := exec.Command("sleep", "3600")
	s6.Args[0] = "/package/admin/s6/command/s6-svscan"
	must(t, s6.Start())
	t.Cleanup(func() { _, _ = s6.Process.Kill(), s6.Wait() })
	for len(procinfo.CommandLine(s6.Process.Pid)) == 0 { // the kernel sets it late in an exec
		time.Sleep(time.Millisecond)
	}
	for _, c := range []struct {
		name, keys, status, others string
		code, pid                  int
		ran                        time.Duration
		events, want               string
	}{
		{name: "a task has finished", status: "exited"},
		{name: "a task has failed", status: "exited", code: 1, want: "the service task has ended with the exit code 1"},
		{name: "it has used up its attempts", keys: "restart: 'on-failure:2'", status: "exited", code: 1, want: "docker start web-task-1"},
		{name: "the whole project is stopped", status: "exited", code: 1, others: "exited"},
		{name: "the node has just stopped it", status: "exited", code: 1, events: "{}"},
		{name: "somebody has stopped it long ago", status: "exited", code: 143},
		{name: "a server has crashed once", status: "exited", code: 1, ran: time.Hour},
		{name: "a service waits for its database", keys: "restart: always", status: "restarting", code: 1},
		{name: "a script has executed s6", status: "running", pid: s6.Process.Pid, want: "Give the service init: false"},
		{name: "the same with the advised key", keys: "init: false", status: "running", pid: s6.Process.Pid},
	} {
		m, all := modelOf(t, "{name: web, services: {shop: {}, task: {"+c.keys+"}}}"), make([]Container, 2)
		for i, service := range m.names() {
			all[i].Name, all[i].Labels.Project, all[i].Labels.Service, all[i].Labels.Dir = "web-"+service+"-1", "web", service, "/srv/web"
		}
		if all[0].State.Status = c.others; c.others == "" {
			all[0].State.Status = "running"
		}
		task := &all[1]
		task.State.Status, task.State.ExitCode, task.State.Pid = c.status, c.code, c.pid
		task.State.FinishedAt = task.State.StartedAt.Add(c.ran)
		d := newFakeDaemon(t, map[string]string{"/events": c.events}).Daemon
		says(t, c.name, m.checkRunning(t.Context(), d, all), c.want)
		task.HostConfig.CgroupParent = "regent-web.compose.slice"
		says(t, c.name+", as the app", m.checkRunning(t.Context(), d, all), "")
	}
}
