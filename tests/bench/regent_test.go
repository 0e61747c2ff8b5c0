//go:build linux

package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	nodename "github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// cluster has three voters. A node that was killed is started again.
type cluster struct {
	*lab
	nodes     []*node
	env       []string
	stamps    stampFile
	addresses rig.Addresses
	store     *kv.Store
	conn      *bus.Conn
	ends      []time.Duration // from each signal of measure() until the process was gone
}

var cookieText = testcookie.Of("bench")

// regent starts three nodes with a failover timeout of 0. All have equal
// priority, so the app stays where it is after a failover.
func (b *lab) regent(k kind) *cluster {
	b.t.Helper()
	return b.cluster(k, oneApp, "bench")
}

const oneApp = "distributed: [{app: bench, timeout: 0s, nodes: [[node1@lab, node2@lab, node3@lab]]}]\n"

// cluster starts three nodes and waits until an app has started. The given
// configuration must not contain addresses.
func (b *lab) cluster(k kind, config string, apps ...string) *cluster {
	b.t.Helper()
	return b.clusterOf(3, k, config, apps...)
}

func nodeNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("node%d@lab", i+1))
	}
	return names
}

// clusterOf is like cluster for any number of nodes. The first three are the voters.
func (b *lab) clusterOf(count int, k kind, config string, apps ...string) *cluster {
	b.t.Helper()
	dir := b.tempDir("regent")
	c := &cluster{lab: b, stamps: stampFile{b.t, filepath.Join(dir, "stamps")}, addresses: rig.NewAddresses(b.t, nodeNames(3)...)}
	c.env = append(os.Environ(), "HOME="+dir, "XDG_STATE_HOME="+dir, "XDG_RUNTIME_DIR="+dir)
	var text strings.Builder
	text.WriteString(config + "servers: [node1@lab, node2@lab, node3@lab]\nhosts: {lab: 127.0.0.1}\n" + c.addresses.YAML())
	var starts []string
	if k != goApp {
		rest := "]"
		if k == scheduledApp {
			rest = `, exit], schedule: "* * * * *"`
		}
		text.WriteString("apps:\n")
		for _, app := range apps {
			fmt.Fprintf(&text, "  %s: {command: [%q, %q, \"-\"%s}\n", app, b.path("stamp"), c.stamps.path, rest)
			starts = append(starts, "--start", app)
		}
	}
	file, cookie := filepath.Join(dir, "cluster.yaml"), filepath.Join(dir, "cookie")
	for path, content := range map[string]string{file: text.String(), cookie: cookieText} {
		if err := os.WriteFile(path, []byte(content), 0o400); err != nil {
			b.t.Fatal(err)
		}
	}
	for _, name := range nodeNames(count) {
		args := []string{b.path("gonode"), name, file, cookie, filepath.Join(dir, name), c.stamps.path}
		if k != goApp {
			args = []string{b.path("regent"), "node", "--sname", name, "--config", file, "--cookie-file", cookie, "--data", filepath.Join(dir, name)}
			args = append(args, starts...)
		}
		c.nodes = append(c.nodes, &node{name: name, args: args, dir: filepath.Join(dir, name)})
	}
	b.t.Cleanup(c.end)
	b.t.Cleanup(c.explain)
	for _, n := range c.nodes {
		c.boot(n)
	}
	if k == scheduledApp {
		wait.For(b.t, "a job has an owner", func() bool {
			log, _ := os.ReadFile(c.logOf(c.nodes[0]))
			return strings.Contains(string(log), "msg=app_started")
		})
	} else {
		c.stamps.after(0)
	}
	c.connect()
	return c
}

func (c *cluster) boot(n *node) {
	c.t.Helper()
	n.cmd = exec.Command(n.args[0], n.args[1:]...)
	n.cmd.Env = c.env
	log, err := os.OpenFile(c.logOf(n), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	n.cmd.Stdout, n.cmd.Stderr = log, log
	if err := rig.Spawn(n.cmd); err != nil {
		c.t.Fatal(err)
	}
	_, _ = fmt.Fprintf(log, "%s: %s began, pid %d\n", time.Now().Format(time.RFC3339Nano), n.name, n.cmd.Process.Pid)
}

func (c *cluster) logOf(n *node) string { return n.dir + ".log" }

// explain prints the status and the logs of the nodes if a measurement has failed.
func (c *cluster) explain() {
	if !c.t.Failed() {
		return
	}
	for _, n := range c.nodes {
		var d status.Document
		err := errors.New("not connected")
		if c.conn != nil {
			d, err = c.statusOf(n)
		}
		text, _ := json.Marshal(d)
		log, _ := os.ReadFile(c.logOf(n))
		c.t.Logf("log of %s, with the status %s (%v):\n%s", n.name, text, err, log[max(0, len(log)-20_000):])
	}
}

// login returns a login that tries one of the voters first.
func (c *cluster) login(user cred.User, first int) cred.Access {
	var urls []string
	for i := range 3 {
		urls = append(urls, "tls://"+c.addresses[c.nodes[(first+i)%3].name].Client)
	}
	return rig.Authority(c.t, cookieText).Access(user).At(urls...)
}

func (c *cluster) connect() {
	c.t.Helper()
	var err error
	ctx, cancel := context.WithTimeout(c.t.Context(), wait.Patience)
	defer cancel()
	if c.conn, err = bus.Dial(ctx, c.login(cred.Cluster, 0), bus.Options{Name: "bench"}); err != nil {
		c.t.Fatal(err)
	}
	if c.store, err = kv.Bind(ctx, c.conn.NATS(), kv.Options{Cluster: "default", Node: "bench"}); err != nil {
		c.t.Fatal(err)
	}
}

// writes measures how long one acknowledged write takes.
func (c *cluster) writes(n int) (times []time.Duration) {
	c.t.Helper()
	c.calm(false) // an app's owner gives up leading the store, and a write may fail during that change
	for range n {
		begin := time.Now()
		if _, err := c.store.Probe(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		times = append(times, time.Since(begin))
	}
	return times
}

func (c *cluster) statusOf(n *node) (d status.Document, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.t.Context()), time.Second)
	defer cancel()
	return d, c.service().Call(ctx, nodename.Name(n.name), service.Request{Verb: service.VerbStatus}, &d)
}

