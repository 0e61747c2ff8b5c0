package agent

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

func TestHeartbeatsOfUnknownNodesAreLimited(t *testing.T) {
	const yaml = "distributed: [{app: myapp, timeout: 0s, nodes: [node2@lxw]}]\napps: {here: {command: [cat]}}"
	cfg, err := config.Load(func(string) ([]byte, error) { return []byte(yaml), nil }, "cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	a := New(Options{Config: cfg, Clock: &clock{}, Logger: slog.New(slog.DiscardHandler)})
	heard := map[node.Name]machine.Heartbeat{}
	hear := a.Listener(func(b machine.Heartbeat) { heard[b.Node] = b })
	for range 2 {
		for i := range strangersMax + 50 {
			hear(machine.Heartbeat{Node: node.Name(fmt.Sprintf("ghost%d@nowhere", i))})
		}
	}
	if posted := len(a.inbox.take()); posted != 2*strangersMax || len(heard) != strangersMax {
		t.Errorf("%d heartbeats of %d strangers, want %d strangers each time", posted, len(heard), strangersMax)
	}
	if hear(machine.Heartbeat{Node: "node2@lxw"}); len(heard) != strangersMax+1 {
		t.Error("a node of the configuration is ignored")
	}
}
