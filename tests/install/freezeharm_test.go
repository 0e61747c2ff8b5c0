//go:build linux

package install

// A freeze must never be worse than a kill.

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const (
	// The hub drops what it would forward, and the port of an external NATS. So a still reaches everything else on the hub.
	cutFromCluster = `nft 'table bridge alone {
		chain others { type filter hook forward priority 0; iifname to-a drop; oifname to-a drop; }
		chain store { type filter hook input priority 0; iifname to-a tcp dport 4222 drop; }; }'`
	rejoinCluster = "nft delete table bridge alone"

	// behindFirewall lets the hub answer only on the ports of its servers, and on its own connections.
	behindFirewall = `nft 'table inet strict { chain in { type filter hook input priority 0; policy drop;
		iif lo accept; ct state established accept; tcp dport {4222, 4333, 5432} accept; }; }'`

	yieldMax = 3 * time.Second // from the successor's start
)

// losesOnlyTheOthers is a fault in which the hub still reaches the owner. It calls then() when the old copy is gone.
func losesOnlyTheOthers(then func(t *testing.T, c *cluster, successor *machine)) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		const countKills = "journalctl -u regent | grep app_stopping | grep -c 'could harm its successor' || true"
		before := c.a.asRoot(t, countKills)
		c.hub.asRoot(t, cutFromCluster)
		c.runsOn(t, c.b, c.c)
		began := time.Now()
		wait.For(t, "the frozen copy is gone", func() bool { return !c.a.hasProcess(c.program, true) })
		took := time.Since(began)
		t.Logf("the old copy was gone %v after its successor's start", took.Round(10*time.Millisecond))
		if *pauses && took > yieldMax {
			t.Errorf("that is more than %v", yieldMax)
		}
		wait.For(t, "the cut has caused the kill", func() bool { return c.a.asRoot(t, countKills) != before })
		successor := c.b
		if c.c.has(c.program) {
			successor = c.c
		}
		then(t, c, successor)
		c.hub.asRoot(t, rejoinCluster)
	}
}

func portRefuses(t *testing.T, c *cluster, _ *machine) {
	c.hub.awaits(t, "timeout 1 bash -c ': </dev/tcp/10.0.0.1/80' 2>&1 || true", "refused")
}

// longPause outlasts the time in which a node finds out that it is cut off.
var longPause = survivesPause("sleep 5")

func needPauses(t *testing.T) {
	if !*pauses {
		t.Skip("SKIPPED: takes minutes: make chaos-pauses")
	}
}

func (m *machine) installNATS(t *testing.T) {
	program, err := os.ReadFile(rig.NATSServer(t))
	rig.Check(t, err)
	rig.Check(t, os.WriteFile("/proc/"+m.pid+"/root/usr/local/bin/stock-nats", program, 0o755))
}

