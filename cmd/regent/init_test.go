package main

import (
	"testing"

	"github.com/regent/regent/policy/status"
)

func TestNodeThatIsUpMayNotHaveJoined(t *testing.T) {
	for name, c := range map[string]struct {
		node    status.Node
		waiting []string
		joined  bool
	}{
		"accepted":            {status.Node{State: status.NodeUp, Session: "s"}, nil, true},
		"hidden":              {status.Node{State: status.NodeUp, Hidden: true}, nil, true},
		"without a lease":     {status.Node{State: status.NodeUp}, nil, false},
		"files not compared":  {status.Node{State: status.NodeUp, Session: "s"}, []string{"the specification to be stored"}, false},
		"refused, and ending": {status.Node{State: status.NodeLeft, Session: "s"}, nil, false},
	} {
		c.node.Name = "regent@d"
		d := status.Document{Node: c.node.Name, Quorum: status.Quorum{OK: true}, Nodes: []status.Node{c.node}, Waiting: c.waiting}
		if got := hasJoined(&d); got != c.joined {
			t.Errorf("%s: joined is %v", name, got)
		}
	}
}
