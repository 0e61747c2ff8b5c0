//go:build linux

package install

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// fault breaks a cluster whose app runs on a, waits for the consequences, and repairs the cluster.
type fault struct {
	name string
	main bool // CI runs it
	do   func(t *testing.T, c *cluster)
}

const (
	theNode   = "$(systemctl show regent --value -p MainPID)"
	theWarden = "$(busybox pidof Regent-warden)"
)

// moves returns a fault that is a script, after which another machine must get the app.
func moves(script, repair string) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		c.a.asRoot(t, noRestart+script)
		c.runsOn(t, c.b, c.c)
		c.a.asRoot(t, repair+restart)
	}
}

// On a slow machine, a node that restarts at once could get the app back before the test has seen it elsewhere.
const (
	noRestart = `mkdir -p /run/systemd/system/regent.service.d; printf '[Service]\nRestart=no\n' >/run/systemd/system/regent.service.d/test.conf
		systemctl daemon-reload
		`
	restart = `
		rm -r /run/systemd/system/regent.service.d; systemctl daemon-reload; systemctl start regent`
)

// withoutSystemd returns a fault that happens while systemd hangs on a.
func withoutSystemd(script string) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		node := c.a.run(t, property("MainPID"))
		c.a.signal(t, syscall.SIGSTOP)
		defer c.a.signal(t, syscall.SIGCONT)
		c.a.asRoot(t, "node="+node+"\n"+script)
		c.runsOn(t, c.b, c.c)
	}
}

// cut returns a fault that is a script on the hub.
func cut(script, repair string) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		c.hub.asRoot(t, script)
		c.runsOn(t, c.b, c.c)
		c.hub.asRoot(t, repair)
	}
}

// machineFaults work with any app.
var machineFaults = []fault{
	{"kill -9 node", true, moves("kill -9 "+theNode, "")},
	{"SIGSTOP node", false, moves("kill -STOP "+theNode, "")},
	{"kill node and warden", false, moves("kill -9 "+theWarden+" "+theNode, "")},
	{"SIGSTOP node and systemd", true, withoutSystemd("kill -STOP $node")},
	{"network cut", true, cut("ip link set to-a nomaster", "ip link set to-a master br0")},
	{"cut from peers", false, cut(
		"nft 'table bridge cut { chain forward { type filter hook forward priority 0; iifname to-a drop; oifname to-a drop; }; }'", "nft delete table bridge cut")},
	{"restart of the node", false, moves("systemctl stop regent", "")},
}