// Each app must first survive a pause, so that its peers don't count when they are silent.
func TestOwnerLosesOnlyTheOtherNodes(t *testing.T) {
	needPauses(t)
	const (
		member  = "/src/tests/install/testdata/member.py"
		notRoot = `if [ $(hostname) = a ]; then chown -R tester /etc/regent; mkdir -p /etc/systemd/system/regent.service.d
			printf '[Service]\nUser=tester\n' >/etc/systemd/system/regent.service.d/user.conf; systemctl daemon-reload; fi`
	)
	for _, store := range []string{"voters", "external"} {
		t.Run("queue group, "+store, func(t *testing.T) {
			c, prepare := bootCluster(t, "python3"), ""
			if store == "external" {
				prepare = c.startNATS(t)
			} else {
				c.hub.installNATS(t)
			}
			c.hub.asRoot(t, behindFirewall+"; systemd-run stock-nats -a 10.0.0.99 -p 4333")
			c.start(t, "{command: [python3, "+member+", work]}", prepare)
			c.a.awaits(t, "cat /run/member", "PONG")
			longPause(t, c)
			losesOnlyTheOthers(func(t *testing.T, c *cluster, successor *machine) {
				successor.awaits(t, "cat /run/member", "PONG")
				c.hub.asRoot(t, "python3 "+member+" send")
				successor.awaits(t, "grep -c task /run/member", "200")
			})(t, c)
		})
	}
	t.Run("advisory lock, not root", func(t *testing.T) {
		c := bootCluster(t, "psql")
		c.hub.asRoot(t, behindFirewall+`; cd /etc/postgresql/*/main
			echo "listen_addresses = '*'" >>postgresql.conf; echo 'host all all 10.0.0.0/24 trust' >>pg_hba.conf
			systemctl restart postgresql@$(ls /etc/postgresql)-main`)
		c.start(t, `{command: [sh, -c, "(echo 'select pg_advisory_lock(1);'; sleep 1d) | psql -h 10.0.0.99 -U postgres"]}`, notRoot)
		const holder = `sudo -u postgres psql -Atc "select client_addr from pg_locks join pg_stat_activity using (pid) where locktype = 'advisory' and granted"`
		c.hub.awaits(t, holder, "10.0.0.1")
		longPause(t, c)
		losesOnlyTheOthers(func(t *testing.T, c *cluster, successor *machine) {
			c.hub.awaits(t, holder, map[*machine]string{c.b: "10.0.0.2", c.c: "10.0.0.3"}[successor])
		})(t, c)
	})
	t.Run("UDP over IPv6", func(t *testing.T) {
		const socket = "import socket, time; s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); "
		c := newCluster(t, "python3", `{command: [python3, -c, "`+socket+`s.bind(('::', 53)); time.sleep(1e6)"]}`, "")
		c.a.asRoot(t, "ip address add fd00::1/64 dev eth0 nodad")
		c.hub.asRoot(t, `ip address add fd00::99/64 dev br0 nodad
			nft 'table inet pings { chain in { type filter hook input priority 0; meta l4proto {tcp, icmp} drop; }; }'`)
		const ask = `python3 -c "` + socket + `s.settimeout(1); s.connect(('fd00::1', 53)); s.send(b'?'); s.recv(1)" 2>&1 || true`
		c.hub.awaits(t, ask, "timed out")
		longPause(t, c)
		losesOnlyTheOthers(func(t *testing.T, c *cluster, _ *machine) { c.hub.awaits(t, ask, "refused") })(t, c)
	})
	t.Run("balancer on the same machine", func(t *testing.T) {
		c := newCluster(t, "python3", "{command: [python3, -m, http.server, -b, 127.0.0.1, '8080']}",
			`echo 'server { listen 80; location / { proxy_pass http://127.0.0.1:8080; } }' >/etc/nginx/sites-enabled/default; systemctl restart nginx`)
		const get = "timeout 1 busybox wget -SO /dev/null http://10.0.0.1 2>&1 || true"
		c.hub.asRoot(t, behindFirewall+"; nft add rule inet strict in ip protocol icmp accept")
		c.hub.awaits(t, get, "200 OK")
		survivesPause("for _ in 1 2 3 4 5; do "+get+"; done")(t, c)
		losesOnlyTheOthers(func(t *testing.T, c *cluster, _ *machine) { c.hub.awaits(t, get, "502") })(t, c)
	})
	t.Run("balancer behind a firewall", func(t *testing.T) {
		c := newCluster(t, "nginx", "{unit: nginx.service}", "")
		c.hub.asRoot(t, behindFirewall+`; systemd-run bash -c 'while sleep 0.5; do (: </dev/tcp/10.0.0.1/80); done'`)
		longPause(t, c)
		losesOnlyTheOthers(portRefuses)(t, c)
	})
	t.Run("idle connection of a container", func(t *testing.T) {
		const project = `services:
  front: {image: worker, cap_drop: [ALL], command: [sh, -c, 'sleep 1d | busybox nc 10.0.0.99 4333 & exec worker front']}`
		const clients = "ss -Htn state established sport 4333"
		c := bootCluster(t, "worker")
		c.hub.installNATS(t)
		c.hub.asRoot(t, behindFirewall+"; systemd-run stock-nats -a 10.0.0.99 -p 4333")
		c.start(t, "{compose: /srv/web/compose.yaml}", withDocker(t, project))
		c.hub.awaits(t, clients, "10.0.0.1:")
		longPause(t, c)
		losesOnlyTheOthers(func(t *testing.T, c *cluster, _ *machine) {
			c.hub.awaits(t, clients+" dst 10.0.0.1 | wc -l", "0")
		})(t, c)
	})
	t.Run("the key freeze", func(t *testing.T) {
		c := newCluster(t, "python3", "{command: [python3, -m, http.server, '80'], freeze: 60s}", "")
		c.hub.asRoot(t, cutFromCluster)
		c.runsOn(t, c.b, c.c)
		c.hub.asRoot(t, "for _ in 1 2 3 4 5 6; do sleep 1; bash -c ': </dev/tcp/10.0.0.1/80'; done")
	})
}

// A client reaches the frozen app in each gap between the pauses, but the gap may be too short for a login at the servers.
func TestPausesInARow(t *testing.T) {
	needPauses(t)
	c := newCluster(t, "nginx", "{unit: nginx.service}", "")
	c.runsOn(t, c.a)
	c.hub.asRoot(t, `systemd-run bash -c 'while sleep 0.05; do timeout 0.3 bash -c ": </dev/tcp/10.0.0.1/80" & done'`)
	const processes = "busybox pidof nginx | tr ' ' '\\n' | sort"
	before := c.a.asRoot(t, processes)
	for _, pauses := range [][]string{{"3.4", "2.2"}, {"3.2", "2"}, {"3.3", "2.4"}, {"3.5", "1.8"}, {"3.6", "1.2", "2.2"}} {
		var script []string
		for _, length := range pauses {
			script = append(script, pauseNetwork, "sleep "+length, resumeNetwork, "sleep 0.3")
		}
		c.hub.asRoot(t, strings.Join(script, "\n"))
		time.Sleep(5 * time.Second) // a kill may come late
		c.runsOn(t, c.all...)
		equal(t, fmt.Sprint("the processes on a after pauses of ", pauses), c.a.asRoot(t, processes), before)
	}
	c.a.asRoot(t, "journalctl -u regent | grep app_thawed")
	losesOnlyTheOthers(portRefuses)(t, c)
}

