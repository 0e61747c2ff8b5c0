//go:build linux

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/internal/scenario"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
)

// regent is the engine with real regent nodes. They are processes with their wardens, and clients
// of one NATS server inside the test.
type regent struct {
	dir     string
	program string
	nats    *server.Server
	seq     atomic.Int64
}

func newRegent(t *testing.T) *regent {
	return &regent{dir: t.TempDir(), program: rig.Build(t, "./tests/conformance/gonode"), nats: natstest.Start(t, &server.Options{ServerName: "conformance", JetStream: true})}
}

// Name implements scenario.Engine.
func (r *regent) Name() string { return "regent" }

// Side implements scenario.Engine.
func (r *regent) Side() string { return scenario.Regent }

// Begin implements scenario.Engine.
func (r *regent) Begin(s *scenario.Scenario) (scenario.World, error) {
	dir, err := os.MkdirTemp(r.dir, s.Name+"-")
	if err != nil {
		return nil, err
	}
	k := &regentKind{engine: r, cluster: fmt.Sprintf("s%d", r.seq.Add(1)), wires: map[string]*wire{}}
	return newCluster(k, s, dir), nil
}

type regentKind struct {
	engine  *regent
	cluster string
	mu      sync.Mutex
	wires   map[string]*wire // by node
	ports   string           // the addresses in the configuration of nodes with their own servers
}

func (k *regentKind) command(c *cluster, n string, boot int) (*exec.Cmd, error) {
	path, text, url := filepath.Join(c.dir, fmt.Sprintf("%s-%d.yaml", n, boot)), scenario.Config(c.s, n), ""
	if c.s.Servers {
		addresses, err := k.addresses(c.s.Nodes)
		if err != nil {
			return nil, err
		}
		text += addresses
	} else {
		w, err := k.wire(n)
		if err != nil {
			return nil, err
		}
		url = "nats://" + w.address()
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return nil, err
	}
	args := []string{n + "@h", k.cluster, path, filepath.Join(c.dir, n), url}
	if c.alone(n) && boot == 1 {
		args = append(args, "new")
	}
	cmd := exec.Command(k.engine.program, args...)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), "HOME="+c.dir, "XDG_STATE_HOME="+c.dir, "XDG_RUNTIME_DIR="+c.dir)
	return cmd, nil
}

// addresses returns the configuration of the addresses for nodes with their own servers. All nodes
// are voters.
func (k *regentKind) addresses(nodes []string) (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ports != "" {
		return k.ports, nil
	}
	p, err := port.Take(2 * len(nodes))
	if err != nil {
		return "", err
	}
	var text strings.Builder
	text.WriteString("hosts: {h: 127.0.0.1}\naddresses:\n")
	for i, n := range nodes {
		fmt.Fprintf(&text, "  %s@h: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n", n, p[2*i], p[2*i+1])
	}
	k.ports = text.String()
	return k.ports, nil
}

// alone reports whether a node is the first of its cluster and no other node
// boots with it. Such a node gets the option for a new cluster and does not
// wait for others.
func (c *cluster) alone(n string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.nodes) == 1 && c.nodes[n] != nil && c.s.Barrier == nil && !c.s.Servers
}

func (k *regentKind) wire(n string) (*wire, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if w := k.wires[n]; w != nil {
		return w, nil
	}
	w, err := newWire(k.engine.nats.Addr().String())
	if err == nil {
		k.wires[n] = w
	}
	return w, err
}

func (k *regentKind) cut(_ *cluster, n string) {
	if w, err := k.wire(n); err == nil {
		w.cut(true)
	}
}

func (k *regentKind) heal(_ *cluster, n string) {
	if w, err := k.wire(n); err == nil {
		w.cut(false)
	}
}

// unlink does nothing: regent nodes are connected to the store, not to each other.
func (k *regentKind) unlink(*cluster, string, string) {}

func (k *regentKind) normal(result string) string { return result }

var regentExits = map[int]string{0: scenario.ExitNormal, 2: scenario.ExitConfig, 3: scenario.ExitSync, 6: scenario.ExitDigest, 7: scenario.ExitTaken, 8: scenario.ExitByApp, -1: scenario.ExitFenced}

func (k *regentKind) ended(code int, _ string) string {
	if is := regentExits[code]; is != "" {
		return is
	}
	return fmt.Sprintf("exits %d", code)
}

func (k *regentKind) close(*cluster) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range k.wires {
		w.end()
	}
}
