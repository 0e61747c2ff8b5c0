package examples

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// TestHello runs the program of docs/embed.md that uses package manager three times, and looks for the lines that the page shows.
func TestHello(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	h := rig.NewHost(t)
	_, page, _ := strings.Cut(h.Read(rig.Path("docs/embed.md")), "\n## When do I need the package manager?")
	shown := regexp.MustCompile(`(?m)^hello from .*`).FindAllString(page, -1)
	if len(shown) != 2 {
		t.Fatalf("the page shows %q, want two lines", shown)
	}
	addresses := rig.NewAddresses(t, "node1@localhost", "node2@localhost", "node3@localhost")
	h.Write("cluster.yaml", guide.Opening(page).Config+rig.LongLease+addresses.YAML())
	nodes, clients := map[string]*rig.Process{}, map[string]string{}
	for name, a := range addresses {
		cmd := h.Command(rig.Build(t, "./tests/examples/hello"))
		cmd.Env = append(cmd.Env, "NODE="+name)
		nodes[name], clients[name] = rig.Start(t, cmd), a.Client
	}
	nodes["node1@localhost"].Says(shown[0])
	h.Ready(clients, "hello")
	nodes["node1@localhost"].Kill()
	nodes["node2@localhost"].Says(shown[1])

	line := regexp.MustCompile(`(?m)^regent status .*`).FindString(page)
	line = strings.NewReplacer("127.0.0.1:4222", clients["node1@localhost"], "127.0.0.1:4223", clients["node2@localhost"], "127.0.0.1:4224", clients["node3@localhost"]).Replace(line)
	wait.Seeing(t, line, func() (string, bool) {
		r := rig.Run(t, h.Command(h.Program, strings.Fields(line)[1:]...))
		return r.Out + r.ErrOut, regexp.MustCompile(`hello +running +node2@localhost`).MatchString(r.Out)
	})
}

// A program without Options.ReadConfig gets another list by a restart, and then the first one again.
func TestTheAdviceAppliesTheConfigurationOfAProgram(t *testing.T) {
	t.Parallel()
	h := rig.NewHost(t)
	addresses := rig.NewAddresses(t, "node1@localhost", "node2@localhost", "node3@localhost")
	server := addresses["node1@localhost"].Client
	nodes := map[string]*rig.Process{}
	awaitCheck := func(code int, words string) {
		t.Helper()
		wait.Seeing(t, words, func() (string, bool) {
			r := h.Run("status", "--check", "--server", server)
			return r.Out + r.ErrOut, min(r.Code, 1) == code && strings.Contains(r.Out, words)
		})
	}
	deploy := func(list string, names ...string) {
		h.Write("cluster.yaml", "apps: {hello: {nodes: "+list+"}}\n"+rig.LongLease+addresses.YAML())
		for _, name := range names {
			if nodes[name] != nil {
				nodes[name].Terminate()
			}
			cmd := h.Command(rig.Build(t, "./tests/examples/hello"))
			cmd.Env = append(cmd.Env, "NODE="+name)
			nodes[name] = rig.Start(t, cmd)
		}
	}
	const first, second = "[node1@localhost, node2@localhost, node3@localhost]", "[node1@localhost, node3@localhost, node2@localhost]"
	deploy(first, "node1@localhost", "node2@localhost", "node3@localhost")
	awaitCheck(0, "all is well")
	for _, list := range []string{second, first} {
		deploy(list, "node3@localhost")
		awaitCheck(1, "run: regent config apply FILE")
		h.Must("config", "apply", "cluster.yaml", "--server", server)
		awaitCheck(0, "all is well")
	}
}

func TestTheGuideNamesTheServerThatFits(t *testing.T) {
	page, err := os.ReadFile(rig.Path("docs/embed.md"))
	if want := "was tested with: " + server.VERSION + ","; err != nil || !strings.Contains(string(page), want) {
		t.Errorf("docs/embed.md lacks %q (%v)", want, err)
	}
}
