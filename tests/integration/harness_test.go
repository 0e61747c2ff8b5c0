package integration

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/port"
	"github.com/regent/regent/tests/testcookie"
)

// longLease is for tests that are not about leases. On a busy machine the default lease can run
// out. Then the app stops, and starts again with another epoch.
const longLease = "lease: 10s\n"

// The kinds of journal entries.
const (
	started = "start"
	stopped = "stop"
)

// journal records the actions of the test apps on all nodes, in order.
type journal struct {
	mu      sync.Mutex
	entries []entry
	alive   map[instanceOf]int
	most    int // the highest number of instances of one app at the same time
}

type instanceOf struct {
	app  policy.App
	node string
}

type entry struct {
	at   time.Time
	node string
	what string
	s    manager.Start
}

func (j *journal) add(e entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.at = time.Now()
	j.entries = append(j.entries, e)
	if j.alive == nil {
		j.alive = map[instanceOf]int{}
	}
	switch of := (instanceOf{e.s.App, e.node}); e.what {
	case started:
		j.alive[of]++
	case stopped:
		j.alive[of]--
	}
	n := 0
	for of, k := range j.alive {
		if of.app == e.s.App {
			n += k
		}
	}
	j.most = max(j.most, n)
}

// running returns the nodes that run the given apps. Without arguments it
// considers all apps.
func (j *journal) running(apps ...policy.App) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var on []string
	for of, k := range j.alive {
		if len(apps) == 0 || slices.Contains(apps, of.app) {
			on = append(on, slices.Repeat([]string{of.node}, k)...)
		}
	}
	slices.Sort(on)
	return on
}

// of returns the entries of one app.
func (j *journal) of(app policy.App) []entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.entries), func(e entry) bool { return e.s.App != app })
}

func (j *journal) mostAtOnce() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.most
}

func (j *journal) last() entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.entries) == 0 {
		return entry{}
	}
	return j.entries[len(j.entries)-1]
}

// testApp writes what it does into the journal.
type testApp struct {
	j    *journal
	node string
	fail error         // the error that Start returns
	deaf chan struct{} // if set, the app ignores its context and ends when this is closed
	s    manager.Start
}

func (a *testApp) Start(_ context.Context, s manager.Start) error {
	a.s = s
	if a.fail != nil {
		return a.fail
	}
	a.j.add(entry{node: a.node, what: started, s: s})
	return nil
}

func (a *testApp) Run(ctx context.Context) error {
	if a.fail != nil {
		return nil
	}
	if a.deaf != nil {
		<-a.deaf
	} else {
		<-ctx.Done()
	}
	a.j.add(entry{node: a.node, what: stopped, s: a.s})
	return nil
}

// cluster has some nodes inside this process. Each voter has its own server.
type cluster struct {
	t      *testing.T
	dir    string
	j      *journal
	cookie manager.Cookie
	nodes  map[string]*running
	log    *testLog
}

// testLog writes to the log of the test until the test ends. NATS may log a line after its node has
// ended, and package testing panics on that.
type testLog struct {
	mu sync.Mutex
	w  io.Writer // nil: the test has ended
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.w == nil {
		return len(line), nil
	}
	return l.w.Write(line)
}

func (l *testLog) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.w = nil
}

type running struct {
	n    *manager.Node
	stop context.CancelFunc
	exit chan manager.Exit
}

// newCluster makes the three-node example cluster, with a long lease.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	return leasedCluster(t, 10*time.Second)
}

// leasedCluster is newCluster with another lease.
func leasedCluster(t *testing.T, lease time.Duration) *cluster {
	t.Helper()
	return configuredCluster(t, fmt.Sprintf(`lease: %v
sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 20s}
distributed:
  - {app: myapp, timeout: 2s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
`, lease))
}

// configuredCluster makes a cluster from YAML, with free ports for node1, node2 and node3.
func configuredCluster(t *testing.T, yaml string) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir(), j: &journal{}, cookie: cookie(t, testcookie.Of("cluster")), nodes: map[string]*running{}, log: &testLog{w: t.Output()}}
	p := port.Free(t, 6)
	yaml += "hosts: {lxw: 127.0.0.1}\naddresses:\n"
	for i := range 3 {
		yaml += fmt.Sprintf("  node%d@lxw: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n", i+1, p[2*i], p[2*i+1])
	}
	if err := os.WriteFile(filepath.Join(c.dir, "cluster.yaml"), []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, r := range c.nodes {
			r.stop()
		}
		for name := range c.nodes {
			c.halt(name)
		}
		c.log.end()
	})
	return c
}

func cookie(t *testing.T, text string) manager.Cookie {
	t.Helper()
	c, err := cred.NewCookie(text, false)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) config() *manager.Config {
	c.t.Helper()
	cfg, err := manager.LoadConfig(filepath.Join(c.dir, "cluster.yaml"))
	if err != nil {
		c.t.Fatal(err)
	}
	return cfg
}

