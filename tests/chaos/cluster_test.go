//go:build linux

package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// cluster is a cluster with one node on each host, and everything that observes it.
type cluster struct {
	t     testing.TB
	dir   string
	net   *network
	rec   *recorder
	obs   *observer
	lag   *lag
	nodes []*member // from index 1, like the hosts
	apps  []string
	lease policy.Lease  // the default for this kind of cluster
	grace time.Duration // how much longer apps may run without a renewal; 0 unless the store can stall
	short time.Duration // see plan

	servers []*server // of an external NATS
	volumes []*volume
	keepers []*keeper

	example string // the configuration file of an example, if any; the recorder does not see its apps

	stopped atomic.Bool // the test has run "regent stop", so clients expect no answer
	closing sync.Once
}

// member is a node of the cluster. It may be started several times.
type member struct {
	host    *host
	name    string
	program string
	config  string
	env     []string
	data    string
	log     string
	boots   int
	away    bool // the test has stopped this node temporarily
	born    trace.Instant
	died    trace.Instant // valid while the node is not running
	limits  limits
	prefix  []string // a command that runs its arguments within the limits

	mu  sync.Mutex // the soak test uses the fields below from several goroutines
	cmd *exec.Cmd
	end chan struct{}
}

// plan describes a cluster. The zero value has three nodes and one app, which may run on each node
// with equal priority.
type plan struct {
	nodes  int
	wired  bool
	yaml   func(app func(keys string) string) string // builds the configuration; app() builds the entry of one app
	apps   []string
	lease  map[int]string          // by node, for nodes with a lease of their own
	short  time.Duration           // a lease below the default, for all nodes
	adjust func(*member)           // called before the node's directories are used
	before func(*cluster, *member) // called once before the node's first boot

	external int     // number of external servers; their hosts follow those of the nodes
	routes   string  // more settings for the routes of these servers
	volumes  [][]int // for each volume, the hosts that have their data and logs on it

	example string // a directory in examples; its regent.yaml replaces yaml, but gets the test's hosts and lease
}

const equals = "distributed: [{app: one, timeout: 0s, nodes: [[node1@h1, node2@h2, node3@h3]]}]\n"

// ranked is a configuration in which the app prefers node1, then node2, then
// node3.
const ranked = "distributed: [{app: one, timeout: 0s, nodes: [node1@h1, node2@h2, node3@h3]}]\n"

func (p *plan) fill() {
	if p.nodes == 0 {
		p.nodes = 3
	}
	if p.apps == nil {
		p.apps = []string{"one"}
	}
	if p.example != "" {
		// With this lease, a stall of the test machine moves no app.
		p.yaml = func(func(string) string) string { return "lease: 13s\n" }
	}
	if p.yaml == nil {
		p.yaml = func(app func(string) string) string { return equals + "apps: {one: " + app("") + "}\n" }
	}
}

// simply makes a configuration with "one" as its only app.
func simply(text string) func(func(string) string) string {
	return func(app func(string) string) string { return text + "apps: {one: " + app("") + "}\n" }
}

func nodeName(i int) string { return fmt.Sprintf("node%d@h%d", i, i) }

// newCluster boots all nodes and waits until the cluster has settled.
func newCluster(t testing.TB, p plan) *cluster {
	t.Helper()
	p.fill()
	dir, err := os.MkdirTemp(built.dir, "")
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: dir, apps: p.apps, nodes: []*member{nil}, lease: lease, short: p.short}
	if p.external > 0 {
		c.lease = policy.NewLease(policy.ExternalTTL, policy.ExternalKVOutage)
	}
	if p.external >= 3 && p.short == 0 && p.lease == nil {
		c.short = policy.EmbeddedTTL // the default there too
	}
	if p.external > 0 || p.volumes != nil {
		c.grace = graceMax
	}
	if p.example != "" {
		c.example, err = filepath.Abs(filepath.Join("../../examples", p.example, "regent.yaml"))
		c.must(err)
	}
	open.mu.Lock()
	open.clusters[c] = true
	open.mu.Unlock()
	t.Cleanup(func() {
		if t.Failed() {
			for _, m := range c.nodes[1:] {
				t.Logf("log of %s:\n%s", m.name, tail(m.log, 40))
			}
		}
		c.close()
		for _, m := range c.nodes[1:] {
			log, _ := os.ReadFile(m.log)
			promise.CheckOutput(t, m.name, string(log))
		}
	})
	c.lag = newLag(dir)
	if c.rec, err = newRecorder(dir); err != nil {
		t.Fatal(err)
	}
	if c.net, err = newNetwork(dir, p.nodes+p.external, p.wired); err != nil {
		t.Fatal(err)
	}
	for _, hosts := range p.volumes {
		c.newVolume(hosts)
	}
	c.startServers(c.net.hosts[p.nodes+1:], p.routes)
	c.write("cookie", cookieText)
	for i := 1; i <= p.nodes; i++ {
		c.settle(i, &p)
	}
	for i := 1; i <= p.nodes; i++ {
		if p.before != nil {
			p.before(c, c.nodes[i])
		}
		c.boot(i)
	}
	c.obs = newObserver(t, c.net.hosts[0], c.urls())
	for _, m := range c.nodes[1:] {
		wait.For(t, "the observer knows the lease of "+m.name, func() bool { return !m.running() || c.obs.knowsLease(m.name) })
	}
	c.calm()
	return c
}

