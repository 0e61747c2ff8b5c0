package examples

import (
	"fmt"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// TestCounterSurvivesFailoverAndTakeover follows the steps in the README: start the nodes, kill -9 the
// node that runs the app, restart that node, press Ctrl-C.
func TestCounterSurvivesFailoverAndTakeover(t *testing.T) {
	t.Parallel()
	h, program := rig.NewHost(t), rig.Build(t, "./examples/embedded")
	addresses, clients := rig.NewAddresses(t, "node1@lxw", "node2@lxw", "node3@lxw"), map[string]string{}
	for name, a := range addresses {
		clients[name] = a.Client
	}
	h.Write("ports.yaml", rig.LongLease+addresses.YAML())
	nodes := map[int]*rig.Process{}
	start := func(i int) {
		nodes[i] = rig.Start(t, h.Command(program, "-name", fmt.Sprintf("node%d@lxw", i), "-config", rig.Path("examples/embedded/cluster.yaml"),
			"-config", "ports.yaml", "-data", fmt.Sprint("node", i), "-cookie-file", "new-cookie"))
	}
	// expect waits for a line from any node, and returns the numbers that the pattern captures.
	expect := func(format string, args ...any) (numbers []int) {
		t.Helper()
		line := regexp.MustCompile("(?m)^counter on " + fmt.Sprintf(format, args...) + "$")
		var found []string
		wait.For(t, line.String(), func() bool {
			found = line.FindStringSubmatch(nodes[1].Stdout() + nodes[2].Stdout() + nodes[3].Stdout())
			return found != nil
		})
		for _, digits := range found[1:] {
			n, _ := strconv.Atoi(digits)
			numbers = append(numbers, n)
		}
		return numbers
	}
	for i := range 3 {
		start(i + 1)
	}
	expect(`node1@lxw: started as normal from "" with epoch 1 at 0`)
	expect(`node1@lxw: count 2`) // the count is saved before it is printed
	h.Write("cookie", h.Read("new-cookie"))
	h.Ready(clients, "counter")

	killed := time.Now()
	nodes[1].Kill()
	m := expect(`node([23])@lxw: started as failover from "node1@lxw" with epoch (\d+) at (\d+)`)
	if after := time.Since(killed); after < 2*time.Second {
		t.Errorf("failover %v after the kill, before the timeout of 2 s", after)
	}
	owner, epoch, count := m[0], m[1], m[2]
	if count < 2 || epoch <= 1 {
		t.Errorf("the new instance goes on at %d with epoch %d; the old one had said 2 with epoch 1", count, epoch)
	}
	expect(`node%d@lxw: count %d`, owner, count+1)

	start(1)
	// The saved count may be one higher: the app may stop while it waits for an answer.
	said := expect(`node%d@lxw: stopped at (\d+): app is being stopped`, owner)[0]
	if next := expect(`node1@lxw: started as takeover from "node%d@lxw" with epoch (\d+) at (?:%d|%d)`, owner, said, said+1)[0]; next <= epoch {
		t.Errorf("epoch %d after epoch %d: it must grow", next, epoch)
	}
	for _, i := range []int{2, 3, 1} {
		nodes[i].Signal(syscall.SIGINT)
		nodes[i].Exits(0)
	}
	expect(`node1@lxw: stopped at \d+: app is being stopped`)
}
