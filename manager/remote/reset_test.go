package remote

import (
	"fmt"
	"testing"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func TestResetAsksOnlyNodesThatAreUp(t *testing.T) {
	d := &status.Document{Nodes: []status.Node{
		{Name: "admin@h", State: status.NodeUp, Hidden: true},
		{Name: "n1@h", State: status.NodeUp},
		{Name: "n2@h", State: status.NodeDown},
		{Name: "n3@h", State: status.NodeUp},
	}}
	if got := fmt.Sprint(nodesToReset(d, &status.App{Name: "local"})); got != "[n1@h n3@h]" {
		t.Errorf("nodes for a local app: %s, want the visible ones that are up", got)
	}
	web := &status.App{Name: "web", TimeoutMS: new(int64), Nodes: [][]node.Name{{"n1@h"}, {"n2@h"}}}
	if got := fmt.Sprint(nodesToReset(d, web)); got != "[n1@h]" {
		t.Errorf("nodes for web: %s, want those of its list that are up", got)
	}
}
