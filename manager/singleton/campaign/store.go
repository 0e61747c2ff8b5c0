package campaign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

const (
	startingMax = 5 * time.Second // a server that is starting also says that it has no JetStream
	appendPause = 200 * time.Millisecond
)

// store carries out the requests of a candidate. Only append may run at the same time as another method.
type store struct {
	*campaign
	bucket  atomic.Pointer[kv.Store] // nil before the first successful Look
	changes *nats.Subscription

	wasLimited bool // the server had refused a subscription of the connection before the candidate began
}

// open opens the bucket, and subscribes to the record.
func (s *store) open() error {
	b, err := s.Team.open(s.openBucket)
	if err != nil {
		return err
	}
	if s.changes, err = b.SubscribeSingleton(s.Name, func(stored candidate.Stored) { s.post(candidate.Changed{Stored: stored}) }); err == nil {
		s.bucket.Store(b)
	}
	return err
}

func (s *store) openBucket() (*kv.Store, error) {
	ctx, cancel := context.WithTimeout(s.ctx, startingMax+2*time.Second)
	defer cancel()
	o := s.Store
	o.Node, o.WaitFor, o.Attempt = string(s.Self), startingMax, min(s.Lease.Request, time.Second)
	o.Unsynced = o.Recreate // voters make their own bucket, and sync every write
	b, err := kv.Bind(ctx, s.Conn, o)
	if errors.Is(err, kv.ErrNoBucket) && o.Recreate {
		o.Fingerprint = "" // candidates need no cookie, so their bucket must not ask for one
		b, err = kv.Open(ctx, s.Conn, o)
		if err == nil {
			if _, err = kv.OpenHistory(ctx, b); errors.Is(err, kv.ErrRejected) || errors.Is(err, kv.ErrNoSpace) {
				_ = b.Abandon(ctx) // otherwise the next candidate would run without a history
			}
		}
	}
	if err == nil && s.MayFearElections() {
		s.workers.Go(func() { s.warnOfElections(b) })
	}
	return b, err
}

func (s *store) warnOfElections(b *kv.Store) {
	q, _ := b.Quorum(s.ctx) // after an error it still has the number of servers
	if note, ok := s.ElectionWarning(candidate.Servers{Count: q.Servers, Leader: cmp.Or(q.Leader, s.Conn.ConnectedServerName())}); ok {
		async.Offer(s.warnings, note)
	}
}

func (s *store) look(look candidate.Look, running bool) {
	l, err := s.tryLook(look)
	if last := s.Conn.LastError(); errors.Is(last, nats.ErrMaxSubscriptionsExceeded) && !s.wasLimited && !running {
		s.post(candidate.Stop{Failure: candidate.End{Reason: candidate.GaveUp, Text: last.Error(), Hint: "a candidate needs 3 subscriptions. Raise max_subscriptions of this NATS account. A Go program needs 2 more for each further function"}})
	}
	if err != nil {
		l = candidate.Looked{Error: s.explain(err)}
	}
	s.post(l)
	s.endIfHopeless(err, running)
}

// explain words an error of a Look. It is normal that voters have no store while they start.
func (s *store) explain(err error) string {
	starting := []error{kv.ErrNoBucket, kv.ErrNoQuorum, kv.ErrNoAnswer, kv.ErrNoJetStream}
	if s.bucket.Load() == nil && !s.Store.Recreate && slices.ContainsFunc(starting, func(e error) bool { return errors.Is(err, e) }) {
		return "the voters are not ready yet"
	}
	return err.Error()
}

func (s *store) tryLook(look candidate.Look) (candidate.Looked, error) {
	if s.bucket.Load() == nil {
		if err := s.open(); err != nil {
			return candidate.Looked{}, err
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.Lease.Request)
	defer cancel()
	b := s.bucket.Load()
	l, err := b.Look(ctx, s.Name, look)
	if errors.Is(err, kv.ErrNoBucket) && s.Store.Recreate {
		// Making a bucket may take longer than one request.
		ctx, cancel := context.WithTimeout(s.ctx, startingMax)
		defer cancel()
		if err = s.Team.remake(func() error { return s.remake(ctx, b) }); err == nil {
			return b.Look(ctx, s.Name, look)
		}
	}
	return l, err
}

func (s *store) remake(ctx context.Context, b *kv.Store) error {
	err := b.Ensure(ctx)
	if err == nil {
		s.workers.Go(func() { s.openHistory(b) })
	}
	return err
}

func (s *store) write(w candidate.Write, running bool) {
	ctx, cancel := context.WithTimeout(s.ctx, s.Lease.Request)
	defer cancel()
	rev, outcome, err := s.bucket.Load().WriteSingleton(ctx, w)
	answer := candidate.Wrote{Outcome: outcome, Rev: rev}
	if outcome == policy.OutcomeUnknown {
		answer.Error = fmt.Sprint(err)
	}
	s.post(answer)
	s.endIfHopeless(err, running)
}

// endIfHopeless ends the candidate after an error that only an operator can fix. An owner keeps trying until
// its lease ends.
func (s *store) endIfHopeless(err error, running bool) {
	hopeless := []error{kv.ErrNoRights, kv.ErrForeignBucket, kv.ErrOtherCookie, kv.ErrOverlap, kv.ErrOldServer, kv.ErrNewer, nats.ErrConnectionClosed}
	if s.bucket.Load() == nil { // later, these errors are part of an outage
		hopeless = append(hopeless, kv.ErrNoSpace, kv.ErrRejected)
		if s.Store.Recreate {
			hopeless = append(hopeless, kv.ErrNoJetStream)
		}
	}
	if !running && slices.ContainsFunc(hopeless, func(e error) bool { return errors.Is(err, e) }) {
		s.post(candidate.Stop{Failure: candidate.End{Reason: candidate.GaveUp, Text: err.Error(), Hint: s.hint(err)}})
	}
}

func (s *store) hint(err error) string {
	if s.Hint != nil {
		return s.Hint(err)
	}
	return kv.Hint(err)
}

// append adds an event to the history. It retries until the candidate ends.
func (s *store) append(e audit.Event) {
	b := s.bucket.Load()                              // there are no events before the first Look
	for limit := time.Second; ; limit = startingMax { // an election can swallow a request, but a slow link needs more time
		ctx, cancel := context.WithTimeout(s.ctx, limit)
		_, err := kv.BindHistory(b).Append(ctx, e)
		if cancel(); err == nil || !bus.Sleep(s.ctx, appendPause) {
			return
		}
		if errors.Is(err, kv.ErrNoQuorum) && s.Store.Recreate { // perhaps the history was lost
			s.openHistory(b)
		}
	}
}

func (s *store) openHistory(b *kv.Store) {
	ctx, cancel := context.WithTimeout(s.ctx, startingMax)
	defer cancel()
	_, _ = kv.OpenHistory(ctx, b) // append tries again
}
