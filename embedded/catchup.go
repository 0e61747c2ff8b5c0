package embedded

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/internal/async"
)

// A leader that is cut off keeps writes that no majority has confirmed. When it returns, it must remove them from its
// log. nats-server 2.15 removes one entry, and then waits 2 s for a catch-up that nobody sends. So the voter may not
// count for the quorum for half a minute, and a second fault in that time stops all apps.
//
// regent cancels that wait after each removed entry. nats-server often cancels a catch-up itself, and asks for a new
// one with the leader's next message.

const (
	truncationEvery = 20 * time.Millisecond // how often the length of the log is read
	truncationEnds  = 3 * time.Second       // after the last removed entry
)

// hastenTruncations runs until ctx ends. The server's log names the raft groups that have this problem.
func (s *Server) hastenTruncations(ctx context.Context) {
	var busy sync.Map
	var work sync.WaitGroup
	defer work.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case group := <-s.log.truncating:
			if _, known := busy.LoadOrStore(group, nil); !known {
				work.Go(func() {
					defer busy.Delete(group)
					s.truncations.Add(1)
					defer s.truncations.Add(-1)
					hastenTruncation(ctx, natsd.Group(s.nats, group))
				})
			}
		}
	}
}

// hastenTruncation returns when the log follows the leader again, or no longer shrinks.
func hastenTruncation(ctx context.Context, group server.RaftNode) {
	if group == nil {
		return
	}
	length, committed, _ := group.Progress()
	for shrunk, end := true, time.Now().Add(truncationEnds); time.Now().Before(end); {
		if !async.Sleep(ctx, truncationEvery) { // by then the server has read the rest of the failed catch-up
			return
		}
		before := length
		var commit uint64
		if length, commit, _ = group.Progress(); commit > committed {
			return
		}
		if shrunk && length == before { // a log that grows has a catch-up that works
			natsd.CancelCatchup(group)
		}
		if shrunk = length < before; shrunk {
			end = time.Now().Add(truncationEnds)
		}
	}
}
