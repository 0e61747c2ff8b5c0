package remote

import (
	"testing"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func TestStartNamesOnlyStandbysInTheList(t *testing.T) {
	app := status.App{Name: "web", Node: "n1@h", Nodes: [][]node.Name{{"n1@h"}, {"n2@h"}}, StartedOn: []node.Name{"n1@h", "n2@h", "n3@h"}}
	if text := startedText("web", &app); text != "web runs on n1@h; standbys: n2@h\n" {
		t.Error(text)
	}
}
