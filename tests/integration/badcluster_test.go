//go:build linux

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// beginThree starts some of the nodes of three.yaml.
func (m *host) beginThree(names ...string) (nodes []*rig.Process) {
	m.T.Helper()
	for _, n := range names {
		nodes = append(nodes, m.Begin("node", "--sname", n, "--config", "three.yaml"))
	}
	return nodes
}

// The store has no leader until all voters have been up together once (B-23). A
// waiting node keeps running, names the missing voter, and continues as soon as
// that voter starts.
func TestFirstBootWaitsForAllVoters(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	nodes := m.beginThree(three[:2]...)
	for _, n := range three[:2] {
		doc := m.Until(n+" waits for node3", clients[n], func(d manager.ClusterStatus) bool {
			return slices.Equal(d.WaitingFor, []node.Name{"node3@lxw"}) && len(d.Waiting) > 0
		})
		if doc.Quorum.OK {
			t.Errorf("%s has a quorum: %+v", n, doc.Quorum)
		}
	}
	wait.Seeing(t, "a start fails for lack of a quorum", func() (string, bool) { // on a busy machine, the timeout may come before the status
		r := m.Run("start", "myapp", "--on", "node1@lxw", "--server", "tls://"+clients["node1@lxw"], "--timeout", "3s")
		if r.Code == 0 {
			t.Fatalf("a start has succeeded without a quorum: %+v", r)
		}
		return r.ErrOut, r.Code == 5 && strings.Contains(r.ErrOut, "no quorum")
	})
	for _, p := range nodes {
		p.Says("waits for ")
		if p.Ended() {
			t.Fatalf("%v has ended", p)
		}
	}
	nodes = append(nodes, m.beginThree("node3@lxw")...)
	doc := m.Until("quorum", clients["node1@lxw"], func(d manager.ClusterStatus) bool { return d.Quorum.OK })
	if len(doc.WaitingFor) != 0 {
		t.Errorf("with quorum it waits for %v", doc.WaitingFor)
	}
	for _, p := range nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%v ended with %d", p, code)
		}
	}
}

// beginWithOtherCookie starts node3 with another cookie.
func (m *host) beginWithOtherCookie() *rig.Process {
	m.T.Helper()
	m.Write("other-cookie", testcookie.Of("another"))
	return m.Begin("node", "--sname", "node3@lxw", "--config", "three.yaml", "--cookie-file", "other-cookie")
}

// TestBarrierErrorNamesCookieMismatch: a node waits at boot for a
// node that has another cookie. The error message must name the cookie as the
// reason.
func TestBarrierErrorNamesCookieMismatch(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	// The barrier must outlast a slow boot of the second node. Alone with the stranger, that one would take its own cookie for wrong.
	m.Configure("three.yaml", "sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 15s}\n"+threeOnes, three...)
	other := m.beginWithOtherCookie()
	nodes := m.beginThree(three[:2]...)
	for _, p := range nodes {
		if code := p.Wait(); code != 3 {
			t.Errorf("%v ended with %d, want 3", p, code)
		}
		if log := p.Stderr(); !strings.Contains(log, "node3@lxw") || !strings.Contains(log, "refused: other cookie") {
			t.Errorf("it does not say that node3@lxw was refused for its cookie:\n%s", log)
		}
	}
	switch code := other.Wait(); {
	case code != 3 && code != 4:
		t.Errorf("the node with another cookie ended with %d, want 3 or 4", code)
	case !strings.Contains(other.Stderr(), "cookie"):
		t.Errorf("it does not say that the cookie is why:\n%s", other.Stderr())
	}
}

// TestNodeWithAnotherCookieIsRefused: without a barrier, a node with another cookie ends
// with exit code 4, and the others continue. With the right cookie it can join, although the first
// attempt has left files in its data directory.
func TestNodeWithAnotherCookieIsRefused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes, three...)
	nodes := m.beginThree(three[:2]...)
	m.Until("node1 waits for node3", clients["node1@lxw"], func(d manager.ClusterStatus) bool {
		return slices.Equal(d.WaitingFor, []node.Name{"node3@lxw"})
	})
	begun := time.Now()
	other := m.beginWithOtherCookie()
	if code := other.Wait(); code != 4 || !strings.Contains(other.Stderr(), "\nhint: all nodes of a cluster need the same cookie") {
		t.Errorf("ended with %d:\n%s", code, other.Stderr())
	}
	t.Logf("refused after %v", time.Since(begun))
	m.Fails(4, []string{"hint: this node made a new cookie just now"},
		"node", "--sname", "node3@lxw", "--config", "three.yaml", "--data", "fresh", "--cookie-file", "missing")
	m.beginThree("node3@lxw")
	m.Until("quorum", clients["node1@lxw"], func(d manager.ClusterStatus) bool { return d.Quorum.OK })
	for _, p := range nodes {
		if p.Ended() {
			t.Errorf("%v has ended", p)
		}
	}
	client := []string{"--server", "tls://" + clients["node1@lxw"], "--cookie-file", "other-cookie"}
	m.Fails(4, []string{"regent: connect: refused", "has another cookie, or belongs to another cluster\n"}, append([]string{"status"}, client...)...)
	m.Fails(4, []string{"regent: connect: refused"}, append([]string{"cookie", "creds", "--dir", "creds"}, client...)...)
}
