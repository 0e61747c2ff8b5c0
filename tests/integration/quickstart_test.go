//go:build linux

package integration

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/internal/testkit/port"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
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

// TestQuickstart does what docs/quickstart.md says. It uses the configuration and
// the commands of the page, with free ports and a longer lease.
func TestQuickstart(t *testing.T) {
	t.Parallel()
	doc := readPage(t, "../../docs/quickstart.md")
	h := newHost(t)
	setup := "Start three nodes"
	ports := port.Free(t, 6)
	h.Write("cluster.yaml", strings.Replace(doc.blocks[setup][0], "command: [", "command: [lone, ", 1)+rig.ShortLease+fmt.Sprintf(
		"\naddresses:\n  node1@localhost: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n  node2@localhost: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n  node3@localhost: {client: \"127.0.0.1:%d\", cluster: \"127.0.0.1:%d\"}\n",
		ports[0], ports[1], ports[2], ports[3], ports[4], ports[5]))
	if err := os.Remove(h.File("cookie")); err != nil { // one of the documented commands creates the cookie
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
	boot := func(args []string) { nodes[args[2]] = h.Begin(args...) }
	var first []string
	for _, args := range doc.commands(setup) {
		if args[0] == "node" {
			boot(args)
			if first == nil {
				first = args
			}
			continue
		}
		if r := h.Run(args...); r.Code != 0 {
			t.Fatalf("regent %v: %d\n%s", args, r.Code, r.ErrOut)
		}
	}
	runsOn("node1@localhost", "normal")
	h.Ready(clients, "myapp")
	nodes["node1@localhost"].Kill()
	runsOn("", "failover")
	boot(first)
	runsOn("node1@localhost", "takeover")
	h.Ready(clients, "myapp")
	for _, args := range doc.commands("Give orders") {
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