func (c *cluster) write(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// settle makes the directories and the configuration of a node.
func (c *cluster) settle(i int, p *plan) {
	c.t.Helper()
	m := &member{host: c.net.hosts[i], name: nodeName(i), program: program(), log: filepath.Join(c.dir, fmt.Sprintf("node%d.log", i))}
	home := filepath.Join(c.dir, m.host.name)
	m.data = filepath.Join(home, "data")
	for _, d := range []string{home, filepath.Join(home, "run")} {
		if err := os.Mkdir(d, 0o700); err != nil {
			c.t.Fatal(err)
		}
	}
	state := home // the runtime directory stays here: on a real machine it is in memory
	if v := m.host.volume; v != nil {
		c.must(os.Mkdir(filepath.Join(v.root, m.host.name), 0o700))
		state = filepath.Join(v.dir, m.host.name)
		m.data, m.log = filepath.Join(state, "data"), filepath.Join(v.root, filepath.Base(m.log))
	}
	text := p.yaml(func(keys string) string {
		return fmt.Sprintf("{command: [%q, app, %q], stop: {timeout: 1s}%s}", stagehand(), c.rec.socket, keys)
	})
	var hosts []string
	for _, h := range c.net.hosts[1 : p.nodes+1] {
		hosts = append(hosts, h.name+": "+h.ip)
	}
	text += "hosts: {" + strings.Join(hosts, ", ") + "}\n"
	if lease := p.lease[i]; lease != "" {
		text += "lease: " + lease + "\n"
	} else if p.short > 0 {
		text += "lease: " + p.short.String() + "\n"
	}
	m.config = c.write(fmt.Sprintf("node%d.yaml", i), text)
	m.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + state, "XDG_STATE_HOME=" + state, "XDG_RUNTIME_DIR=" + filepath.Join(home, "run")}
	if p.adjust != nil {
		p.adjust(m)
	}
	c.nodes = append(c.nodes, m)
}

// boot starts a node.
func (c *cluster) boot(i int) {
	c.t.Helper()
	if err := c.begin(c.nodes[i]); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) arguments(m *member) []string {
	args := []string{"node", "--sname", m.name, "--config", m.config, "--cookie-file", filepath.Join(c.dir, "cookie"), "--data", m.data}
	if c.example != "" {
		args = slices.Insert(args, 1, "--config", c.example)
	}
	if c.servers != nil {
		args = append(args, "--server", strings.Join(c.urls(), ","))
	}
	for _, app := range c.apps {
		args = append(args, "--start", app)
	}
	return args
}

func (c *cluster) begin(m *member) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	log, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd, end := m.command(m.program, c.arguments(m)...), make(chan struct{})
	cmd.Env, cmd.Dir = m.env, c.dir
	cmd.Stdout, cmd.Stderr = log, log
	m.born = trace.Now()
	if err := m.host.start(cmd); err != nil {
		return fmt.Errorf("boot %s: %w", m.name, err)
	}
	m.boots++
	m.away = false
	m.cmd, m.end = cmd, end
	go func() {
		_ = cmd.Wait() // the node's log shows why it exited
		m.died = trace.Now()
		close(end)
	}()
	return nil
}

// pid returns the process ID of the node, or 0 before its first start.
func (m *member) pid() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd == nil {
		return 0
	}
	return m.cmd.Process.Pid
}

func (m *member) running() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cmd == nil {
		return false
	}
	select {
	case <-m.end:
		return false
	default:
		return true
	}
}

// wait waits for the end of the node's process.
func (m *member) wait(limit time.Duration) error {
	select {
	case <-m.end:
		return nil
	case <-time.After(limit):
		return fmt.Errorf("%s has not ended within %v", m.name, limit)
	}
}

// warden returns the process ID of the node's warden, or 0 if there is none.
func (m *member) warden() int {
	node := m.pid()
	if node == 0 {
		return 0
	}
	for _, pid := range m.host.pids() {
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err == nil && bytes.HasPrefix(line, []byte("regent-warden\x00")) && parent(pid) == node {
			return pid
		}
	}
	return 0
}

func parent(pid int) int {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	_, after, _ := strings.Cut(string(stat), ") ")
	f := strings.Fields(after)
	if len(f) < 2 {
		return 0
	}
	ppid, _ := strconv.Atoi(f[1])
	return ppid
}

func (c *cluster) urls() (urls []string) {
	for _, s := range c.servers {
		urls = append(urls, "nats://"+s.host.ip+":4222")
	}
	if urls != nil {
		return urls
	}
	for _, m := range c.nodes[1:min(len(c.nodes), 4)] {
		urls = append(urls, "tls://"+m.host.ip+":4222")
	}
	return urls
}