// boot starts a node, which ends with the test. The optional functions adjust the node's options.
func (c *cluster) boot(name string, change ...func(*manager.Options)) *manager.Node {
	c.t.Helper()
	r := c.begin(name, change...)
	c.nodes[name] = r
	return r.n
}

// begin starts a node. The caller must wait for its end.
func (c *cluster) begin(name string, change ...func(*manager.Options)) *running {
	c.t.Helper()
	o := manager.Options{
		Shared: true,
		Name:   name + "@lxw", Config: c.config(), Cookie: c.cookie, DataDir: filepath.Join(c.dir, name),
		Apps:   map[string]func() manager.Application{"myapp": func() manager.Application { return &testApp{j: c.j, node: name} }},
		Logger: slog.New(slog.NewTextHandler(c.log, &slog.HandlerOptions{Level: slog.LevelInfo})),
	}
	for _, f := range change {
		f(&o)
	}
	n, err := manager.New(o)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	r := &running{n: n, stop: stop, exit: make(chan manager.Exit, 1)}
	go func() { r.exit <- n.Run(ctx) }()
	return r
}

func (c *cluster) halt(name string) manager.Exit {
	r := c.nodes[name]
	if r == nil {
		return manager.Exit{}
	}
	delete(c.nodes, name)
	r.stop()
	return <-r.exit
}

// ends waits until a node ends by itself.
func (c *cluster) ends(r *running) manager.Exit {
	c.t.Helper()
	defer r.stop()
	select {
	case e := <-r.exit:
		return e
	case <-time.After(30 * time.Second):
		r.stop()
		c.t.Fatalf("%s has not ended within 30 s but with %+v when it was told to", r.n.Name(), <-r.exit)
		return manager.Exit{}
	}
}

// dial connects to node2's server with the rights of a node.
func (c *cluster) dial(name string) *bus.Conn {
	c.t.Helper()
	a, err := cred.Derive(c.cookie, "default")
	if err != nil {
		c.t.Fatal(err)
	}
	login := a.Access(cred.Cluster)
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	conn, err := bus.Dial(ctx, login.At(c.nodes["node2"].n.URL()), bus.Options{Name: name})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(conn.Close)
	return conn
}

func (c *cluster) eventually(what string, ok func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if ok() {
			return
		}
	}
	c.t.Fatalf("not within 30 s: %s (running: %v)", what, c.j.running())
}

// ready waits until the status of every node satisfies isReady. It asks each
// node, because their views can differ.
func (c *cluster) ready(apps ...policy.App) {
	c.t.Helper()
	for name := range c.nodes {
		c.until(name+" is ready", name, isReady(len(c.nodes), apps...))
	}
}

// until asks a node for its status until ok returns true.
func (c *cluster) until(what, name string, ok func(manager.ClusterStatus) bool) (doc manager.ClusterStatus) {
	c.t.Helper()
	c.eventually(what, func() bool {
		var err error
		doc, err = c.nodes[name].n.Status(c.t.Context())
		return err == nil && len(doc.Apps) > 0 && ok(doc)
	})
	return doc
}

// isReady returns the condition under which a test may give commands or stop a voter:
//   - The answering node has a quorum and a complete copy of the records.
//   - The given number of nodes are up and have a session.
//   - The apps run, and all their standbys can take over.
func isReady(nodes int, apps ...policy.App) func(manager.ClusterStatus) bool {
	return func(d manager.ClusterStatus) bool {
		up, running := 0, 0
		for _, n := range d.Nodes {
			if n.State == manager.NodeUp && n.Session != "" {
				up++
			}
		}
		for _, a := range d.Apps {
			if slices.Contains(apps, a.Name) && a.State == manager.AppRunning && len(a.UnableStandbys()) == 0 {
				running++
			}
		}
		return d.Quorum.OK && d.Quorum.Behind == "" && up == nodes && running == len(apps)
	}
}

// atRest reports whether all nodes are ready, and the app's node has passed the leadership of the
// store to another node. A single request to JetStream can fail during that change.
func atRest(d manager.ClusterStatus) bool {
	a := d.Apps[0]
	return a.State == manager.AppRunning && len(a.UnableStandbys()) == 0 && d.Quorum.OK && d.Quorum.Leader != string(a.Node)
}

// startOn starts an app on some nodes at the same time and waits until all calls have returned.
func (c *cluster) startOn(app policy.App, names ...string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
	defer cancel()
	var wg sync.WaitGroup
	for _, name := range names {
		n := c.nodes[name].n
		wg.Go(func() {
			<-n.Connected()
			if err := n.StartApp(ctx, app, ""); err != nil {
				c.t.Errorf("start %s on %s: %v", app, name, err)
			}
		})
	}
	wg.Wait()
}
