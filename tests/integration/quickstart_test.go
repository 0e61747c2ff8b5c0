//go:build linux

package integration

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
)

// page has the code blocks of a documentation page.
type page struct {
	t      *testing.T
	blocks map[string][]string // by heading
}

func readPage(t *testing.T, path string) page {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p := page{t: t, blocks: map[string][]string{}}
	heading, block, inside := "", "", false
	for line := range strings.Lines(string(text)) {
		switch {
		case strings.HasPrefix(line, "```") && inside:
			p.blocks[heading] = append(p.blocks[heading], block)
			block, inside = "", false
		case strings.HasPrefix(line, "```"):
			inside = true
		case inside:
			block += line
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}
	return p
}

// commands returns the arguments of all lines in a section that run regent.
// Text after two spaces is treated as a comment.
func (p page) commands(heading string) (out [][]string) {
	p.t.Helper()
	for _, block := range p.blocks[heading] {
		for line := range strings.Lines(block) {
			line, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "$ "), "  ")
			if words := shellWords(line); len(words) > 1 && words[0] == "regent" {
				out = append(out, words[1:])
			}
		}
	}
	if len(out) == 0 {
		p.t.Fatalf("no command under %q", heading)
	}
	return out
}

// byHand is the file of three nodes that a user starts without systemd.
const byHand = `sync:
  mandatory: [node1@localhost, node2@localhost, node3@localhost]
  timeout: 60s
apps:
  myapp:
    command: [lone, /bin/sh, -c, 'echo "$REGENT_START_TYPE, epoch $REGENT_EPOCH"; while sleep 1; do echo tick; done']
    nodes: [node1@localhost, node2@localhost, node3@localhost]
    failover_timeout: 5s
`

// TestQuickstart starts three nodes by hand, kills the owner, starts it again, and gives the orders of docs/quickstart.md.
func TestQuickstart(t *testing.T) {
	t.Parallel()
	doc := readPage(t, "../../docs/quickstart.md")
	h := newHost(t)
	ports := port.Free(t, 6)
	h.Write("cluster.yaml", byHand+rig.ShortLease+fmt.Sprintf(
		"\naddresses:\n  node1@localhost: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n  node2@localhost: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n  node3@localhost: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n",
		ports[0], ports[1], ports[2], ports[3], ports[4], ports[5]))
	if err := os.Remove(h.File("cookie")); err != nil { // "cookie init" creates it
		t.Fatal(err)
	}
	clients := map[string]string{}
	for i := range 3 {
		clients[fmt.Sprintf("node%d@localhost", i+1)] = fmt.Sprintf("127.0.0.1:%d", ports[2*i])
	}
	at := clients["node2@localhost"]
	runsOn := func(node, kind string) {
		t.Helper()
		h.Until("runs on "+node+" as "+kind, at, func(d manager.ClusterStatus) bool {
			a := d.Apps[0]
			return a.State == status.AppRunning && (node == "" && a.Node != "node1@localhost" || string(a.Node) == node) && string(a.StartType) == kind
		})
	}
	nodes := map[string]*rig.Process{}
	boot := func(name string) {
		nodes[name] = h.Begin("node", "--sname", name, "--config", "cluster.yaml", "--start", "myapp")
	}
	h.Must("config", "check", "cluster.yaml")
	h.Must("cookie", "init")
	for name := range clients {
		boot(name)
	}
	h.Until("the first start is on node1", at, func(d manager.ClusterStatus) bool {
		a := d.Apps[0]
		// If a busy machine stalls node1 at that moment, another node rightly begins, and node1 takes over.
		wasSilent := a.From != "" && strings.Contains(nodes[string(a.From)].Stderr(), "node_suspect")
		return a.State == status.AppRunning && a.Node == "node1@localhost" && (a.StartType == "normal" || wasSilent)
	})
	h.Ready(clients, "myapp")
	nodes["node1@localhost"].Kill()
	runsOn("", "failover")
	boot("node1@localhost")
	runsOn("node1@localhost", "takeover")
	h.Ready(clients, "myapp")
	for _, args := range doc.commands("What can I do with a cluster?") {
		if r := h.Run(args...); r.Code != 0 {
			t.Errorf("regent %v: %d\n%s", args, r.Code, r.ErrOut)
		}
	}
	runsOn("node1@localhost", "normal")
	for name, p := range nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%s ended with %d", name, code)
		}
	}
}