// unitFaults need an app that is nginx.service.
var unitFaults = []fault{
	{"kill all of regent, and SIGSTOP systemd", true, withoutSystemd("echo 1 >/sys/fs/cgroup/system.slice/regent.service/cgroup.kill")},
	{"machine frozen", false, func(t *testing.T, c *cluster) {
		freeze := func(value string) {
			rig.Check(t, os.WriteFile(filepath.Join(c.a.cgroup, "cgroup.freeze"), []byte(value), 0))
		}
		freeze("1")
		defer freeze("0")
		c.runsOn(t, c.b, c.c)
	}},
	{"power loss", false, func(t *testing.T, c *cluster) {
		c.a.reboot(t, func() { c.a.signal(t, syscall.SIGKILL) }, func() { c.runsOn(t, c.b, c.c) })
	}},
	{"reboot", false, func(t *testing.T, c *cluster) {
		c.a.reboot(t, func() { _, _ = c.a.try("sudo systemctl reboot") }, func() { c.runsOn(t, c.b, c.c) })
	}},
	{"the node is up before what its unit needs", true, func(t *testing.T, c *cluster) {
		c.a.asRoot(t, "systemctl stop regent")
		c.runsOn(t, c.b, c.c)
		c.a.asRoot(t, `systemd-run --no-block --unit=slow -p Type=oneshot -p Before=nginx.service sh -c 'until rm /run/booted 2>/dev/null; do sleep 0.1; done'
			systemctl start regent`)
		c.b.awaits(t, "sudo regent why web", "systemd is still starting slow.service")
		c.runsOn(t, c.b, c.c)
		c.a.asRoot(t, "touch /run/booted")
	}},
	{"bound units", true, withBoundUnits},
	{"a standby boots", true, func(t *testing.T, c *cluster) {
		c.c.reboot(t, func() { c.c.signal(t, syscall.SIGKILL) }, func() {})
		c.c.awaits(t, "sudo journalctl -u nginx", "run as root: rm /etc/systemd/system/nginx.service.d/zz-regent.conf")
	}},
	{"restart and upgrade of the unit", true, func(t *testing.T, c *cluster) {
		for _, m := range []*machine{c.b, c.a} {
			m.asRoot(t, "systemctl restart nginx; DEBIAN_FRONTEND=noninteractive dpkg-reconfigure nginx")
		}
		c.b.fails(t, "sudo systemctl is-active nginx", "inactive")
	}},
	{"stop of the unit on the owner", true, func(t *testing.T, c *cluster) {
		_, _ = c.a.try("sudo systemctl stop nginx")
		c.b.awaits(t, "! sudo regent status --check", "stopped through systemd")
		c.a.run(t, "sudo systemctl start nginx")
	}},
	{"crash of the unit", false, func(t *testing.T, c *cluster) {
		c.a.asRoot(t, "kill -9 $(cat /run/nginx.pid)")
		c.b.awaits(t, "sudo regent events", "nginx.service has failed (signal)")
	}},
	{"daemon-reexec", true, func(t *testing.T, c *cluster) {
		before := c.a.run(t, "cat /run/nginx.pid")
		c.a.asRoot(t, "systemctl daemon-reexec; systemctl restart dbus; systemctl stop dbus.socket dbus; systemctl daemon-reload; systemctl reload nginx; sleep 0.3")
		equal(t, "the process of nginx", c.a.run(t, "cat /run/nginx.pid"), before)
	}},
	{"takeover with an open request", false, func(t *testing.T, c *cluster) {
		c.hub.run(t, `sudo systemd-run --unit=request bash -c 'exec 3<>/dev/tcp/10.0.0.1/80; printf "GET / HTTP/1.1\r\n" >&3; cat <&3'`)
		c.a.awaits(t, "ss -Htn state established sport 80", "10.0.0.99")
		c.b.run(t, "sudo regent takeover web --to regent@b")
		c.runsOn(t, c.b)
		c.b.run(t, "sudo regent takeover web --to regent@a")
	}},
}

func (c *cluster) logGap(t *testing.T, cause string) {
	if c.client != nil {
		t.Logf("no service for %v after %s", c.client.gap(t), cause)
	}
}

func (c *cluster) suffer(t *testing.T, faults []fault) {
	for _, f := range faults {
		if !t.Run(f.name, func(t *testing.T) {
			if !f.main {
				rig.Slow(t)
			}
			f.do(t, c)
			c.logGap(t, "the fault")
			c.settle(t)
			c.logGap(t, "the return")
		}) {
			t.FailNow()
		}
	}
}

// TestNginx runs the example of docs/services.md. As on Debian, nginx is enabled and runs on all machines at first.
// The app lacks the check eligible, so that only a rehearsal can find a typo on a standby.
func TestNginx(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "nginx", webOf(recipe(t, "nginx.service"), "eligible"), "rm -f /usr/sbin/policy-rc.d; systemctl enable --now nginx")
	c.c.awaits(t, "sudo journalctl -u regent", "the unit was already running")
	forbidTwoHolders(t, c.hub)
	c.breakStandby(t)
	c.client = startClient(t, c.hub)
	c.suffer(t, machineFaults)
	c.suffer(t, unitFaults)
	c.suffer(t, frozenUnitFaults)

	if out := c.b.run(t, "sudo regent verify"); !strings.Contains(out, "no violation") {
		t.Error(out)
	}
	c.a.fails(t, recipe(t, "regent release"), "a running node has this unit")
	c.client.watcher.End()
	c.b.run(t, "sudo regent stop web")
	if len(copies("nginx", c.all)) > 0 {
		t.Error("nginx runs after regent stop")
	}
	c.c.run(t, "sudo systemctl stop regent\n"+recipe(t, "regent release")+"sudo systemctl start nginx; sudo systemctl is-active nginx; sudo systemctl stop nginx")
	c.a.asRoot(t, "systemctl stop regent\n"+recipe(t, "regent release")+"dpkg --purge regent; systemctl start nginx")
	equal(t, "the cgroup of nginx", c.a.run(t, "sudo systemctl show nginx --value -p ControlGroup"), "/system.slice/nginx.service")
	equal(t, "files that are left", c.a.run(t, "sudo find /etc/systemd /run -name '*regent*' ! -name '*.slice'"), "")
}
