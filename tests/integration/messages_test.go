package integration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// addends is how many messages an adder gets.
const addends = 20_000

// adder is a process that other nodes can spawn. It adds the numbers that it
// gets, and answers calls with the sum.
func adder(ctx context.Context, self *proc.Self) error {
	sum := 0
	for {
		m, err := self.Receive(ctx)
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case proc.Msg:
			n, err := proc.As[int](m.Payload)
			if err != nil {
				return err
			}
			sum += n
		case *proc.Request:
			m.Reply(sum)
		}
	}
}

// member is a process that joins a process group.
func member(ctx context.Context, self *proc.Self) error {
	if err := self.Join("team"); err != nil {
		return err
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

func withFunctions(o *manager.Options) {
	o.Functions = map[string]proc.Func{"member": proc.Server(member)}
}

// inProcess runs f as a process of a node and waits for its end.
func inProcess(t *testing.T, s *proc.System, f func(ctx context.Context, self *proc.Self) error) {
	t.Helper()
	done := make(chan error, 1)
	if _, err := s.Go(func(ctx context.Context, self *proc.Self) error {
		err := f(ctx, self)
		done <- err
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// awaitMessage returns the first message of type M for which want() returns
// true.
func awaitMessage[M proc.Message](ctx context.Context, self *proc.Self, want func(M) bool) (M, error) {
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	m, err := self.ReceiveIf(ctx, func(m proc.Message) bool { typed, ok := m.(M); return ok && want(typed) })
	if err != nil {
		var none M
		return none, fmt.Errorf("%T: %w", none, err)
	}
	return m.(M), nil
}

// addTo sends numbers to a new process on a node and checks the sum. On a busy
// machine the servers may be disconnected for a moment. Then there must be an
// error, but never a wrong sum.
func addTo(ctx context.Context, t *testing.T, self *proc.Self, n node.Name) (pid proc.PID, ref proc.Ref, ok bool) {
	t.Helper()
	pid, err := self.Spawn(ctx, n, "adder", nil, proc.Monitored(&ref))
	for i := 0; err == nil && i < addends; i++ {
		err = self.Send(ctx, pid, i%2)
	}
	sum := 0
	if err == nil {
		sum, err = proc.Call[int](ctx, self, pid, nil)
	}
	now, cancel := context.WithCancel(ctx)
	cancel()
	_, none := self.ReceiveIf(now, func(m proc.Message) bool { d, ok := m.(proc.Down); return ok && d.Ref == ref })
	switch told := none == nil; {
	case err == nil && !told && sum != addends/2:
		t.Errorf("%d of %d have arrived, and nobody said so", sum, addends/2)
	case err != nil && !errors.Is(err, proc.ErrNoConnection) && !errors.Is(err, proc.ErrNoProc):
		t.Error(err)
	}
	return pid, ref, err == nil && none != nil
}

// Processes on three voters send each other messages, and are notified when a
// node stops.
func TestProcessesExchangeMessagesAcrossNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	var s []*proc.System
	for i := range 3 {
		c.Boot(fmt.Sprintf("node%d", i+1), withFunctions)
	}
	for i := range 3 {
		n := c.Nodes[fmt.Sprintf("node%d", i+1)].Node
		<-n.Connected()
		s = append(s, n.Processes())
		// A full mailbox drops messages, and on a busy machine the adder may not read for a while.
		if err := s[i].Handle("adder", proc.Server(adder), proc.Mailbox{Messages: addends + 1}); err != nil {
			t.Fatal(err)
		}
	}
	all := []node.Name{"node1@lxw", "node2@lxw", "node3@lxw"}
	c.Ready()
	c.eventually("all see all", func() bool {
		for _, s := range s {
			if len(s.Nodes(proc.Visible)) != 2 {
				return false
			}
		}
		return true
	})
	ctx := t.Context()
	for _, from := range s {
		for _, n := range all {
			if got, err := proc.Apply[node.Name](ctx, from, n, proc.FunctionNode, nil); err != nil || got != n {
				t.Errorf("node of %s: %v, %v", n, got, err)
			}
		}
	}
	inProcess(t, s[0], func(ctx context.Context, self *proc.Self) error {
		var ref proc.Ref
		var pid proc.PID
		c.eventually("a connection that lasts for a while", func() (ok bool) {
			pid, ref, ok = addTo(ctx, t, self, all[2])
			return ok
		})
		err := self.Send(ctx, pid, proc.Raw(make([]byte, 1<<20)))
		if !errors.Is(err, proc.ErrTooLarge) {
			t.Errorf("too large: %v", err)
		}
		epoch, err := registerName(ctx, self)
		if err != nil || epoch != 1 {
			t.Errorf("epoch %d, %v", epoch, err)
		}
		c.eventually("node2, once it has opened the bucket, knows who has the name", func() bool {
			got, err := s[1].WhereisGlobal(ctx, "boss")
			return err == nil && got == self.PID()
		})
		for i, s := range s {
			if _, err := s.Spawn(ctx, all[i], "member", nil); err != nil {
				return err
			}
		}
		c.eventually("three members everywhere", func() bool {
			return !slices.ContainsFunc(s, func(s *proc.System) bool { return len(s.Members("team")) != 3 })
		})
		self.MonitorNodes(proc.Visible, true)
		c.Halt("node3")
		down, err := awaitMessage(ctx, self, func(d proc.Down) bool { return d.Ref == ref })
		if err != nil || down.Reason != proc.Shutdown && down.Reason != proc.NoConnection {
			t.Errorf("%+v %v", down, err)
		}
		if _, err := awaitMessage(ctx, self, func(m proc.NodeDown) bool { return m.Node == all[2] && m.RunID == pid.RunID }); err != nil {
			t.Error(err)
		}
		c.eventually("its member is gone", func() bool { return len(s[0].Members("team")) == 2 })
		if _, err := proc.Call[int](ctx, self, pid, nil); !errors.Is(err, proc.ErrNoConnection) {
			t.Errorf("call to a node that has ended: %v", err)
		}
		c.Boot("node3", withFunctions)
		if _, err := awaitMessage(ctx, self, func(m proc.NodeUp) bool { return m.Node == all[2] && m.RunID != pid.RunID }); err != nil {
			t.Error(err)
		}
		return nil
	})
	// The process that held the name has ended, so another process may register
	// the name.
	inProcess(t, s[1], func(ctx context.Context, self *proc.Self) error {
		epoch, err := registerName(ctx, self)
		if err != nil || epoch != 2 {
			t.Errorf("epoch %d, %v", epoch, err)
		}
		return nil
	})
}

// registerName registers a name. It retries until the bucket exists and the
// previous holder has released the name.
func registerName(ctx context.Context, self *proc.Self) (epoch uint64, err error) {
	wait.Within(wait.Patience, func() bool {
		epoch, err = self.RegisterGlobal(ctx, "boss")
		return err == nil
	})
	return epoch, err
}

// Messages between processes need no quorum, because they do not use JetStream.
func TestProcessesWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := c.Boot("node1", withFunctions)
	<-n.Connected()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if got, err := proc.Apply[node.Name](ctx, n.Processes(), "node1@lxw", proc.FunctionNode, nil); err != nil || got != "node1@lxw" {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := proc.Apply[node.Name](ctx, n.Processes(), "node2@lxw", proc.FunctionNode, nil); !errors.Is(err, proc.ErrNoConnection) {
		t.Errorf("%v", err)
	}
	if ctx.Err() != nil {
		t.Error("the call has waited for a node that is down until its timeout")
	}
}

// TestPeerCookieLetsTwoClustersExchangeMessages: nodes with different cookies can't talk. If one node is given the
// other's cookie, they can talk in both directions. Nothing else is shared.
func TestPeerCookieLetsTwoClustersExchangeMessages(t *testing.T) {
	t.Parallel()
	boot := func(name, of string) (*cluster, *manager.Node) {
		c := configuredCluster(t, fmt.Sprintf("distributed: [{app: myapp, timeout: 2s, nodes: [%s@lxw]}]\n", name))
		c.Cookie = rig.Cookie(t, testcookie.Of(of))
		n := c.Boot(name, withFunctions)
		<-n.Connected()
		return c, n
	}
	c, a := boot("node1", "the first cluster")
	other, b := boot("node2", "the cookie of the second cluster, long too")
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if _, err := proc.Apply[node.Name](ctx, a.Processes(), "node2@lxw", proc.FunctionNode, nil); !errors.Is(err, proc.ErrNoConnection) {
		t.Errorf("with another cookie: %v", err)
	}
	wrong := manager.Foreign{Node: "node2@lxw", Cookie: c.Cookie, Server: b.Unstable().URL()}
	if err := a.SetCookie(ctx, wrong); err == nil {
		t.Error("connected with the wrong cookie")
	}
	right := wrong
	right.Cookie = other.Cookie
	if err := a.SetCookie(ctx, right); err != nil {
		t.Fatal(err)
	}
	for range 2 { // a second call replaces the first
		for from, to := range map[*manager.Node]node.Name{a: "node2@lxw", b: "node1@lxw"} {
			if got, err := proc.Apply[node.Name](ctx, from.Processes(), to, proc.FunctionNode, nil); err != nil || got != to {
				t.Errorf("node of %s: %v, %v", to, got, err)
			}
		}
		a.Processes().Disconnect("node2@lxw")
		c.eventually("node2 has noticed the disconnect", func() bool { return len(b.Processes().Nodes(proc.Connected)) == 0 })
		if err := a.SetCookie(ctx, right); err != nil {
			t.Error(err)
		}
	}
	for _, n := range []*manager.Node{a, b} {
		doc, err := n.Status(ctx)
		if err != nil || len(doc.Nodes) != 1 {
			t.Errorf("%s knows %v, %v", n.Name(), doc.Nodes, err)
		}
	}
	// A node can't connect to a cluster that already has a node with its name.
	c3, x := boot("node3", "the first cluster")
	x2, y := configuredCluster(t, "distributed: [{app: myapp, timeout: 2s, nodes: [node3@lxw]}]\n"), right
	x2.Cookie = other.Cookie
	namesake := x2.Boot("node3", withFunctions)
	<-namesake.Connected()
	y.Node, y.Cookie, y.Server = "node9@lxw", other.Cookie, namesake.Unstable().URL()
	if err := x.SetCookie(ctx, y); !errors.Is(err, manager.ErrForeignName) {
		t.Errorf("%s: %v", c3.Nodes["node3"].Name(), err)
	}
	for _, bad := range []manager.Foreign{{}, {Node: "x"}, {Node: "node2@lxw"}, {Node: "node1@lxw", Cookie: other.Cookie, Server: b.Unstable().URL()}, {Node: "node2@lxw", Cookie: other.Cookie, Server: b.Unstable().URL(), Cluster: "a b"}} {
		if err := a.SetCookie(ctx, bad); !errors.Is(err, manager.ErrForeign) {
			t.Errorf("%+v: %v", bad.Node, err)
		}
	}
}

// A node's configuration contains the cookie of a peer. The node can talk to
// that peer as soon as the peer is up.
func TestNodeUsesConfiguredCookieOfPeer(t *testing.T) {
	t.Parallel()
	there := configuredCluster(t, "distributed: [{app: myapp, timeout: 2s, nodes: [node2@lxw]}]\n")
	other := testcookie.Of("the other cluster")
	there.Cookie = rig.Cookie(t, other)
	file := filepath.Join(there.Dir, "there.cookie")
	if err := os.WriteFile(file, []byte(other+"\n"), 0o400); err != nil {
		t.Fatal(err)
	}
	here := configuredCluster(t, fmt.Sprintf(`distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw]}]
cookies: {node2@lxw: {file: %q, server: "tls://%s"}}
`, file, there.Config().Addresses["node2@lxw"].Client))
	a := here.Boot("node1", withFunctions)
	<-a.Connected()
	b := there.Boot("node2", withFunctions)
	<-b.Connected()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	here.eventually("the nodes talk", func() bool {
		got, err := proc.Apply[node.Name](ctx, a.Processes(), "node2@lxw", proc.FunctionNode, nil)
		return err == nil && got == "node2@lxw"
	})
	if got, err := proc.Apply[node.Name](ctx, b.Processes(), "node1@lxw", proc.FunctionNode, nil); err != nil || got != "node1@lxw" {
		t.Errorf("and back: %v, %v", got, err)
	}
}

// TestNodeSurvivesMessageFlood sends a node garbage, and more messages than a
// mailbox holds, as fast as possible. The node must keep its session and its
// app at the usual lease, and answer afterwards. The nodes need enough CPU time
// for that, so this test does not run in parallel.
func TestNodeSurvivesMessageFlood(t *testing.T) {
	rig.Slow(t)
	c := configuredCluster(t, `lease: 3s
sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 90s}
distributed:
  - {app: myapp, timeout: 20s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
`)
	for i := range 3 {
		c.Boot(fmt.Sprintf("node%d", i+1), withFunctions)
	}
	c.StartOn("myapp", "node1", "node2", "node3")
	c.Ready("myapp")
	before := c.Until("node2 sees all sessions", "node2", rig.IsReady(3))
	session := sessionOf(before, "node1@lxw")
	conn := newMallory(t, c).nc
	from := c.Nodes["node2"].Processes()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if err := from.Connect(ctx, "node1@lxw"); err != nil {
		t.Fatal(err)
	}
	flooded, stop := context.WithTimeout(ctx, 4*time.Second)
	defer stop()
	var wg sync.WaitGroup
	var stoodStill time.Duration // the longest time without CPU for this process
	wg.Go(func() {
		for flooded.Err() == nil {
			begun := time.Now()
			time.Sleep(5 * time.Millisecond)
			stoodStill = max(stoodStill, time.Since(begun))
		}
	})
	wg.Go(func() {
		garbage := make([]byte, 2000)
		garbage[0], garbage[1] = 1, 7
		for i := 0; flooded.Err() == nil; i++ {
			if err := conn.Publish("regent.default.node.node1=40lxw.msg", garbage); err != nil {
				return // the server has closed this connection
			}
			if i%100 == 0 {
				_ = conn.FlushTimeout(time.Second)
			}
		}
	})
	if err := c.Nodes["node1"].Processes().Handle("slow", proc.Server(slow), proc.Mailbox{Messages: 10}); err != nil {
		t.Fatal(err)
	}
	pid, err := from.Spawn(ctx, "node1@lxw", "slow", nil)
	if err != nil {
		t.Fatal(err)
	}
	wg.Go(func() {
		for flooded.Err() == nil {
			_ = from.Send(flooded, pid, proc.Raw(make([]byte, 1000))) // may fail, because the flood can close the connection
		}
	})
	wg.Wait()
	var now manager.ClusterStatus
	c.eventually("node1 answers as before", func() bool {
		got, err := proc.Apply[node.Name](ctx, from, "node1@lxw", proc.FunctionNode, nil)
		if err != nil || got != "node1@lxw" {
			return false
		}
		now, err = c.Nodes["node2"].Status(ctx)
		return err == nil && sessionOf(now, "node1@lxw") != ""
	})
	if got := sessionOf(now, "node1@lxw"); got != session {
		t.Errorf("node1 had session %q, and has %q. This process stood still for at most %v", session, got, stoodStill)
	}
	if on, events := c.j.running(), len(c.j.of("myapp")); !slices.Equal(on, []string{"node1"}) || events != 1 {
		t.Errorf("the app runs on %v, after %d events", on, events)
	}
	if stats := c.Nodes["node1"].Processes().Stats(); stats.Unreadable+stats.Stale == 0 || stats.Dropped == 0 {
		t.Errorf("nothing was counted: %+v", stats)
	}
}

// slow is a process that never reads its mailbox.
func slow(ctx context.Context, _ *proc.Self) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func sessionOf(doc manager.ClusterStatus, n node.Name) string {
	for _, of := range doc.Nodes {
		if of.Name == n && of.State == manager.NodeUp {
			return string(of.Session)
		}
	}
	return ""
}
