package main

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/output"
	"github.com/regent/regent/tests/kit/virtual/nodes"
)

// story gives commands to whole nodes in virtual time. It tries each command once.
type story struct {
	*nodes.Cluster
	t     *testing.T
	input string // what the operator types during the next command
}

// tell boots n1@h, n2@h and n3@h with this configuration and the lease that voters have by default, and lets them settle.
func tell(t *testing.T, yaml string, test func(*story)) {
	t.Helper()
	nodes.Test(t, "lease: 3s\nkv_outage: 1s\nsync: {optional: [n1@h, n2@h, n3@h], timeout: 20s}\n"+yaml, func(t *testing.T, c *nodes.Cluster) {
		for _, name := range []string{"n1@h", "n2@h", "n3@h"} {
			c.Boot(name)
		}
		time.Sleep(10 * time.Second)
		test(&story{Cluster: c, t: t})
	})
}

// does runs a command, which must end with the code and print all the words. It then lets the cluster settle.
func (s *story) does(line string, code int, words ...string) string {
	s.t.Helper()
	var out output.Buffer
	got := Main(s.Context(), strings.Fields(line), strings.NewReader(s.input), &out, &out)
	s.input = ""
	ok := got == code
	for _, word := range words {
		ok = ok && strings.Contains(out.String(), word)
	}
	if !ok {
		s.t.Fatalf("regent %s: exit code %d, want %d and %q:\n%s", line, got, code, words, &out)
	}
	time.Sleep(2 * time.Second)
	return out.String()
}

// runs checks where an app really runs; "" means nowhere.
func (s *story) runs(app policy.App, node string) {
	s.t.Helper()
	if got := s.RunsOn(app); got != node {
		s.t.Fatalf("%s runs on %q, want %q", app, got, node)
	}
}

const webOnThree = "distributed: [{app: web, timeout: 0s, nodes: [n1@h, n2@h, n3@h]}]\n"

func TestCommandsMoveAnApp(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		s.does("status --check", 0, "all is well")
		s.runs("web", "n1@h")
		s.does("drain n1@h", 0, "n2@h")
		s.runs("web", "n2@h")
		s.does("takeover web --to n3@h", 0, "n3@h")
		s.runs("web", "n3@h")
		s.does("undrain n1@h", 0)
		s.does("stop web", 0)
		s.runs("web", "")
		s.does("start web", 0, "n1@h")
		s.runs("web", "n1@h")
		s.does("verify", 0)
	})
}

func TestCommandsShowALostMachineAndItsReturn(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		s.Nodes["n1@h"].Link.Cut()
		time.Sleep(5 * time.Second)
		s.runs("web", "n2@h")
		s.does("why web", 0, "n2@h")
		s.does("events", 0, "failover")
		s.does("status --check", 1, "n1@h")
		s.Nodes["n1@h"].Link.Mend()
		time.Sleep(time.Minute)
		s.does("status --check", 0, "all is well")
		s.Nodes["n2@h"].Stop()
		s.Boot("n2@h")
		time.Sleep(30 * time.Second)
		s.does("status --check", 0, "all is well")
		s.does("verify", 0)
	})
}
