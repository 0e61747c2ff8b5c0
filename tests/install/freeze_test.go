//go:build linux

package install

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var pauses = flag.Bool("pauses", false, "pause and cut the network under real programs for minutes")

const (
	pauseNetwork  = "nft 'table bridge pause { chain each { type filter hook prerouting priority 0; policy drop; }; }'"
	resumeNetwork = "nft delete table bridge pause"
)

func (c *cluster) awaitFreeze(t *testing.T) {
	t.Helper()
	wait.For(t, c.program+" is frozen on a", func() bool { return c.a.hasProcess(c.program, true) && !c.a.has(c.program) })
}

// survivesPause is a fault for any app that can be frozen. It runs a script on a meanwhile.
func survivesPause(script string) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		processes := "busybox pidof " + c.program + " | tr ' ' '\\n' | sort"
		before := c.a.asRoot(t, processes)
		c.hub.asRoot(t, pauseNetwork)
		c.awaitFreeze(t)
		c.a.asRoot(t, script)
		c.hub.asRoot(t, resumeNetwork)
		c.runsOn(t, c.all...)
		equal(t, "the processes on a", c.a.asRoot(t, processes), before)
	}
}

// staysStill returns a fault that runs a script on a, while a web server is frozen there and has a successor.
// A request waits for the frozen copy, so that would answer if it ran for a moment.
func staysStill(script string) func(*testing.T, *cluster) {
	return cutOffWhile(answersNothing(script))
}

func answersNothing(script string) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		answer := c.a.asRoot(t, `bash -e <<'EOF'
			exec 3<>/dev/tcp/127.0.0.1/80; printf 'HEAD / HTTP/1.0\r\n\r\n' >&3
			(`+script+`) >/dev/null 2>&1 3<&- || true
			timeout 0.5 cat <&3 2>/dev/null || true
EOF`)
		if answer != "" {
			promise.Broken(t, "the frozen copy has answered: %s", answer)
		}
	}
}

// thawedByHand shows the second lock. It has no successor, because a process in a thawed cgroup counts as a copy.
func thawedByHand(t *testing.T, c *cluster) {
	c.hub.asRoot(t, pauseNetwork)
	c.awaitFreeze(t)
	answersNothing(whileNodeHangs("echo 0 | tee /sys/fs/cgroup/regent.slice/*/nginx.service/regent-frozen/cgroup.freeze"))(t, c)
	wait.For(t, "the node kills the thawed copy", func() bool { return !c.a.has(c.program) && !c.a.hasProcess(c.program, true) })
	c.hub.asRoot(t, resumeNetwork)
}

// cutOffWhile returns a fault that calls do() while the app is frozen on a, and runs on another machine.
func cutOffWhile(do func(*testing.T, *cluster)) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		c.hub.asRoot(t, "ip link set to-a nomaster")
		c.awaitFreeze(t)
		c.runsOn(t, c.b, c.c)
		do(t, c)
		c.hub.asRoot(t, "ip link set to-a master br0")
		wait.For(t, "the frozen copy is gone", func() bool { return !c.a.hasProcess(c.program, true) })
	}
}

// whileNodeHangs wraps a script, so that the node can't help.
func whileNodeHangs(script string) string {
	return "node=" + theNode + "; kill -STOP $node; " + script + "; sleep 0.5; kill -CONT $node"
}

// frozenUnitFaults need an app that is nginx.service.
var frozenUnitFaults = []fault{
	{"pause of the network", true, survivesPause("systemctl daemon-reload")},
	{"the owner loses only the other nodes", true, losesOnlyTheOthers(portRefuses)},
	{"frozen: stop", false, staysStill("systemctl stop nginx")},
	{"frozen: restart", true, staysStill(whileNodeHangs("systemctl restart --no-block nginx"))},
	{"frozen: reload", false, staysStill(whileNodeHangs("systemctl reload --no-block nginx"))},
	{"frozen: thaw", false, staysStill("systemctl freeze nginx; systemctl thaw nginx; systemctl thaw regent.slice; systemctl kill -s CONT nginx")},
	{"frozen: daemon-reload", false, staysStill("systemctl daemon-reload; systemctl daemon-reexec")},
	{"frozen: thaw of the cgroup", false, thawedByHand},
	{"frozen: restart of the node", false, staysStill("systemctl restart --no-block regent")},
	{"frozen: kill node and warden", false, staysStill("kill -9 " + theWarden + " " + theNode)},
	{"frozen: kill all of regent", false, staysStill("echo 1 >/sys/fs/cgroup/system.slice/regent.service/cgroup.kill")},
}

// TestRedisOutlivesPauses runs Debian's unit of redis. A client keeps one connection through all pauses.
func TestRedisOutlivesPauses(t *testing.T) {
	needPauses(t)
	const (
		web     = "{unit: redis-server.service, floating_ip: 10.0.0.9/24}"
		prepare = `printf 'bind *\nprotected-mode no\n' >>/etc/redis/redis.conf`
	)
	t.Run("voters", func(t *testing.T) {
		t.Parallel()
		newCluster(t, "redis-server", web, prepare).pauseRedis(t)
	})
	t.Run("external", func(t *testing.T) {
		t.Parallel()
		c := bootCluster(t, "redis-server")
		c.start(t, web, prepare+"\n"+c.startNATS(t))
		c.pauseRedis(t)
	})
}

// startNATS starts a stock server on the hub. It returns a script that makes a node use it.
func (c *cluster) startNATS(t *testing.T) string {
	c.hub.installNATS(t)
	c.hub.asRoot(t, `echo 'jetstream { store_dir: /var/lib/nats, sync_interval: always }' >nats.conf
		regent/regent cookie creds --stanza --cookie-file cookie >>nats.conf
		systemd-run --nice=-10 stock-nats -c $PWD/nats.conf`)
	return `sed -i /^servers:/d /etc/regent/cluster.yaml
		echo 'REGENT_FLAGS=--sname regent --server nats://10.0.0.99:4222' >/etc/regent/node.env`
}

func (c *cluster) pauseRedis(t *testing.T) {
	c.runsOn(t, c.all...)
	var kept net.Conn
	wait.For(t, "redis answers", func() bool { kept = c.dialRedis(t); return kept != nil })
	defer func() { _ = kept.Close() }()
	var gaps []time.Duration
	for i, length := range rig.Pauses {
		c.hub.asRoot(t, pauseNetwork)
		time.Sleep(length)
		c.hub.asRoot(t, resumeNetwork)
		back := time.Now()
		wait.For(t, "redis answers", func() bool { conn := c.dialRedis(t); return conn != nil && conn.Close() == nil })
		gaps = append(gaps, time.Since(back).Round(10*time.Millisecond))
		time.Sleep(5 * time.Second) // a kill may come late
		equal(t, fmt.Sprint("the first connection after a pause of ", length), askRedis(kept, "INCR pauses", wait.Patience), fmt.Sprint(":", i+1))
	}
	t.Logf("redis answered at most %v after the network's return: %v", slices.Max(gaps), gaps)
}

// dialRedis returns nil unless redis answers soon.
func (c *cluster) dialRedis(t *testing.T) (conn net.Conn) {
	const patience = 200 * time.Millisecond
	c.hub.inNetwork(t, func() { conn, _ = net.DialTimeout("tcp", "10.0.0.9:6379", patience) })
	if conn != nil && askRedis(conn, "PING", patience) != "+PONG" {
		_ = conn.Close()
		return nil
	}
	return conn
}

func askRedis(conn net.Conn, command string, patience time.Duration) string {
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = fmt.Fprint(conn, command, "\r\n")
	answer, _ := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(answer)
}
