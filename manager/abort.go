package manager

import (
	"os"
	"sync/atomic"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// What happens if a killed app in Go does not return? Nothing can end a goroutine, so the node ends its whole process.

const (
	abortEvery = 20 * time.Millisecond  // also the time for the log and the journal, which may block
	abortMin   = 200 * time.Millisecond // for the history
	abortMax   = 5 * time.Second        // for the stop of the other apps
)

// aborter ends the process of a node.
type aborter struct {
	node  *Node
	stuck atomic.Int64 // apps that have not returned
}

// abort does not return. While the node has its lease, it first stops its other apps as at a shutdown.
func (a *aborter) abort(app policy.App, reason string) {
	n, begun := a.node, time.Now()
	a.stuck.Add(1)
	go func() {
		n.Note(audit.Event{Type: audit.Command, App: app, Node: n.Name(), Warning: true, Detail: "the node ends its process: " + reason})
		n.agent.Shutdown(1)
	}()
	for {
		time.Sleep(abortEvery)
		othersGone := int64(len(n.agent.Status().Instances)) <= a.stuck.Load()
		if waited := time.Since(begun); (clock{}).Now() >= n.agent.Fence() || waited > abortMax || waited > abortMin && othersGone {
			os.Exit(1)
		}
	}
}
