package integration

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// mixed is a cluster of three voters and node4. node4 has no server of its own, and is the best
// node of an app.
type mixed struct {
	*cluster
	deaf    chan struct{} // closed to end the app that ignores stop requests
	aborted chan string   // receives the reason when a node would abort the program
}

const mixedYAML = `servers: [node1@lxw, node2@lxw, node3@lxw]
distributed:
  - {app: byclient, timeout: 500ms, nodes: [node4@lxw, [node1@lxw, node2@lxw]]}
  - {app: myapp, timeout: 2s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
  - {app: moved, timeout: 2s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
  - {app: bad, timeout: 2s, nodes: [node3@lxw]}
  - {app: deaf, timeout: 2s, nodes: [node3@lxw]}
apps:
  here: {}
  deaf: {stop: {timeout: 300ms}}
`

func newMixed(t *testing.T) *mixed {
	m := &mixed{configuredCluster(t, mixedYAML), make(chan struct{}), make(chan string, 1)}
	for _, name := range []string{"node1", "node2", "node3", "node4"} {
		m.Boot(name, m.apps(name))
	}
	m.Ready()
	return m
}

// apps registers all apps on a node.
func (m *mixed) apps(name string) func(*manager.Options) {
	make := func(a testApp) func() manager.Application {
		a.j, a.node = m.j, name
		return func() manager.Application { own := a; return &own }
	}
	return func(o *manager.Options) {
		for _, app := range []string{"byclient", "myapp", "moved", "here"} {
			o.Apps[app] = make(testApp{})
		}
		o.Apps["bad"] = make(testApp{fail: errors.New("no licence")})
		o.Apps["deaf"] = make(testApp{deaf: m.deaf})
		o.Abort = func(_ manager.App, reason error) { m.aborted <- reason.Error(); <-m.deaf }
	}
}

func TestClusterWithANonVoter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newMixed(t)
	for _, test := range []struct {
		name string
		f    func(*testing.T)
	}{
		{"client owns", m.clientOwns},
		{"local app", m.localApp},
		{"takeover", m.takeover},
		{"permit", m.permit},
		{"start fails", m.startFails},
		{"deaf app", m.deafApp},
		{"other specification", m.otherSpecification},
		{"other cookie", m.otherCookie},
		{"client leaves", m.clientLeaves},
		{"name taken", m.nameTaken},
	} {
		if !t.Run(test.name, test.f) {
			return // the later subtests depend on this one
		}
	}
}

// clientOwns checks that an app runs on its best node, even though that node is
// not a voter.
func (m *mixed) clientOwns(t *testing.T) {
	m.StartOn("byclient", "node4", "node1", "node2")
	m.login()
	if on := m.j.running("byclient"); !slices.Equal(on, []string{"node4"}) {
		t.Errorf("runs on %v", on)
	}
}

// localApp checks that an app without a node list runs on every node where it
// is started.
func (m *mixed) localApp(t *testing.T) {
	m.StartOn("here", "node2", "node4")
	if on := m.j.running("here"); !slices.Equal(on, []string{"node2", "node4"}) {
		t.Errorf("runs on %v", on)
	}
	if err := m.Nodes["node4"].StopApp(t.Context(), "here"); err != nil {
		t.Error(err)
	}
	if on := m.j.running("here"); !slices.Equal(on, []string{"node2"}) {
		t.Errorf("after the stop it runs on %v", on)
	}
	if err := m.Nodes["node2"].Takeover(t.Context(), "here", ""); !errors.Is(err, manager.ErrNotRunningDistributed) {
		t.Errorf("takeover of a local app: %v", err)
	}
}

// login checks that an app on a non-voter can also log in to NATS.
func (m *mixed) login() {
	m.T.Helper()
	l := m.j.of("byclient")[0].s.NATS
	nc, err := nats.Connect(l.URL, nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()), nats.CustomInboxPrefix(l.Inbox))
	if err != nil {
		m.T.Fatal(err)
	}
	nc.Close()
}

