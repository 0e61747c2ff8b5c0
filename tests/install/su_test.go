//go:build linux

package install

import (
	"strings"
	"testing"
)

// shopWork is the work of the user shop. It needs longer for a stop than su would give it.
const shopWork = `useradd -m shop; install -d -o shop /run/shop
	systemctl unmask systemd-logind; systemctl start systemd-logind; su - shop -c 'grep session- /proc/self/cgroup'
	install /dev/stdin /usr/local/bin/work <<-'END'
	#!/bin/sh
	trap 'sleep 2.5; touch /run/shop/$1.saved; exit' TERM
	sleep 777 &
	echo $! >/run/shop/$1
	wait
	END
	install /dev/stdin /usr/local/bin/log-in <<-'END'
	#!/bin/sh
	su - shop -c "work $1"
	true
	END
	`

// inCgroup prints the cgroup of an app's child.
func inCgroup(app string) string { return "cat /proc/$(cat /run/shop/" + app + ")/cgroup" }

const noWork = "! pgrep -u shop -xf 'sleep 777'"

func TestWorkOfAnotherUserStaysWithItsApp(t *testing.T) {
	t.Parallel()
	m := alone(t, `script: {command: [log-in, script], ready: {exec: [su, -, shop, -c, "sleep 778 >/dev/null 2>&1 &"], timeout: 1m}, stop: {timeout: 1m}}
		daemon: {command: [sh, -c, "runuser -l shop -c 'setsid work daemon >/dev/null 2>&1 &'; exec sleep infinity"], stop: {timeout: 1m}, cleanup: {command: [su, -, shop, -c, "sleep 777 >/dev/null 2>&1 &"], timeout: 10s}}
		sudo: {command: [sudo, -i, -u, shop, work, sudo], user: tester, stop: {timeout: 1m}}
		unit: {unit: unit.service}
		main: {unit: main.service}
		slack: {command: [sh, /run/slack], stop: {timeout: 1m}}`,
		"unit.service\n[Service]\nExecStart=/usr/local/bin/log-in unit",
		"main.service\n[Service]\nExecStart=/bin/sh /run/main")
	apps := []string{"script", "daemon", "sudo", "unit", "main", "slack"}
	m.asRoot(t, shopWork+`echo 'exec su - shop -c "work main"' >/run/main
		cat >/run/slack <<-'END'
		echo 1 >/proc/self/timerslack_ns # like a real-time policy, which not each machine allows
		su - shop -c 'setsid env -i /usr/local/bin/work slack >/dev/null 2>&1 &'
		exec sleep infinity
		END`)

	t.Log("the node also stops the work of a unit that ran before it became an app")
	m.asRoot(t, "systemctl start unit")
	m.awaits(t, inCgroup("unit"), "session-")
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, noWork+" && test -e /run/shop/unit.saved", "")
	m.startApps(t, apps...)
	for _, app := range apps {
		m.awaits(t, inCgroup(app), "regent")
	}
	m.awaits(t, "! pgrep -u shop -xf 'sleep 778'", "") // a check has left it
	m.awaits(t, "sudo regent status --check", "all is well")

	t.Log("the user stays logged in, so logind removes none of its semaphores")
	m.asRoot(t, "ps -C cat -o cgroup= | grep -q user-$(id -u shop).slice/session-")

	t.Log("a planned stop gives the work its signal and its time, and a cleanup leaves nothing either")
	m.asRoot(t, "for app in "+strings.Join(apps, " ")+"; do regent stop $app & done; wait; cd /run/shop; ls script.saved daemon.saved sudo.saved slack.saved")
	m.run(t, noWork)
	m.awaits(t, "! ps -C cat -o cgroup= | grep user-$(id -u shop).slice", "")
}

// TestNoChildOutlivesItsNode kills all processes of regent while nothing would start the node again.
func TestNoChildOutlivesItsNode(t *testing.T) {
	t.Parallel()
	m := alone(t, `late: {command: [sh, /run/late], cleanup: [touch, /run/cleaned], stop: {timeout: 1h}, mount: {device: /dev/disk/by-id/db, path: /srv/db}}
		unit: {unit: unit.service}`,
		"unit.service\n[Service]\nExecStart=/bin/sh /run/late\nTimeoutStopSec=1h")
	m.attach(t, newImage(t, "mkfs.ext4"), "db")
	m.asRoot(t, shopWork+`echo 'trap "" TERM; sleep 776 & touch /run/$REGENT_APP.deaf; until [ -e /run/now ]; do sleep 0.1; done; log-in $REGENT_APP' >/run/late`)
	m.startApps(t, "late", "unit")
	m.awaits(t, "ls /run/late.deaf /run/unit.deaf", "")
	m.asRoot(t, "systemctl --no-block stop regent")
	m.awaits(t, "systemctl is-active regent || true", "deactivating")

	t.Log("the scripts log in while nobody can move their work back")
	const ofRegent = "$(pgrep '^(regent$|Regent-)')"
	m.asRoot(t, "kill -STOP "+ofRegent+"; touch /run/now; until [ -s /run/shop/late -a -s /run/shop/unit ]; do sleep 0.1; done; "+
		inCgroup("late")+" | grep session-; kill -9 "+ofRegent+" || true")
	m.awaits(t, property("ActiveState"), "failed")
	m.run(t, "! pgrep -x sleep && ! findmnt /srv/db && test -e /run/cleaned")
}

func TestNoChildOutlivesRegentRun(t *testing.T) {
	t.Parallel()
	m := alone(t, "idle: {command: [sleep, infinity]}")
	m.startApps(t)
	m.asRoot(t, `echo 'import os; os.system("setsid sleep 775")' >/opt/worker.py
		sed '/^Restart=/d' /src/examples/run/worker.service >/etc/systemd/system/worker.service; systemctl daemon-reload; systemctl start worker`)
	m.awaits(t, "pgrep -xf 'sleep 775'", "")
	m.asRoot(t, `all=$(pgrep --cgroup /system.slice/worker.service '^(regent$|Regent-)'); kill -STOP $all; kill -9 $all || true`)
	m.awaits(t, "! pgrep -xf 'sleep 775'", "")
}
