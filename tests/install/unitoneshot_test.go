//go:build linux

package install

import (
	"os"
	"slices"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

const oneshot = "[Service]\nType=oneshot\nRemainAfterExit=yes\n"

// TestOneshotUnitMoves has a unit like drbd-promote@, which does its work in ExecCondition. The work is the file /run/work.
func TestOneshotUnitMoves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "tail", "{command: [tail, -f, /dev/null], with: [work]}\n  work: {unit: work.service}",
		"echo '"+oneshot+"ExecCondition=/bin/touch /run/work\nExecStop=/bin/sleep 1\nExecStop=/bin/rm /run/work' >/etc/systemd/system/work.service; systemctl start work")
	lacks := func(m *machine) bool { _, err := os.Stat("/proc/" + m.process() + "/root/run/work"); return err != nil }
	every10ms(t, func() {
		if found := slices.DeleteFunc(slices.DeleteFunc(slices.Clone(c.all), lacks), lacks); len(found) > 1 && !t.Failed() {
			t.Errorf("%s and %s have the work", found[0].name, found[1].name)
		}
	})
	c.b.asRoot(t, "systemctl start work; test ! -e /run/work")
	c.a.asRoot(t, "test -e /run/work")
	c.suffer(t, slices.DeleteFunc(slices.Clone(machineFaults), func(f fault) bool { return f.name == "SIGSTOP node and systemd" }))
}

func TestStopOfAOneshotUnitIsACleanup(t *testing.T) {
	t.Parallel()
	m := alone(t, "work: {unit: work.service, stop: {timeout: 1s}, cleanup: {timeout: 20s}}\nall: {unit: all.service}\njob: {unit: job.service}",
		"work.service\n"+oneshot+"ExecStart=/bin/sh -ec 'mkdir /run/work; while test -e /run/slow; do sleep 0.1; done'\nExecStop=/bin/rmdir /run/work",
		"all.service\n[Unit]\nWants=all@main.service\n"+oneshot+"ExecStart=/bin/true", "all@.service\n[Unit]\nPartOf=all.service\n"+sleeper,
		"job.service\n[Service]\nType=oneshot\nExecStart=/bin/sync")

	t.Log("a unit that ran before holds its app back until its work is gone")
	m.asRoot(t, "systemctl start work; touch /run/work/busy")
	m.startApps(t)
	m.awaits(t, "! sudo regent status --check", "already running, and the stop of work.service has failed")
	m.asRoot(t, "systemctl restart regent") // that does not wait for the work
	m.awaits(t, "! sudo regent status --check", "already running, and the stop of work.service has failed")
	m.fails(t, "sudo regent start work --timeout 1s", "")
	m.asRoot(t, "rm -r /run/work; systemctl reset-failed work; regent start work")
	m.fails(t, "sudo regent start all", "Write unit: all@main.service")
	m.fails(t, "sudo regent start job", "--or-skip")

	t.Log("a failed stop stays failed until it succeeds")
	m.asRoot(t, "regent reload --yes; regent restart work; systemctl restart work; touch /run/work/busy")
	m.fails(t, "sudo regent stop work", "the stop of work.service has failed")
	m.fails(t, "sudo regent reset work", "the stop of work.service has failed")
	m.asRoot(t, "rm /run/work/busy; regent reset work; test ! -e /run/work")

	t.Log("a failed restart does not hide a failed stop")
	m.asRoot(t, "regent start work; touch /run/work/busy; ! systemctl restart work")
	m.awaits(t, "sudo regent why work", "regent reset work")
	m.asRoot(t, "regent stop work || true; rm /run/work/busy; regent reset work; test ! -e /run/work")

	t.Log("the stop after a failed first start counts too")
	m.asRoot(t, "mkdir -p /run/work/busy")
	m.fails(t, "sudo regent start work", "")
	m.awaits(t, "sudo regent why work", "the stop of work.service has failed")
	m.asRoot(t, "regent stop work || true; rmdir /run/work/busy; regent reset work; test ! -e /run/work")

	t.Log("the node dies halfway through a start")
	m.asRoot(t, noRestart+"touch /run/slow; regent start work >/dev/null 2>&1 &")
	m.awaits(t, "ls -d /run/work", "work")
	m.asRoot(t, "kill -9 "+theNode)
	wait.For(t, "the work is undone", func() bool { _, err := m.try("test ! -e /run/work"); return err == nil })
}
