package main

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
)

func TestVotersNamesAnOlderVoter(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw", "node2@lxw")
	c.status = func(doc *status.Document) error {
		doc.Quorum.Mode, doc.Quorum.Voters, doc.Quorum.Up = status.Embedded, nil, []node.Name{"node2@lxw"}
		if doc.Node == "node2@lxw" {
			doc.Quorum.Up = []node.Name{"node1@lxw"}
		}
		return nil
	}
	for _, args := range [][]string{{"voters"}, {"voters", "node1@lxw"}, {"recover", "--yes"}} {
		if code, _, errOut := c.regent(t, args...); code != exitFailed || !strings.Contains(errOut, "@lxw runs an older regent") {
			t.Errorf("%v: exit %d, %q", args, code, errOut)
		}
	}
}