func (c *cluster) service() service.Client {
	return service.Client{Conn: c.conn.NATS(), Cluster: "default"}
}

// ownerIs reports whether all nodes know that the app runs on n.
func (c *cluster) ownerIs(n *node) bool {
	return !slices.ContainsFunc(c.nodes, func(o *node) bool {
		d, err := c.statusOf(o)
		return err != nil || len(d.Apps) == 0 || d.Apps[0].State != "running" || string(d.Apps[0].Node) != n.name
	})
}

// calm waits until all nodes have recovered from the last kill and one of them
// runs the app. If led is true, the owner's server must also lead the store.
func (c *cluster) calm(led bool) (owner *node) {
	c.t.Helper()
	wait.For(c.t, "three nodes that have recovered, an owner and a leader", func() bool {
		owner = nil
		var leader string
		for i, n := range c.nodes {
			d, err := c.statusOf(n)
			if err != nil || !recovered(&d) || i > 0 && leader != d.Quorum.Leader {
				return false
			}
			leader = d.Quorum.Leader
			if string(d.Apps[0].Node) == n.name {
				owner = n
			}
		}
		if owner == nil || led == (leader == owner.name) {
			return owner != nil
		}
		if led {
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
			defer cancel()
			_ = c.store.StepDown(ctx, owner.name)
		}
		return false
	})
	return owner
}

// recovered reports whether a node has a session, sees the app run, and has a
// complete copy of the records. Killing the leader any earlier would leave only
// one complete copy.
func recovered(d *status.Document) bool {
	i := slices.IndexFunc(d.Nodes, func(n status.Node) bool { return n.Name == d.Node })
	return i >= 0 && d.Nodes[i].State == "up" && d.Nodes[i].Session != "" &&
		d.Quorum.OK && d.Quorum.Behind == "" && len(d.Apps) == 1 && d.Apps[0].State == "running"
}

// settle is the pause before a kill, in which replicas catch up.
const settle = 700 * time.Millisecond

// command returns a command of regent that finds this cluster.
func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.Command(c.path("regent"), args...)
	cmd.Env = append(slices.Clip(c.env), "REGENT_COOKIE="+cookieText)
	return cmd
}

// takeovers moves the app from node to node. The times count from the start of the command, and the
// gaps from the end of the old process.
func (c *cluster) takeovers(n int) (times, gaps []time.Duration) {
	c.t.Helper()
	for i := range n {
		c.calm(false)
		time.Sleep(settle)
		owner, before := c.calm(false), len(c.stamps.all())
		to := c.nodes[(slices.Index(c.nodes, owner)+1+i%2)%len(c.nodes)]
		_, apps := family(owner.cmd.Process.Pid)
		ended, begin := endOf(c.t, apps[0]), time.Now()
		if out, err := c.command("takeover", "bench", "--to", to.name).CombinedOutput(); err != nil {
			c.t.Fatalf("%v: %s", err, out)
		}
		start := c.stamps.after(before).at
		times, gaps = append(times, start.Sub(begin)), append(gaps, start.Sub(<-ended))
		wait.For(c.t, "everybody knows where the app is", func() bool { return c.ownerIs(to) })
	}
	return times, gaps
}

// measure sends a signal to the owner n times, and measures each failover.
func (c *cluster) measure(n int, led bool, signal syscall.Signal) (times []time.Duration) {
	c.t.Helper()
	for range n {
		c.calm(led)
		if !led {
			time.Sleep(settle)
		}
		owner, before := c.calm(led), len(c.stamps.all())
		begin := time.Now()
		if err := owner.cmd.Process.Signal(signal); err != nil {
			c.t.Fatal(err)
		}
		_ = owner.cmd.Wait()
		c.ends = append(c.ends, time.Since(begin))
		times = append(times, c.stamps.after(before).at.Sub(begin))
		c.boot(owner)
	}
	return times
}

func (c *cluster) end() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
	for _, n := range c.nodes {
		if n.cmd != nil && n.cmd.Process != nil {
			_ = n.cmd.Process.Signal(syscall.SIGTERM)
		}
	}
	for _, n := range c.nodes {
		if n.cmd != nil {
			_ = n.cmd.Wait()
			n.cmd = nil
		}
	}
}