// takeover checks that the old instance stops before the new one starts.
func (m *mixed) takeover(t *testing.T) {
	m.StartOn("moved", "node1", "node2", "node3")
	m.Ready("moved")
	if err := m.Nodes["node2"].Takeover(t.Context(), "moved", ""); err != nil {
		t.Fatal(err)
	}
	type step struct{ node, what string }
	var steps []step
	for _, e := range m.j.of("moved") {
		steps = append(steps, step{e.node, e.what})
	}
	if want := []step{{"node1", started}, {"node1", stopped}, {"node2", started}}; !slices.Equal(steps, want) {
		t.Fatalf("happened %v, want %v", steps, want)
	}
	first, second := m.j.of("moved")[0].s, m.j.of("moved")[2].s
	if second.StartType != policy.StartTakeover || second.From != "node1@lxw" || second.Epoch <= first.Epoch {
		t.Errorf("the new instance was told %+v after %+v", second, first)
	}
	if err := m.Nodes["node2"].Takeover(t.Context(), "moved", ""); !errors.Is(err, manager.ErrAlreadyRunningLocally) {
		t.Errorf("takeover by the owner: %v", err)
	}
}

// permit checks that withdrawing the owner's permission moves the app before
// the call returns. Restoring the best node's permission moves the app back.
func (m *mixed) permit(t *testing.T) {
	m.StartOn("myapp", "node1", "node2", "node3")
	m.Ready("myapp")
	n := m.Nodes["node1"].Node
	if err := n.Permit(t.Context(), "myapp", false); err != nil {
		t.Fatal(err)
	}
	if on := m.j.running("myapp"); len(on) != 1 || on[0] == "node1" {
		t.Errorf("not permitted on node1, it runs on %v", on)
	}
	if err := n.Permit(t.Context(), "myapp", true); err != nil {
		t.Fatal(err)
	}
	if on := m.j.running("myapp"); !slices.Equal(on, []string{"node1"}) {
		t.Errorf("permitted again, it runs on %v", on)
	}
}

func (m *mixed) startFails(t *testing.T) {
	n := m.Nodes["node3"].Node
	err := n.StartApp(t.Context(), "bad", "")
	if !errors.Is(err, manager.ErrStartFailed) || !strings.Contains(err.Error(), "no licence") {
		t.Errorf("start: %v", err)
	}
	if err := n.StartApp(t.Context(), "unheard", ""); !errors.Is(err, manager.ErrNotLoaded) {
		t.Errorf("start of an unknown app: %v", err)
	}
	if err := m.Nodes["node4"].StopApp(t.Context(), "myapp"); !errors.Is(err, manager.ErrNotStarted) {
		t.Errorf("stop of an app that is not started: %v", err)
	}
}

