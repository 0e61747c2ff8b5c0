//go:build linux

package install

import (
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// saver is a unit that needs longer than the default stop.timeout to save its data, and then adds a line to /tmp/saved.
const saver = "[Service]\nKillMode=mixed\nTimeoutStopSec=1h\n" +
	`ExecStart=/bin/sh -c 'trap "sleep 12; echo %N >>/tmp/saved; exit" TERM; touch /tmp/%N; while :; do sleep 0.2; done'` + "\n"

// stubborn is a unit that never stops by itself.
const stubborn = "[Service]\n" + `ExecStart=/bin/sh -c 'trap "" TERM; touch /tmp/%N; exec sleep infinity'` + "\nExecStopPost=/bin/rm -f /tmp/%N\n"

// says runs a script that must succeed, and must print some texts.
func (m *machine) says(t *testing.T, script string, texts ...string) string {
	t.Helper()
	out := m.run(t, script)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Fatalf("%s$ %s\n%s\nwant %q", m.name, script, out, text)
		}
	}
	return out
}

func TestPlannedStopsGiveAUnitItsTime(t *testing.T) {
	t.Parallel()
	const apps = `db: {unit: db.service, ready: {exec: [rm, /tmp/db]}}
		starting: {unit: starting.service}`
	m := alone(t, apps, "db.service\n"+saver, "starting.service\n"+saver+"Type=notify\nTimeoutStartSec=1h", "later.service\n"+saver,
		"regent.service.d/short.conf\n[Service]\nTimeoutStopSec=8s")
	saved := func(want string) {
		t.Helper()
		equal(t, "the units that have saved", m.asRoot(t, "sort /tmp/saved | xargs; rm /tmp/saved"), want)
	}

	t.Log("the node takes a unit over")
	m.asRoot(t, "systemctl start db later; until rm /tmp/db; do sleep 0.1; done; systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.asRoot(t, "regent start db")
	saved("db")

	t.Log("a restart, a stop during a start, and a reload that takes a unit over")
	m.asRoot(t, "regent start starting >/dev/null 2>&1 &")
	m.awaits(t, "ls /tmp", "starting")
	m.configure(t, apps+"\nlater: {unit: later.service}")
	out := m.says(t, "sudo regent stop starting & sudo regent reload --yes & sudo regent restart db; wait",
		"db.service is stopping, for up to 1h", "later.service is stopping, for up to 1h")
	if strings.Contains(out, "killed") {
		t.Error(out)
	}
	saved("db later starting")

	t.Log("the node stops, and has a shorter TimeoutStopSec than the unit")
	m.asRoot(t, "systemctl stop regent")
	saved("db")
}

func TestKillsInStopsAreNamed(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const killed = "killed in a planned stop"
	const apps = `own: {unit: own.service, ready: {exec: [rm, /tmp/own]}}
		given: {unit: given.service, ready: {exec: [rm, /tmp/given]}, stop: {timeout: 10s}}
		sick: {unit: sick.service, ready: {exec: [rm, /tmp/sick]}, health: {exec: ["false"], interval: 100ms}}
		plain: {command: [sh, -c, 'trap "" TERM; touch /tmp/plain; exec sleep infinity'], ready: {exec: [rm, /tmp/plain]}, stop: {timeout: 100ms}}`
	m := alone(t, apps, "own.service\n"+stubborn+"TimeoutStopSec=1", "later.service\n"+stubborn+"TimeoutStopSec=1",
		"given.service\n"+stubborn+"TimeoutStopSec=infinity", "sick.service\n"+stubborn+"TimeoutStopSec=infinity")
	m.asRoot(t, "systemctl start regent later")
	m.awaits(t, property("StatusText"), "runs no app")
	m.asRoot(t, "regent start own; regent start given; regent start plain; regent start sick >/dev/null 2>&1 &")

	m.says(t, "sudo regent restart own", "own on regent@alone", killed, "TimeoutStopSec")
	m.says(t, "sudo regent stop own", killed)
	m.says(t, "sudo regent why own", killed)
	m.says(t, "sudo regent stop plain --on regent@alone", "plain on regent@alone", killed)
	m.says(t, "sudo regent stop given", "given on regent@alone", "stop timeout (10s)")
	m.awaits(t, "sudo regent why sick", "killed: not stopped within the stop timeout (10s)")
	m.configure(t, apps+"\nlater: {unit: later.service}")
	m.says(t, "sudo regent reload --yes", "later on regent@alone", killed)
}

// The node looks at a stopped unit every 10 s.
func TestNodeCancelsNoSkippedStart(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, "db: {unit: db.service}", "db.service\n[Unit]\nStartLimitIntervalSec=0\n"+sleeper+"ExecCondition=/bin/sleep 0.3")
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, "sudo systemctl show db --property=ExecCondition", "flock")
	for range 22 {
		m.asRoot(t, "systemctl start db; sleep 0.15")
		m.asRoot(t, "systemctl restart db; sleep 0.15")
	}
	m.fails(t, "sudo systemctl is-active db", "inactive")
}

func TestMountsOfUnitsAreNamed(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const named, enabled = "db.service mounts /srv/db (srv-db.mount),", "[Install]\nWantedBy=multi-user.target"
	m := alone(t, "db: {unit: db.service}",
		"db.service\n[Unit]\nRequiresMountsFor=/srv/db/main /srv/own\n"+sleeper+enabled,
		"srv-db.mount\n[Mount]\nWhat=/tmp\nWhere=/srv/db\nOptions=bind\n"+enabled,
		"srv-own.mount\n[Mount]\nWhat=/home\nWhere=/srv/own\nOptions=bind\n"+enabled)
	m.asRoot(t, "systemctl enable db srv-own.mount")
	m.awaits(t, "! sudo regent doctor --config /etc/regent/cluster.yaml", named)
	m.asRoot(t, "systemctl start srv-db.mount regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.fails(t, "sudo regent status --check", named)
	if out := m.says(t, "sudo regent start db", named); strings.Contains(out, "/srv/own") {
		t.Error(out)
	}
	m.awaits(t, "! sudo regent doctor", named)
	m.asRoot(t, "systemctl enable srv-db.mount")
	m.awaits(t, "sudo regent status --check", "all is well")
}

func TestWorkersThatAStopLeaves(t *testing.T) {
	t.Parallel()
	const unit = "[Service]\nKillMode=process\n" + `ExecStart=/bin/sh -c '(trap "$$ON_TERM" TERM; touch /tmp/%N; while :; do sleep 0.2; done) & wait'` + "\n"
	m := alone(t, `kind: {unit: kind.service, ready: {exec: [rm, /tmp/kind]}, env: {ON_TERM: "sleep 0.5; touch /tmp/saved; exit"}}
		deaf: {unit: deaf.service, ready: {exec: [rm, /tmp/deaf]}}`, "kind.service\n"+unit, "deaf.service\n"+unit+"TimeoutStopSec=2")
	m.startApps(t, "kind", "deaf")
	m.asRoot(t, "regent stop kind; test -e /tmp/saved")
	m.says(t, "sudo regent stop deaf", "killed in a planned stop", "KillMode")
}
