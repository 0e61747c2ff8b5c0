package embeddedtest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/output"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// Cluster is a number of servers, each in its own process. Members are numbered from 0. Its methods
// fail the test instead of returning errors.
type Cluster struct {
	t       testing.TB
	members []*process
	api     jetstream.JetStream // for WaitReady and StreamLeader, made on first use
}

type process struct {
	config memberConfig
	log    output.Buffer // standard error since the first start

	cmd   *exec.Cmd // nil while the server is not running
	stdin io.WriteCloser
}

// StartCluster starts n servers and waits until JetStream is ready. They run until the test ends.
func StartCluster(t testing.TB, n int, options ...Option) *Cluster {
	t.Helper()
	c := NewCluster(t, n, options...)
	var wg sync.WaitGroup
	for _, p := range c.members {
		wg.Go(func() { c.start(p) })
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	c.WaitReady()
	return c
}

// Option changes the configuration of all members.
type Option func(*memberConfig)

// LongLease sets a lease of one minute, which makes elections as slow as with
// nats-server's default timers.
func LongLease(c *memberConfig) { c.Lease = time.Minute }

// Files limits each member to n open files, connections included.
func Files(n uint64) Option { return func(c *memberConfig) { c.Files = n } }

// NewCluster makes a cluster of n servers, but starts none of them; see Restart.
func NewCluster(t testing.TB, n int, options ...Option) *Cluster {
	t.Helper()
	scope.System(t)
	CheckLeaks(t)
	cluster := &Cluster{t: t}
	voters := Voters(t, n)
	clients := port.Addrs(t, n)
	for i, v := range voters {
		config := memberConfig{
			Name: v.Name, Cookie: Cookie, DataDir: t.TempDir(),
			ClientListen: clients[i], ClusterListen: v.ClusterAddr, Voters: voters,
		}
		for _, option := range options {
			option(&config)
		}
		cluster.members = append(cluster.members, &process{config: config})
	}
	t.Cleanup(cluster.end)
	return cluster
}

// Voters returns n voters with the names n1@test and so on, on free loopback ports.
func Voters(t testing.TB, n int) []embedded.Peer {
	t.Helper()
	var voters []embedded.Peer
	for i, addr := range port.Addrs(t, n) {
		voters = append(voters, embedded.Peer{Name: fmt.Sprintf("n%d@test", i+1), ClusterAddr: addr})
	}
	return voters
}

// Authority returns the keys of the cookie that all members share.
func (c *Cluster) Authority() *cred.Authority { return Authority(c.t) }

// Options returns the options to run member i in the test's process instead; see StartWith.
func (c *Cluster) Options(i int) embedded.Options {
	m := c.members[i].config
	return embedded.Options{
		Name: m.Name, Authority: c.Authority(), DataDir: m.DataDir,
		ClientListen: m.ClientListen, ClusterListen: m.ClusterListen, Voters: m.Voters,
		Lease: m.Lease,
	}
}

// Name returns the server name of member i.
func (c *Cluster) Name(i int) string { return c.members[i].config.Name }

// PID returns the process ID of member i.
func (c *Cluster) PID(i int) int { return c.running(i).cmd.Process.Pid }

// Log returns everything that member i has logged since its first start.
func (c *Cluster) Log(i int) string { return c.members[i].log.String() }

// URL returns the client address of member i. It stays the same after a restart.
func (c *Cluster) URL(i int) string { return "tls://" + c.members[i].config.ClientListen }

// URLs returns the client addresses of all members, joined by commas for nats.Connect.
func (c *Cluster) URLs() string {
	var urls []string
	for i := range c.members {
		urls = append(urls, c.URL(i))
	}
	return strings.Join(urls, ",")
}

// Conn connects to member i as the application user. The connection never moves to another member.
func (c *Cluster) Conn(i int, opts ...nats.Option) *nats.Conn {
	c.t.Helper()
	return Connect(c.t, c.Authority(), c.URL(i), opts...)
}

// Client connects as the application user. The connection moves to another
// member if the current member goes down.
func (c *Cluster) Client(opts ...nats.Option) *nats.Conn {
	c.t.Helper()
	return connect(c.t, c.Authority(), cred.Cluster, c.URLs(), append(pings, opts...)...)
}

// System is like Client, but logs in to the system account.
func (c *Cluster) System(opts ...nats.Option) *nats.Conn {
	c.t.Helper()
	return connect(c.t, c.Authority(), cred.System, c.URLs(), append(pings, opts...)...)
}

var pings = []nats.Option{nats.PingInterval(time.Second), nats.MaxPingsOutstanding(2)}

// Kill sends SIGKILL to member i and waits for its end.
func (c *Cluster) Kill(i int) {
	c.t.Helper()
	p := c.running(i)
	if err := p.cmd.Process.Kill(); err != nil {
		c.t.Fatalf("kill %s: %v", p.config.Name, err)
	}
	_ = p.reap() // Wait reports the kill as an error
}

// Stop stops member i gracefully and waits for its end.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	p := c.running(i)
	if _, err := io.WriteString(p.stdin, sayStop+"\n"); err != nil {
		c.t.Fatalf("stop %s: %v", p.config.Name, err)
	}
	if err := p.reap(); err != nil {
		c.t.Fatalf("stop %s: %v\n%s", p.config.Name, err, p.log.String())
	}
}