// urlsFrom returns the URLs of the servers, with the host's own server first.
func (c *cluster) urlsFrom(i int) []string {
	urls := c.urls()
	if i <= len(urls) {
		urls[0], urls[i-1] = urls[i-1], urls[0]
	}
	return urls
}

// status asks one node after the other until one answers.
func (c *cluster) status() (status.Document, error) {
	err := errors.New("no node runs")
	for _, m := range c.nodes[1:] {
		if !m.running() {
			continue
		}
		var d status.Document
		if d, err = c.obs.status(context.Background(), m.name); err == nil {
			return d, nil
		}
	}
	return status.Document{}, err
}

// complete reports whether every running node has a complete copy of the records. If the copy of
// one voter lags behind, a fault of another would leave no majority.
func (c *cluster) complete() bool {
	for _, m := range c.nodes[1:] {
		if !m.running() {
			continue
		}
		if d, err := c.obs.status(context.Background(), m.name); err != nil || d.Quorum.Behind != "" {
			return false
		}
	}
	return true
}

// calm waits until all running nodes are up with complete copies of the records, and each app runs
// once.
func (c *cluster) calm() {
	c.t.Helper()
	var seen status.Document
	var err error
	defer func() {
		if c.t.Failed() {
			c.t.Logf("status: %v %+v", err, seen)
		}
	}()
	wait.For(c.t, "all nodes are up and each app runs once", func() bool {
		seen, err = c.status()
		if err != nil || !seen.Quorum.OK || seen.Quorum.Leader == "" && c.servers == nil {
			return false
		}
		up := 0
		for _, n := range seen.Nodes {
			if n.State == "up" && n.Session != "" {
				up++
			}
		}
		for _, m := range c.nodes[1:] {
			if m.running() {
				up--
			}
		}
		for _, app := range c.apps {
			if _, isJob := jobSeconds[app]; !isJob && c.example == "" && len(c.rec.alive(app)) != 1 {
				return false
			}
		}
		for _, a := range seen.Apps {
			if a.State != "running" {
				return false
			}
		}
		return up >= 0 && c.complete()
	})
}

// owner returns the node on which an app runs. The app must run exactly once.
func (c *cluster) owner(app string) (int, *trace.Instance) {
	c.t.Helper()
	alive := c.rec.alive(app)
	if len(alive) != 1 {
		c.t.Fatalf("%s runs %d times: %v", app, len(alive), alive)
	}
	return c.index(alive[0].Node), alive[0]
}

func (c *cluster) index(name string) int {
	return slices.IndexFunc(c.nodes[1:], func(m *member) bool { return m.name == name }) + 1
}

// led moves the leadership of the store: to the given node if want is true, and away from that node
// otherwise.
func (c *cluster) led(by int, want bool) {
	c.t.Helper()
	name, other := nodeName(by), nodeName(by%3+1)
	wait.For(c.t, "who leads the store", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		quorum, err := c.obs.store.Quorum(ctx)
		leader := quorum.Leader
		switch {
		case err != nil || leader == "":
			return false
		case want && leader != name:
			_ = c.obs.store.StepDown(ctx, name)
		case !want && leader == name:
			_ = c.obs.store.StepDown(ctx, other)
		default:
			return true
		}
		return false
	})
}

// meta returns the node whose server leads JetStream itself.
func (c *cluster) meta() (i int) {
	c.t.Helper()
	nc := connect(c.t, c.obs.thread, cred.System, c.urls(), "meta")
	defer nc.Close()
	wait.For(c.t, "who leads JetStream", func() bool {
		m, err := nc.Request("$SYS.REQ.SERVER.PING.JSZ", []byte(`{"leader_only": true}`), time.Second)
		if err != nil {
			return false
		}
		var reply struct {
			Server struct {
				Name string `json:"name"`
			} `json:"server"`
		}
		if json.Unmarshal(m.Data, &reply) == nil {
			i = c.index(reply.Server.Name)
		}
		return i > 0
	})
	return i
}

// send sends a signal to processes. They may be gone already.
func send(sig syscall.Signal, pids ...int) {
	for _, pid := range pids {
		if pid > 0 {
			_ = syscall.Kill(pid, sig)
		}
	}
}

// close stops all nodes and hosts, whatever state they are in.
func (c *cluster) close() {
	c.closing.Do(func() {
		if c.lag != nil {
			c.lag.close()
		}
		if c.obs != nil {
			c.obs.close()
		}
		c.saveLogs()
		for _, k := range c.keepers {
			_ = k.stdin.Close() // thaws the volumes, so that the hosts can end
		}
		if c.net != nil {
			c.net.close()
		}
		for _, k := range c.keepers {
			if err := k.cmd.Wait(); err != nil {
				fmt.Fprintln(os.Stderr, k.cmd.Args, err, k.cmd.Stderr)
			}
		}
		if c.rec != nil {
			c.rec.close()
		}
		open.mu.Lock()
		delete(open.clusters, c)
		open.mu.Unlock()
	})
}