// Three stock servers need many seconds to find each other after a pause. Meanwhile a client reaches the frozen app.
// Each node is told only of the server on its own machine.
func TestClientsAreBackBeforeTheQuorum(t *testing.T) {
	needPauses(t)
	c := bootCluster(t, "nginx")
	accounts := c.hub.asRoot(t, "regent/regent cookie creds --stanza --cookie-file cookie")
	for _, m := range c.all {
		settings := fmt.Sprintf(`server_name: %s, jetstream { store_dir: /var/lib/nats }
			cluster { name: own, port: 6222, routes: ["nats://10.0.0.1:6222", "nats://10.0.0.2:6222", "nats://10.0.0.3:6222"] }
			%s`, m.name, accounts)
		m.installNATS(t)
		rig.Check(t, os.WriteFile("/proc/"+m.pid+"/root/etc/nats.conf", []byte(settings), 0o600))
		m.asRoot(t, "systemd-run --nice=-10 --unit=stock stock-nats -c /etc/nats.conf")
	}
	c.a.awaits(t, "sudo journalctl -u stock", "metadata leader")
	c.start(t, "{unit: nginx.service}", `sed -i /^servers:/d /etc/regent/cluster.yaml
		echo 'REGENT_FLAGS=--sname regent --server nats://127.0.0.1:4222' >/etc/regent/node.env`)
	c.runsOn(t, c.a)
	c.hub.asRoot(t, `systemd-run sh -c 'while sleep 0.5; do timeout 1 busybox wget -qO /dev/null http://10.0.0.1; done'`)
	survivesPause("sleep 14")(t, c)
	t.Log(c.a.asRoot(t, "journalctl -u regent | grep app_thawed || true"))
	c.b.awaits(t, "sudo regent status --check", "all is well")
	losesOnlyTheOthers(portRefuses)(t, c)
}

func TestFrozenUnitOutlivesItsWatchdog(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := newCluster(t, "python3", "{unit: dog.service}", `cat >/etc/systemd/system/dog.service <<'END'
[Service]
User=tester
WatchdogSec=5
ExecStart=python3 -c "import os, socket, time; s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)\nwhile s.sendto(b'WATCHDOG=1', os.environ['NOTIFY_SOCKET']): time.sleep(1)"
END`)
	c.b.awaits(t, "sudo regent why web", "feeds its watchdog")
	survivesPause("sleep 6; systemctl daemon-reload; sleep 6")(t, c)
	c.a.asRoot(t, "kill -STOP $(busybox pidof python3)") // the node must feed it no longer
	c.a.awaits(t, "sudo journalctl -u dog", "Watchdog timeout")
}

func TestContainerOnTheLANIsNeverFrozen(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const project = `services:
  front: {image: worker, cap_drop: [ALL], command: [worker, front], networks: {lan: {ipv4_address: 10.0.0.50}}}
networks:
  lan: {driver: macvlan, driver_opts: {parent: eth0}, ipam: {config: [{subnet: 10.0.0.0/24, gateway: 10.0.0.99}]}}`
	c := newCluster(t, "worker", "{compose: /srv/web/compose.yaml}", withDocker(t, project))
	c.b.awaits(t, "sudo regent why web", "kills it, because a container has its own address")
	c.hub.asRoot(t, cutFromCluster)
	c.runsOn(t, c.b, c.c)
	equal(t, "the freezes on a", c.a.asRoot(t, "journalctl -u regent | grep -c app_frozen || true"), "0")
	c.hub.awaits(t, "timeout 1 busybox wget -qO- http://10.0.0.50", "hello")
}

// The service bot looks like a task, so its exit code 0 would mean that it has finished.
func TestServiceThatEndsAfterAThawRunsAgain(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const project = twoServices + `
  bot: {image: worker, cap_drop: [ALL], volumes: [./notes:/notes], command: [sh, -c, 'echo start >>/notes/bot; until busybox rm /notes/timeout; do sleep 1; done']}`
	c := newCluster(t, "worker", "{compose: /srv/web/compose.yaml, "+disposable+"}", withDocker(t, project))
	longPause(t, c)
	c.a.asRoot(t, "cd /srv/web/notes; rm bot; touch timeout")
	c.a.awaits(t, "cat /srv/web/notes/bot", "start")
}