// Restart starts member i with its old data and ports. The member must not be running.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	if c.members[i].cmd != nil {
		c.t.Fatalf("%s is already running", c.Name(i))
	}
	c.start(c.members[i])
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func (c *Cluster) running(i int) *process {
	c.t.Helper()
	if c.members[i].cmd == nil {
		c.t.Fatalf("%s does not run", c.Name(i))
	}
	return c.members[i]
}

// start starts p and waits until its ports are open. It may be called from any goroutine.
func (c *Cluster) start(p *process) {
	text, err := json.Marshal(p.config)
	if err != nil {
		c.t.Error(err)
		return
	}
	exe, err := os.Executable()
	if err != nil {
		c.t.Error(err)
		return
	}
	cmd := exec.Command(exe)
	cmd.Env = append(os.Environ(), memberEnv+"="+string(text))
	cmd.Stderr = &p.log
	stdin, errIn := cmd.StdinPipe()
	stdout, errOut := cmd.StdoutPipe()
	if errIn != nil || errOut != nil {
		c.t.Error(errIn, errOut)
		return
	}
	if err := cmd.Start(); err != nil {
		c.t.Error(err)
		return
	}
	p.cmd, p.stdin = cmd, stdin
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != sayReady+"\n" {
		_ = cmd.Process.Kill()
		_ = p.reap()
		c.t.Errorf("start %s: %q, %v\n%s", p.config.Name, line, err, p.log.String())
	}
}

func (p *process) reap() error {
	err := p.cmd.Wait()
	p.cmd = nil
	return err
}

// end kills all members that run. It is faster than a graceful stop.
func (c *Cluster) end() {
	for _, p := range c.members {
		if p.cmd == nil {
			continue
		}
		_ = p.cmd.Process.Kill()
		_ = p.reap()
	}
	for _, p := range c.members {
		if promise.CheckOutput(c.t, p.config.Name, p.log.String()); c.t.Failed() {
			c.t.Logf("log of %s:\n%s", p.config.Name, p.log.String())
		}
	}
}

// requestMax is the timeout of one JetStream request. It is short, because
// requests get no answer until there is a leader.
const requestMax = 500 * time.Millisecond

// WaitReady waits until the running members answer JetStream requests.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	js := c.jetStream()
	wait.For(c.t, "JetStream answers", func() bool {
		_, err := js.AccountInfo(c.t.Context())
		return err == nil
	})
}

// StreamLeader waits until a member leads the stream, and returns that member's
// index.
func (c *Cluster) StreamLeader(stream string) int {
	c.t.Helper()
	js := c.jetStream()
	leader := -1
	wait.For(c.t, stream+" has a leader", func() bool {
		s, err := js.Stream(c.t.Context(), stream)
		if err != nil {
			return false
		}
		leader = c.index(s.CachedInfo().Cluster)
		return leader >= 0
	})
	return leader
}

// MetaLeader waits until a member leads JetStream's meta group, and returns
// that member's index. Without this leader nobody can create a stream.
func (c *Cluster) MetaLeader() int {
	c.t.Helper()
	nc := c.System()
	defer nc.Close()
	leader := -1
	wait.For(c.t, "JetStream has a leader", func() bool {
		msg, err := nc.Request("$SYS.REQ.SERVER.PING.JSZ", nil, requestMax)
		if err != nil {
			return false
		}
		var reply struct {
			Data struct {
				Meta *jetstream.ClusterInfo `json:"meta_cluster"`
			} `json:"data"`
		}
		leader = -1
		if json.Unmarshal(msg.Data, &reply) == nil {
			leader = c.index(reply.Data.Meta)
		}
		return leader >= 0
	})
	return leader
}

// WaitCurrent waits until every replica of the stream is up to date. Before that, an election may
// fail: a majority with an empty replica elects nobody.
func (c *Cluster) WaitCurrent(stream string) {
	c.t.Helper()
	js := c.jetStream()
	wait.For(c.t, "all replicas of "+stream+" are current", func() bool {
		s, err := js.Stream(c.t.Context(), stream)
		if err != nil || s.CachedInfo().Cluster == nil || s.CachedInfo().Cluster.Leader == "" {
			return false
		}
		return !slices.ContainsFunc(s.CachedInfo().Cluster.Replicas, func(p *jetstream.PeerInfo) bool {
			return !p.Current || p.Offline || p.Lag > 0 || p.Active == 0 // Active is 0 if the leader has never heard from the replica
		})
	})
}

func (c *Cluster) index(info *jetstream.ClusterInfo) int {
	if info == nil {
		return -1
	}
	for i := range c.members {
		if c.Name(i) == info.Leader {
			return i
		}
	}
	return -1
}

func (c *Cluster) jetStream() jetstream.JetStream {
	c.t.Helper()
	if c.api == nil {
		js, err := jetstream.New(c.Client(), jetstream.WithDefaultTimeout(requestMax))
		if err != nil {
			c.t.Fatal(err)
		}
		c.api = js
	}
	return c.api
}
