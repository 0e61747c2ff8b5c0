//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// TestTypedCommands runs the example of docs/erlang.md. In the same
// cluster it runs the commands of nats.md, and the everyday ones of
// maintenance.md, in the order of the pages.
func TestTypedCommands(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	d := &documented{cli: &cli{host: newHost(t), nats: natscli.Path(t)}}
	d.classic()
	const example = "Run the example of the Erlang manual"
	readme := readPage(t, "../../docs/erlang.md")
	for _, args := range readme.commands(example) {
		if args[0] == "erl" {
			d.boot(args)
			continue
		}
		d.Until("myapp runs", d.at, runsWhere("node1@lxw", "normal"))
		d.Until("the cluster is at rest", d.at, rig.AtRest)
		d.looksLike(args, readme.shown(example, strings.Join(args, " ")))
	}
	d.nodes["node1@lxw"].Kill()
	d.Until("the failover", d.at, func(s status.Document) bool {
		a := s.FindApp("myapp")
		return a != nil && a.State == status.AppRunning && a.Node != "node1@lxw"
	})
	d.boot(readme.commands(example)[0])
	d.Until("the takeover", d.at, runsWhere("node1@lxw", "takeover"))
	d.Until("the cluster is at rest", d.at, rig.AtRest)
	for _, heading := range []string{"The nats CLI", "What happens in the cluster?", "How do I see the servers?"} {
		d.typed(readPage(t, "../../docs/nats.md"), heading)
	}
	d.everyday(readPage(t, "../../docs/maintenance.md"))
	for name, p := range d.nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%s ended with %d", name, code)
		}
	}
}

// documented is the cluster on which the examples in the documentation run.
type documented struct {
	*cli
	nodes map[string]*rig.Process
	at    string // client address of node2
}

// classic copies examples/classic, with free ports and a long lease in an extra file.
func (d *documented) classic() {
	d.T.Helper()
	files, err := filepath.Glob("../../examples/classic/*.config")
	if err != nil || len(files) != 4 {
		d.T.Fatalf("examples/classic has %v (%v)", files, err)
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			d.T.Fatal(err)
		}
		d.Write(filepath.Base(f), string(text))
	}
	p := port.Free(d.T, 6)
	d.at = fmt.Sprintf("127.0.0.1:%d", p[2])
	var b strings.Builder
	for i := range 3 {
		fmt.Fprintf(&b, `{node%d@lxw, [{client, "127.0.0.1:%d"}, {cluster, "127.0.0.1:%d"}]},`, i+1, p[2*i], p[2*i+1])
	}
	d.Write("ports.cfg", "[{regent, [{lease, 10000}, {addresses, ["+strings.TrimSuffix(b.String(), ",")+"]}]}].\n")
	d.Env = append(d.Env, "REGENT_HOSTS=lxw=127.0.0.1")
	d.nodes = map[string]*rig.Process{}
}

// boot runs a documented erl command line, with an extra configuration file
// that sets the ports.
func (d *documented) boot(args []string) {
	d.T.Helper()
	d.nodes[args[2]] = d.Begin(slices.Insert(slices.Clone(args), 3, "-config", "ports.cfg")...)
}

func runsWhere(node, kind string) func(manager.ClusterStatus) bool {
	return func(d manager.ClusterStatus) bool {
		return len(d.Apps) > 0 && d.Apps[0].State == status.AppRunning && (node == "" || string(d.Apps[0].Node) == node) && (kind == "" || string(d.Apps[0].StartType) == kind)
	}
}

// volatile matches output that differs from run to run, such as times and PIDs, and the spaces between
// columns.
var volatile = regexp.MustCompile(`leader \S+|as seen by \S+|\b\d+(ms|s|m)\b|\b\d{3,}\b| +`)

func masked(text string) string { return strings.TrimSpace(volatile.ReplaceAllString(text, " ")) }

// looksLike waits until the output of a command matches the documentation,
// except for volatile parts. Any node may answer, and each has its own view.
func (d *documented) looksLike(args []string, want string) {
	d.T.Helper()
	wait.For(d.T, "the output is as the page shows:\n"+want, func() bool {
		r := d.host.Run(args...)
		d.T.Logf("regent %v: exit code %d\n%s%s", args, r.Code, r.Out, r.ErrOut)
		return r.Code == 0 && masked(r.Out) == masked(want)
	})
}

