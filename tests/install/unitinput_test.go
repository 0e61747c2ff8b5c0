//go:build linux

package install

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// alone starts a node that is a cluster of its own. Each text is a file in /etc/systemd/system, and begins with its name.
func alone(t *testing.T, apps string, units ...string) *machine {
	m := boot(t, "alone")
	for _, unit := range units {
		name, text, _ := strings.Cut(unit, "\n")
		m.run(t, "sudo install -D -m 644 /dev/stdin /etc/systemd/system/"+name, text+"\n")
	}
	m.run(t, "sudo dpkg -i regent_*.deb")
	m.configure(t, apps)
	return m
}

// configure makes each line of the text a distributed app.
func (m *machine) configure(t *testing.T, apps string) {
	var specs, definitions string
	for line := range strings.Lines(apps) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), ":")
		specs += fmt.Sprintf("{app: %s, nodes: [regent@alone]},", name)
		definitions += strings.TrimSpace(line) + ","
	}
	m.run(t, "sudo tee /etc/regent/cluster.yaml", "{distributed: ["+specs+"], apps: {"+definitions+"}}\n")
}

const sleeper = "[Service]\nExecStart=/bin/sleep infinity\n"

func TestUnitsThatCannotBeApps(t *testing.T) {
	t.Parallel()
	causes := map[string]string{
		"missing":    "missing.service does not exist",
		"masked":     "masked.service is masked",
		"alias":      "alias.service is an alias",
		"oneshot":    "oneshot.service has Type=oneshot",
		"container":  "container.service uses podman",
		"engine":     "engine.service runs dockerd, whose containers",
		"guests":     "guests.service runs libvirtd, whose containers",
		"sudo":       "sudo.service uses podman",
		"systemctl":  "systemctl.service uses systemctl",
		"transient":  "transient.service uses systemd-run",
		"tolerant":   "tolerant.service lists 254 in SuccessExitStatus",
		"overridden": "another drop-in overrides",
		"failing":    "failing.service has failed (exit-code)",
		"skipped":    "systemd has skipped its start",
		"escaping":   "its main process is not in its cgroup",
	}
	var apps strings.Builder
	for name := range causes {
		fmt.Fprintf(&apps, "%s: {unit: %[1]s.service}\n", name)
	}
	m := alone(t, apps.String(),
		"real.service\n"+sleeper,
		"container.service\n[Service]\nExecStart=/usr/bin/podman run web",
		"engine.service\n[Service]\nExecStart=/nowhere/dockerd -H fd:// $DOCKER_OPTS",
		"guests.service\n[Service]\nExecStart=/nowhere/libvirtd $LIBVIRTD_ARGS",
		"sudo.service\n[Service]\nExecStart=/usr/bin/sudo podman run web",
		"systemctl.service\n[Service]\nExecStart=/bin/sh -c 'systemctl start --wait real'",
		"transient.service\n[Service]\nExecStart=/usr/bin/systemd-run --wait sleep infinity",
		"tolerant.service\n"+sleeper+"SuccessExitStatus=1 254 SIGUSR1",
		"oneshot.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true",
		"overridden.service\n"+sleeper, "overridden.service.d/zzz.conf\n[Service]\nExecCondition=",
		"failing.service\n"+sleeper+"ExecStartPre=/bin/sh -c 'echo the disk is missing; sleep 0.1; exit 3'",
		"skipped.service\n[Unit]\nConditionPathExists=/nowhere\n"+sleeper,
		"escaping.service\n"+sleeper+"Type=exec\nExecStartPost=/bin/sh -c 'echo $MAINPID >/sys/fs/cgroup/init.scope/cgroup.procs'")
	m.asRoot(t, "ln -s real.service /etc/systemd/system/alias.service; systemctl mask masked.service; systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	for name, cause := range causes {
		_, _ = m.try("sudo regent start --timeout 5s " + name)
		m.awaits(t, "sudo regent why "+name, cause)
	}
	m.awaits(t, "sudo regent logs failing", "the disk is missing")
	m.awaits(t, "! sudo regent doctor", "on machine alone: Run: systemctl unmask masked.service")
	m.awaits(t, "! sudo regent doctor", "on machine alone: Run: systemctl cat overridden.service")
	m.awaits(t, "! sudo regent doctor", "Leave this unit to systemd")
	wait.For(t, "no refused unit runs", func() bool { return !m.has("sleep") })

	t.Log("a unit that is installed later finds its gate, whatever else it takes for a success")
	m.run(t, "sudo regent stop missing; sudo tee /etc/systemd/system/missing.service", sleeper)
	m.asRoot(t, "echo SuccessExitStatus=$(seq 253) 255 >>/etc/systemd/system/missing.service")
	m.fails(t, "sudo systemctl daemon-reload; sudo systemctl start missing; sudo systemctl is-active missing", "inactive")
	m.run(t, "sudo regent start missing; sudo systemctl is-active missing")

	t.Log("no systemd, and no rights")
	m.fails(t, "sudo systemctl stop regent; sudo unshare --mount sh -c 'mount -t tmpfs none /run; regent doctor --config /etc/regent/cluster.yaml'", "this machine does not run systemd")
	m.asRoot(t, `chown -R tester /etc/regent; rm -r /var/lib/regent; mkdir /etc/systemd/system/regent.service.d
		printf '[Service]\nUser=tester\n' >/etc/systemd/system/regent.service.d/user.conf; systemctl daemon-reload; systemctl start regent`)
	m.awaits(t, property("StatusText"), "runs no app")
	m.fails(t, "regent start missing --cookie-file /etc/regent/cookie", "only root can manage a unit")
}