// deafApp runs a Go app that ignores the cancellation of its context. The node
// must abort the program soon after the stop timeout.
func (m *mixed) deafApp(t *testing.T) {
	m.StartOn("deaf", "node3")
	begin := time.Now()
	done := make(chan error, 1)
	go func() { done <- m.Nodes["node3"].StopApp(t.Context(), "deaf") }()
	select {
	case reason := <-m.aborted:
		if d := time.Since(begin); !strings.Contains(reason, `"deaf"`) || d < 300*time.Millisecond {
			t.Errorf("after %v: %s", d, reason)
		}
	case <-time.After(wait.Patience):
		t.Error("the program was not ended")
	}
	select {
	case err := <-done:
		t.Errorf("stop returned %v with the app alive", err)
	default:
	}
	close(m.deaf)
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// steady runs f and checks that the running apps are not disturbed. f starts a node that the
// cluster refuses.
func (m *mixed) steady(t *testing.T, f func()) {
	t.Helper()
	before := len(m.j.of("myapp"))
	f()
	if after := m.j.of("myapp"); len(after) != before || !slices.Equal(m.j.running("myapp"), []string{"node1"}) {
		t.Errorf("the running nodes were disturbed: %v", after[before:])
	}
}

func (m *mixed) otherSpecification(t *testing.T) {
	other := filepath.Join(m.Dir, "other.yaml")
	raw, err := os.ReadFile(filepath.Join(m.Dir, "cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(string(raw), "app: myapp, timeout: 2s", "app: myapp, timeout: 9s", 1) + "\nrules: erlang\n"
	if err := os.WriteFile(other, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := manager.LoadConfig(other)
	if err != nil {
		t.Fatal(err)
	}
	m.steady(t, func() {
		e := m.Ends(m.Begin("node5", func(o *manager.Options) { o.Config = cfg }))
		if e.Code != manager.ExitDigest || !strings.Contains(e.Reason, "myapp: timeout differs: 2s and 9s") || e.Hint == "" {
			t.Errorf("exit %+v", e)
		}
	})
}

func (m *mixed) otherCookie(t *testing.T) {
	m.steady(t, func() {
		e := m.Ends(m.Begin("node5", func(o *manager.Options) { o.Cookie = rig.Cookie(t, testcookie.Of("another")) }))
		if e.Code != manager.ExitRefused || e.Hint == "" {
			t.Errorf("exit %+v", e)
		}
	})
}

// nameTaken checks that a second node with the same name exits and says why.
func (m *mixed) nameTaken(t *testing.T) {
	m.Boot("node4", m.apps("node4"))
	m.eventually("node4 is back", func() bool { return m.Nodes["node4"].Unstable().View().Session != "" })
	elsewhere := func(o *manager.Options) { o.DataDir = filepath.Join(m.Dir, "elsewhere", o.Name) }
	for what, begin := range map[string]func() *rig.Node{
		"voter, same directory":  func() *rig.Node { return m.Begin("node2") },
		"voter, same port":       func() *rig.Node { return m.Begin("node2", elsewhere) },
		"client, same directory": func() *rig.Node { return m.Begin("node4") },
		"client, same name":      func() *rig.Node { return m.Begin("node4", elsewhere) },
	} {
		m.steady(t, func() {
			if e := m.Ends(begin()); e.Code != manager.ExitDuplicate || e.Reason == "" || e.Hint == "" {
				t.Errorf("%s: exit %+v", what, e)
			}
		})
	}
}

// clientLeaves stops node4. Its app must move to a voter after the failover
// timeout.
func (m *mixed) clientLeaves(t *testing.T) {
	begin := time.Now()
	if e := m.Halt("node4"); e.Code != manager.ExitOK {
		t.Errorf("exit %+v", e)
	}
	m.eventually("failover", func() bool { return len(m.j.running("byclient")) == 1 })
	all := m.j.of("byclient")
	last := all[len(all)-1]
	if last.s.StartType != policy.StartFailover || last.s.From != "node4@lxw" || last.at.Sub(begin) < 500*time.Millisecond {
		t.Errorf("started after %v with %+v", last.at.Sub(begin), last.s)
	}
	m.Until("node1 shows that node4 has left", "node1", func(d manager.ClusterStatus) bool {
		return slices.ContainsFunc(d.Nodes, func(n manager.NodeStatus) bool { return n.Name == "node4@lxw" && n.State == manager.NodeLeft })
	})
}

// TestBootErrorNamesMissingMandatoryNode: a mandatory node runs with another cookie, so it is not a member.
// The other nodes report its name and the reason. The refused node exits.
func TestBootErrorNamesMissingMandatoryNode(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	// node3 gives up after four seconds or more. The other nodes must wait longer
	// than that at boot.
	c := configuredCluster(t, `sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw, node4@lxw], timeout: 10s}
distributed:
  - {app: myapp, timeout: 2s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
`)
	odd := c.Begin("node3", func(o *manager.Options) { o.Cookie = rig.Cookie(t, testcookie.Of("another")) })
	n1, n2 := c.Begin("node1"), c.Begin("node2")
	if e := c.Ends(odd); e.Code != manager.ExitRefused || !strings.Contains(e.Reason, "cookie") {
		t.Errorf("node3: exit %+v", e)
	}
	for _, n := range []*rig.Node{n1, n2} {
		e := c.Ends(n)
		if e.Code != manager.ExitMandatory || !strings.Contains(e.Reason, "node3@lxw (refused: other cookie), node4@lxw") {
			t.Errorf("%s: exit %+v", n.Node.Name(), e)
		}
	}
}