// shown returns the output that a page shows after a command, until the next command or the end of
// the block.
func (p page) shown(heading, command string) string {
	p.t.Helper()
	for _, block := range p.blocks[heading] {
		_, after, found := strings.Cut(block, "$ regent "+command+"\n")
		if found {
			text, _, _ := strings.Cut(after, "\n$ ")
			return text
		}
	}
	p.t.Fatalf("%q is not under %q", command, heading)
	return ""
}

var shellWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`)

// shellWords splits a line into words as a shell does. It supports only the
// syntax that the documentation uses.
func shellWords(line string) []string {
	words := shellWord.FindAllString(line, -1)
	for i := range words {
		words[i] = strings.Trim(words[i], `'"`)
	}
	return words
}

// typed runs every line of a section that begins with a prompt.
func (d *documented) typed(p page, heading string) {
	d.T.Helper()
	ran := 0
	for _, block := range p.blocks[heading] {
		for line := range strings.Lines(block) {
			command, ours := strings.CutPrefix(strings.TrimSpace(line), "$ ")
			if !ours {
				continue
			}
			ran++
			words := shellWords(strings.TrimPrefix(command, "sudo "))
			path := map[string]string{"regent": d.Program, "nats": d.nats}[words[0]]
			if path == "" {
				d.T.Fatalf("%s: the test knows no program %q", heading, words[0])
			}
			d.output(path, words[1:]...)
		}
	}
	if ran == 0 {
		d.T.Errorf("no command under %q", heading)
	}
}

// everyday runs the commands of the section "Everyday". It interrupts those with --follow.
func (d *documented) everyday(p page) {
	d.T.Helper()
	for _, args := range p.commands("Everyday") {
		if i := slices.Index(args, "regent@a"); i >= 0 { // this cluster has other names and files
			args[i] = "node1@lxw"
		}
		if i := slices.Index(args, "cluster.yaml"); i >= 0 {
			files, _ := filepath.Glob(d.File("[^.]*.config"))
			args = slices.Replace(args, i, i+1, files...)
		}
		if slices.Contains(args, "--follow") {
			d.interrupted(args)
			continue
		}
		if r := d.host.Run(args...); r.Code != 0 {
			d.T.Errorf("regent %v: exit code %d\n%s", args, r.Code, r.ErrOut)
		}
	}
}

func (d *documented) interrupted(args []string) {
	d.T.Helper()
	p := d.Begin(args...)
	wait.For(d.T, p.String()+" prints something", func() bool { return p.Stdout() != "" || p.Ended() })
	_ = p.Cmd.Process.Signal(syscall.SIGINT)
	if code := p.Wait(); code != 0 || p.Stdout() == "" {
		d.T.Errorf("regent %v: exit code %d after it was interrupted, and printed %q\n%s", args, code, p.Stdout(), p.Stderr())
	}
}

// TestTwoMachines runs the file for two machines and an arbiter. Here all addresses belong to this machine.
func TestTwoMachines(t *testing.T) {
	t.Parallel()
	recipe := readPage(t, "../../docs/install.md").blocks["What if I have only two machines?"][0] + guide.Sleeper
	h := newHost(t)
	ports := port.Free(t, 6)
	names := []string{"regent@a", "regent@b", "regent@c"}
	var text strings.Builder
	text.WriteString(strings.NewReplacer("10.0.0.", "127.0.0.", ", user: nobody", "").Replace(recipe) + "\naddresses:\n")
	for i, n := range names {
		fmt.Fprintf(&text, "  %s: {client: \"127.0.0.%d:%d\", cluster: \"127.0.0.%d:%d\"}\n", n, i+1, ports[2*i], i+1, ports[2*i+1])
	}
	h.Write("cluster.yaml", text.String())
	var nodes []*rig.Process
	for _, n := range names {
		nodes = append(nodes, h.Begin("node", "--sname", n, "--config", "cluster.yaml", "--start", "myapp"))
	}
	h.Until("myapp runs", fmt.Sprintf("127.0.0.2:%d", ports[2]), runsWhere("regent@a", "normal"))
	for _, p := range nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%v ended with %d", p, code)
		}
	}
}
