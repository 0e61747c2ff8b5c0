package machine

import (
	"cmp"
	"time"

	"github.com/regent/regent/policy"
)

// throttle limits the pending requests of this node, except those about sessions. The store answers one
// request after the other. Without a limit, lease renewals would wait behind the claims of all nodes.
//
// It has two controls:
//   - room is how many requests may be pending. A quick answer raises it by one, and a slow answer halves it.
//   - skip is the emergency brake, for a store that is too slow even with a room of one. While renewals are slow,
//     the node sends only one request for every skipMax renewals.
//
// A node far from the store gets only slow answers, though the store is idle. So "slow" is measured against the link.
type throttle struct {
	open map[RequestID]Instant // when each pending request was sent
	room int
	skip int // how many slow renewals must come before the next request

	took time.Duration // average time of the latest renewals
	link time.Duration // the same for renewals that were not slow, and waited behind few other requests of this node
	slow bool          // the last renewal was slow
}

const (
	roomMin, roomMax = 2, 512
	skipMax          = 6
)

// full reports whether the next request has to wait.
func (q *throttle) full() bool { return len(q.open) >= q.room || q.skip > 0 }

func (q *throttle) noteRequest(id RequestID, now Instant) {
	if q.open[id] = now; q.slow {
		q.skip = skipMax
	}
}

// noteAnswer ignores requests that noteRequest has not seen.
func (q *throttle) noteAnswer(id RequestID, now Instant, l policy.Lease) {
	sent, open := q.open[id]
	if !open {
		return
	}
	delete(q.open, id)
	took, usual := now.Sub(sent), q.usualAnswer(l)
	if took < max(l.Request/4, usual) { // the store is fast, so the slow renewal was an election or a lost message
		q.slow, q.skip = false, 0
	}
	if took > max(l.Renew/2, usual) {
		q.room = max(q.room/2, 1)
	} else {
		q.room = min(q.room+1, roomMax)
	}
}

// usualAnswer returns how long distance alone may delay an answer. A write also waits for the batch before it.
func (q *throttle) usualAnswer(l policy.Lease) time.Duration {
	if link := min(q.link, q.took); link < l.Request/2 { // above that, slow disks are more likely than distance
		return 5 * link / 2
	}
	return 0
}

// noteRenewal notes how long a renewal took. It was slow if it took longer than limit.
func (q *throttle) noteRenewal(took, limit time.Duration) {
	average := func(old time.Duration) time.Duration { return (3*cmp.Or(old, took) + took) / 4 }
	q.took, q.slow = average(q.took), took > limit
	if q.slow {
		q.skip = max(q.skip-1, 0)
		return
	}
	if q.skip = 0; len(q.open) <= roomMin {
		q.link = average(q.link)
	}
}
