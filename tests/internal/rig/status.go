package rig

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/wait"
)

// AwaitStatus asks for a status until ok returns true. It skips the empty status of a booting node.
func AwaitStatus(t testing.TB, what string, ask func() (status.Document, error), ok func(status.Document) bool) (doc status.Document) {
	t.Helper()
	var err error
	if !wait.Within(wait.Patience, func() bool { doc, err = ask(); return err == nil && len(doc.Apps) > 0 && ok(doc) }) {
		last, _ := json.Marshal(doc)
		t.Fatalf("not within %v: %s\n%s (%v)", wait.Patience, what, last, err)
	}
	return doc
}

// IsReady returns the condition under which a test may give commands or stop a voter:
//   - The answering node has a quorum and a complete copy of the records.
//   - The given number of nodes are up and have a session.
//   - The apps run, and all their standbys can take over.
func IsReady(nodes int, apps ...policy.App) func(status.Document) bool {
	return func(d status.Document) bool {
		up, running := 0, 0
		for _, n := range d.Nodes {
			if n.State == status.NodeUp && n.Session != "" {
				up++
			}
		}
		for _, a := range d.Apps {
			if slices.Contains(apps, a.Name) && a.State == status.AppRunning && len(explain.UnableStandbys(&a)) == 0 {
				running++
			}
		}
		return d.Quorum.OK && d.Quorum.Behind == "" && up == nodes && running == len(apps)
	}
}

// AtRest reports whether all nodes are ready, and the first app's node has passed the leadership of
// the store to another node. A single request to JetStream can fail during that change.
func AtRest(d status.Document) bool {
	a := d.Apps[0]
	return a.State == status.AppRunning && len(explain.UnableStandbys(&a)) == 0 && d.Quorum.OK && d.Quorum.Leader != string(a.Node)
}

// RunsOn returns the condition that an app runs on a node.
func RunsOn(app, node string) func(status.Document) bool {
	return func(d status.Document) bool {
		return slices.ContainsFunc(d.Apps, func(a status.App) bool {
			return string(a.Name) == app && a.State == status.AppRunning && string(a.Node) == node
		})
	}
}