// TestLifeOfAUnit follows a unit with an escaped name, a socket, a user and Restart=always from its adoption to its release.
func TestLifeOfAUnit(t *testing.T) {
	t.Parallel()
	const app = `echo: {unit: my-echo@1.service, user: nobody, env: {WORD: 'a "$b" \c', "X\nWORD": odd}, ready: {exec: [test, -e, /tmp/ready]}, stop: {timeout: 2s}}`
	m := alone(t, "",
		"my-echo@1.socket\n[Socket]\nListenStream=127.0.0.1:7000\n[Install]\nWantedBy=sockets.target",
		"my-echo@.service\n[Service]\nUser=nobody\nRestart=always\nExecStart=/bin/bash /etc/systemd/system/echo.sh",
		`echo.sh
		trap 'test -e /tmp/stubborn || exit' TERM
		echo "epoch $REGENT_EPOCH, $REGENT_START_TYPE, $WORD, $LISTEN_FDS socket, $(head -c 10 "$REGENT_NATS_CREDS")"
		touch /tmp/ready
		while :; do sleep 0.1 & wait; done`)
	const connect, active = "bash -c ': </dev/tcp/127.0.0.1/7000'", "sudo systemctl is-active my-echo@1"
	m.asRoot(t, "systemctl enable --now my-echo@1.socket; systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.configure(t, app)
	m.run(t, "sudo regent reload --yes; sudo regent config apply /etc/regent/cluster.yaml")
	m.fails(t, connect, "refused")

	t.Log("neither the socket nor a lost drop-in lets the unit run")
	m.run(t, "sudo systemctl start my-echo@1.socket;"+connect)
	m.awaits(t, "sudo journalctl -u my-echo@1", "Skipped due to 'exec-condition'")
	m.asRoot(t, "test ! -e /tmp/ready")
	// The node's next look at the unit may restore the drop-in before the start.
	m.awaits(t, "sudo sh -ec 'rm -rf /etc/systemd/system/my-echo@1.service.d; systemctl daemon-reload; systemctl reset-failed; systemctl start my-echo@1';"+active, "active")
	m.awaits(t, "sudo journalctl -u regent", "the unit was already running")

	m.run(t, "sudo regent start echo;"+connect)
	m.awaits(t, "sudo regent logs echo", `epoch 1, normal, a "$b" \c, 1 socket, -----BEGIN`)
	m.awaits(t, "sudo regent status --json | tr -d ' ' | grep -c \"pid.:$(sudo systemctl show my-echo@1 --value -p MainPID)\"", "1")
	m.run(t, "sudo regent report; tar -xOf regent-report*.tar.gz >report || sudo tar -xOf regent-report*.tar.gz >report; grep -q 'my-echo@1.service' report")
	m.run(t, "sudo regent stop echo")
	m.fails(t, connect, "refused")

	t.Log("a unit that ignores its stop is killed, and starts again")
	m.run(t, "touch /tmp/stubborn; sudo regent start echo; sudo regent stop echo")
	if m.has("bash") {
		t.Error("the unit runs after regent stop")
	}
	m.run(t, "rm /tmp/stubborn; sudo regent start echo;"+active+"; sudo regent stop echo")

	m.configure(t, "")
	m.run(t, "sudo regent reload --yes")
	m.fails(t, "regent release --all", "sudo")
	m.fails(t, "sudo regent release nginx.service", "my-echo@1.service")
	m.says(t, "sudo regent release my-echo@1.service", "stays blocked, because my-echo@1.socket could start it")
	const free = "sudo journalctl -u my-echo@1 -o cat -n 4 | sed -n 's/.*run as root: //p'"
	m.awaits(t, "sudo systemctl start my-echo@1;"+free, "rm ")
	m.asRoot(t, m.run(t, free)+"; systemctl start my-echo@1;"+active)
}

// TestUnitsThatRun changes units while they run as apps. It waits for the node's next look at them, which takes up to 10 s.
func TestUnitsThatRun(t *testing.T) {
	t.Parallel()
	const apps = `db: {unit: db.service, stop: {timeout: %s}}
		web: {unit: web.service, after: [db], with: [cache]}
		cache: {unit: cache.service, ready: {exec: [touch, /tmp/cache]}}`
	m := alone(t, fmt.Sprintf(apps, "1s"),
		"cache.service\n[Service]\nTimeoutStopSec=infinity\nExecStart=/bin/sh -c '(trap \"\" TERM; exec sleep infinity) & wait'",
		"db.service\n"+sleeper+"ExecStop=/bin/sh -c 'sleep 1; echo the last words; until test -e /tmp/saved; do sleep 0.2; done; touch /tmp/clean'")
	m.run(t, "sudo tee /lib/systemd/system/web.service", "[Service]\nRestart=always\nExecStartPre=/bin/test -e /tmp/cache\nExecStart=/bin/tail -f /dev/null\n")
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.configure(t, fmt.Sprintf(apps, "1h"))
	m.run(t, "sudo regent reload --yes")

	t.Log("with and after order the starts")
	m.fails(t, "sudo regent start web", "not started")
	m.run(t, "sudo regent start db; sudo regent start web; sudo systemctl is-active cache; sudo systemctl is-active web")

	t.Log("a stop shows its journal, and has the timeout of the last reload")
	m.asRoot(t, "(regent stop db; touch /tmp/returned) >/dev/null 2>&1 &")
	m.awaits(t, "sudo regent logs db", "the last words")
	t.Log("the owner restores a lost drop-in")
	m.asRoot(t, "systemctl revert web")
	m.awaits(t, "sudo systemctl show web --value -p DropInPaths", "zz-regent.conf")
	m.asRoot(t, "sleep 2; touch /tmp/saved") // longer than the old timeout
	m.awaits(t, "ls /tmp", "clean")
	m.awaits(t, "ls /tmp", "returned") // or the command would send its stop again, to the next node

	t.Log("with the restored drop-in, systemd does not restart the unit after a kill")
	node := m.asRoot(t, noRestart+"systemctl is-active --quiet web; systemctl stop --no-block cache; echo "+theNode)
	m.awaits(t, "sudo systemctl show cache -p MainPID", "MainPID=0")
	m.signal(t, syscall.SIGSTOP)
	m.asRoot(t, "kill -9 "+node+"; while test -e /sys/fs/cgroup/regent.slice/*/cache.service; do sleep 0.05; done")
	m.signal(t, syscall.SIGCONT)
	m.awaits(t, "sudo systemctl show web --value -p ActiveState", "failed")
	m.fails(t, "sudo systemctl start web; sudo systemctl is-active web", "")
	if m.has("tail") {
		t.Error("the unit runs without its node")
	}

	t.Log("a unit starts again, though systemd has missed the end of its last process")
	m.asRoot(t, restart+"; regent start db; regent start web; systemctl is-active cache")
}
