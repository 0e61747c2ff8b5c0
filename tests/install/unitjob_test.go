//go:build linux

package install

import (
	"fmt"
	"strings"
	"testing"
)

// TestUnitsAsJobs has Debian's dpkg-db-backup with its timer, and a unit whose timer elapses five times a second.
func TestUnitsAsJobs(t *testing.T) {
	t.Parallel()
	var apps strings.Builder
	for _, name := range []string{"dpkg-db-backup", "work", "simple", "remains"} {
		fmt.Fprintf(&apps, "%s: {unit: %[1]s.service, schedule: '0 0 29 2 *'}\n", name)
	}
	m := alone(t, apps.String()+"slow: {unit: slow.service, schedule: {cron: '0 0 29 2 *', timeout: 1s}}",
		"work.service\n[Unit]\nConditionPathExists=!/run/skip\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\nExecStart=/bin/sh /run/work",
		"work.timer\n[Timer]\nOnCalendar=*:*:0/0.2\nAccuracySec=1ms",
		"simple.service\n[Service]\nExecStart=/bin/sh /run/work", "remains.service\n"+oneshot+"ExecStart=/bin/sync",
		"slow.service\n[Service]\nType=oneshot\nExecStart=/bin/sleep infinity")
	m.asRoot(t, "systemctl unmask dpkg-db-backup.timer; systemctl start dpkg-db-backup.timer")
	m.startApps(t, "dpkg-db-backup", "work", "simple", "slow")
	m.fails(t, "sudo regent start remains", "RemainAfterExit")
	trigger := func(app, script string) {
		t.Helper()
		m.asRoot(t, "echo '"+script+"' >/run/work; regent trigger "+app)
	}
	logs := func(app, text string) {
		t.Helper()
		m.awaits(t, "sudo journalctl -u regent | grep 'the run triggered' | grep -w "+app+" | tail -n 1", text)
	}

	m.asRoot(t, "rm -f /var/backups/dpkg.*; systemctl start dpkg-db-backup; test ! -e /var/backups/dpkg.status.0")
	trigger("dpkg-db-backup", "")
	logs("dpkg-db-backup", "has succeeded")
	m.asRoot(t, "test -e /var/backups/dpkg.status.0; systemctl start work.timer")

	for _, app := range []string{"work", "simple"} {
		trigger(app, "echo due $REGENT_DUE | tee -a /run/runs."+app)
		logs(app, "has succeeded")
		m.awaits(t, "sudo regent logs "+app, "due 20")
		trigger(app, "exit 3")
		logs(app, "with status 3")
		trigger(app, `trap "exit 0" TERM; sleep 777 & wait`)
		m.awaits(t, "pgrep -ax sleep", "777")
		m.asRoot(t, "systemctl stop "+app+" || systemctl stop "+app+" || true") // the timer's start can cancel a stop
		logs(app, "stopped through systemd")
		for _, cut := range []string{"systemctl --no-block restart " + app, "kill $(systemctl show -P MainPID " + app + ")"} {
			if app == "simple" { // systemd calls both ends of such a unit a success
				trigger(app, "exec sleep 778")
				m.awaits(t, "pgrep -ax sleep", "778")
				m.asRoot(t, cut)
				m.awaits(t, "sudo regent status | grep -c 'running for' || true", "0")
				logs(app, "with status 143")
			}
		}
		equal(t, "the runs of "+app, m.asRoot(t, "wc -l </run/runs."+app), "1")
	}
	trigger("slow", "")
	logs("slow", "within its timeout")
	m.asRoot(t, "touch /run/skip")
	trigger("work", "")
	logs("work", "systemd has skipped")
	m.awaits(t, "echo between runs: $(ps -o args= --ppid "+m.asRoot(t, "echo "+theNode)+" | sort).", "between runs: regent-exec regent-exec regent-warden.")

	t.Log("a run ends with its node")
	m.asRoot(t, "rm /run/skip")
	trigger("work", "sleep 777")
	m.awaits(t, "pgrep -ax sleep", "777")
	m.asRoot(t, "kill -9 "+theNode)
	logs("work", "was interrupted")
	m.fails(t, "pgrep -x sleep", "")
	m.asRoot(t, "echo true >/run/work")
	m.despite(t, "work (is starting on|does not run)", "sudo regent trigger work") // the node reports the interruption while the job is still starting
	logs("work", "has succeeded")
}

// TestRunsThatLogIn has scripts that change their user, which makes logind move their processes.
func TestRunsThatLogIn(t *testing.T) {
	t.Parallel()
	const rarely = "schedule: {cron: '0 0 29 2 *', timeout: 10s}"
	m := alone(t, "script: {command: [sh, /run/work], stop: {timeout: 2s}, "+rarely+"}\nunit: {unit: work.service, "+rarely+"}",
		"work.service\n[Service]\nType=oneshot\nExecStart=/bin/sh /run/work")
	m.asRoot(t, "useradd -m dba; systemctl unmask systemd-logind; systemctl start systemd-logind; su - dba -c 'grep session- /proc/self/cgroup'")
	m.startApps(t, "script", "unit")
	for _, app := range []string{"script", "unit"} {
		for script, result := range map[string]string{
			`runuser -l dba -c "echo began; sleep 777 | gzip"`:           "within its timeout (10s)",
			`su - dba -c "nohup sleep 777 >/dev/null 2>&1 </dev/null &"`: map[string]string{"script": "left a child", "unit": "has succeeded"}[app], // systemd ends what a unit leaves
		} {
			m.asRoot(t, "echo '"+script+"' >/run/work")
			m.says(t, "sudo regent trigger --wait "+app+" 2>&1 || true", result)
			m.fails(t, "pgrep -u dba -x sleep", "")
		}
		if app == "script" {
			m.asRoot(t, `echo 'su - dba -c "sleep 777" &' >/run/work`)
			m.fails(t, "sudo regent trigger --wait script", "left a child")
		}
		m.asRoot(t, `echo 'su - dba -c "sleep 777"' >/run/work; regent trigger `+app)
		m.awaits(t, "cat /proc/$(pgrep -u dba -x sleep)/cgroup", "regent")
		m.asRoot(t, "kill -9 "+theNode)
		m.awaits(t, "sudo regent why "+app, "was interrupted")
		m.fails(t, "pgrep -u dba -x sleep", "")
		m.awaits(t, "sudo regent apps | grep -c scheduled", "2")
	}
}
