// Package notify (not for users) sends the events of a cluster to a receiver. policy/audit/notice decides, and this package
// carries that out.
package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	pollEvery    = time.Second
	retryMax     = 10 * time.Second // longest pause after a failed attempt
	waitingMax   = 1000             // notices in memory, from the time without a quorum
	skippedMax   = 1000             // the cursor is written after this many events that the receiver does not want
	bootMax      = time.Minute      // a machine that has just booted waits this long for its node
	journalSlack = 10 * time.Second // events from this long before an outage may be missing in the store
)

// Options describe one process of "regent notify".
type Options struct {
	Cluster string
	// Connect returns a client in the cluster's own account. Run tries again if the error wraps ErrNoCluster.
	Connect  func(context.Context) (remote.Client, error)
	Name     string // processes with the same name share the work
	Self     policy.Nonce
	Host     string
	Filter   kv.EventFilter
	Receiver Receiver
	Logger   *slog.Logger

	OnlyTrouble bool // leave out the events for which notice.IsNeedless holds
}

// ErrNoCluster means that no server can be reached.
var ErrNoCluster = errors.New("no cluster")

type sender struct {
	Options
	client remote.Client
	losses losses

	cursor notice.Cursor
	rev    policy.Revision
	seenAt time.Time       // when rev was first seen
	read   notice.Position // nothing is left to send up to here; may be ahead of the cursor
	tried  uint64          // of the events that this process has claimed, the receiver has none with a higher sequence

	outageSince time.Time     // zero: the store answers
	reported    bool          // this process has made a notice of the outage
	waiting     []audit.Event // events that this process keeps itself; the oldest first
	sentEarly   audit.Seen    // events from the nodes' own files

	retryAt      time.Time
	quietUntil   time.Time // the receiver wants nothing before this time
	pause        time.Duration
	refusedSince map[string]time.Time // by the ID of the notice
}

func newSender(o Options) *sender { return &sender{Options: o, refusedSince: map[string]time.Time{}} }

// Run sends events until ctx ends. It returns earlier only with an error that waiting can't fix.
func Run(ctx context.Context, o Options) error {
	s := newSender(o)
	if err := s.connect(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	bell := s.client.NewBell()
	defer bell.Stop()
	for ctx.Err() == nil {
		switch err := s.sendHistory(ctx); {
		case errors.Is(err, kv.ErrNoRights), errors.Is(err, kv.ErrNewer):
			return err
		case ctx.Err() != nil:
		case err != nil:
			s.noteOutage(ctx, err)
			s.sendDuringOutage(ctx)
		}
		if bus.Sleep(ctx, pollEvery/10) {
			bell.Wait(ctx, pollEvery)
		}
	}
	return nil
}

// connect waits for the cluster. If the node of this machine does not boot, that is an outage too.
func (s *sender) connect(ctx context.Context) (err error) {
	for began := time.Now(); ctx.Err() == nil; bus.Sleep(ctx, pollEvery) {
		if s.client, err = s.Connect(ctx); !errors.Is(err, ErrNoCluster) {
			if !s.reported {
				s.outageSince = time.Time{}
			}
			return err
		}
		if s.outageSince.IsZero() {
			s.outageSince = began
			s.Logger.Warn("waiting for the cluster", "err", err)
		}
		s.report(notice.Outage(nil, time.Since(began)-bootMax))
		s.sendDuringOutage(ctx)
	}
	return nil
}

// sendHistory sends the stored events that no process has sent yet. An error means that the store does not answer.
func (s *sender) sendHistory(ctx context.Context) error {
	history := s.client.History()
	if err := s.readCursor(ctx, history); err != nil {
		return err
	}
	s.noteRecovery()
	if err := s.losses.report(ctx, s.client, s.read); err != nil && ctx.Err() == nil { // that must not hold up the other events
		s.Logger.Warn("could not check the singletons", "err", err)
	}
	for time.Now().After(s.retryAt) && time.Now().After(s.quietUntil) && s.rev != 0 && s.cursor.Free(s.Self, time.Since(s.seenAt)) {
		part, err := history.After(ctx, s.read, s.Filter)
		if err != nil {
			return err
		}
		if part.End == s.read {
			err := s.saveProgress(ctx)
			s.sendWaiting(ctx, time.Now())
			return err
		}
		if part.Lost > 0 {
			if ok, err := s.write(ctx, notice.Cursor{Done: part.Start}); !ok {
				return err
			}
			s.keep(notice.EventsLost, fmt.Sprintf("the history has dropped %s before they were sent", status.Counted(int(part.Lost), "event")))
			continue
		}
		for i, e := range part.Events {
			if !s.sendWaiting(ctx, e.Time) {
				return s.saveProgress(ctx)
			}
			if ok, err := s.sendStored(ctx, e, part.Positions[i]); !ok {
				return err
			}
			s.read = part.Positions[i]
		}
		s.read = part.End
	}
	return nil
}

// readCursor makes the first cursor if there is none. A new receiver gets only new events.
func (s *sender) readCursor(ctx context.Context, history *kv.History) error {
	c, rev, err := s.client.Store().ReadCursor(ctx, s.Name)
	switch {
	case err != nil:
		return err
	case c != nil:
		s.learn(*c, rev)
		return nil
	}
	start := s.read // the bucket may have been lost
	if s.seenAt.IsZero() {
		if start, err = history.End(ctx); err != nil {
			return err
		}
	}
	s.rev = rev
	ok, err := s.write(ctx, notice.Cursor{Done: start})
	if !ok {
		s.rev = 0
	}
	return err
}

func (s *sender) learn(c notice.Cursor, rev policy.Revision) {
	if s.seenAt.IsZero() {
		s.Logger.Info("ready: events from now on are kept until the receiver has them")
	}
	if c.Done != s.cursor.Done || s.seenAt.IsZero() {
		s.read = c.Done
	}
	if rev != s.rev || s.seenAt.IsZero() {
		if s.seenAt = time.Now(); c.PauseMS > 0 {
			s.quietUntil = s.seenAt.Add(min(time.Duration(c.PauseMS)*time.Millisecond, notice.PauseMax))
		}
	}
	s.cursor, s.rev = c, rev
}

// write reports false if another process has changed the cursor.
func (s *sender) write(ctx context.Context, c notice.Cursor) (bool, error) {
	rev, err := s.client.Store().WriteCursor(ctx, s.Name, c, s.rev)
	if err != nil || rev == 0 {
		return false, err
	}
	s.learn(c, rev)
	return true, nil
}

// sendStored reports whether this process has sent or skipped the event. The claim also records that the events before it are done.
func (s *sender) sendStored(ctx context.Context, e audit.Event, stored notice.Position) (bool, error) {
	if needless, err := s.isNeedless(ctx, e); err != nil {
		return false, err
	} else if needless {
		return s.skip(ctx, e, stored)
	}
	cursor := s.cursor
	if cursor.By == s.Self { // a change of the store's leader may have swallowed the release, or the answer to the claim
		cursor = cursor.Release(cursor.Tried <= s.tried)
	}
	claim, duplicate := cursor.Claim(s.Self, s.read, e.Seq)
	if duplicate {
		s.tried = max(s.tried, e.Seq)
	}
	if ok, err := s.write(ctx, claim); !ok {
		return false, err
	}
	if e.Type == audit.NodeDown && s.isUp(ctx, e.Node) {
		e.Detail += "; the node is up again now"
	}
	err := s.send(ctx, e, duplicate || notice.MayHaveComeEarly(e, stored))
	if err == nil || errors.Is(err, errMayHaveArrived) {
		s.tried = max(s.tried, e.Seq)
	}
	if err == nil {
		return true, nil
	}
	released := claim.Release(duplicate || errors.Is(err, errMayHaveArrived))
	released.PauseMS = max(time.Until(s.quietUntil), 0).Milliseconds()
	_, err = s.write(context.WithoutCancel(ctx), released)
	return false, err
}

// saveProgress ends this process's claim. It also moves the cursor past many unwanted events, so that nobody reads them again.
func (s *sender) saveProgress(ctx context.Context) (err error) {
	if s.read != s.cursor.Done && (s.cursor.By == s.Self || s.read.Seq >= s.cursor.Done.Seq+skippedMax || s.read.Time.Sub(s.cursor.Done.Time) > time.Hour) {
		_, err = s.write(context.WithoutCancel(ctx), notice.Cursor{Done: s.read})
	}
	return err
}

// isUp asks the node itself. The status of another node may be a moment old.
func (s *sender) isUp(ctx context.Context, n node.Name) bool {
	doc, _ := s.client.FirstStatus(ctx, []node.Name{n}, time.Second/2)
	return doc != nil
}

// send tries once. If the receiver has not taken the event for long, but takes a stand-in, the event counts as sent.
// All attempts together take at most notice.SendMax, so that the claim lasts.
func (s *sender) send(ctx context.Context, e audit.Event, duplicate bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, notice.SendMax)
	defer cancel()
	id := notice.IDOf(e)
	s.refusedSince[id] = cmp.Or(s.refusedSince[id], time.Now())
	overdue := time.Since(s.refusedSince[id]) > notice.RefusalMax
	first := ctx
	if overdue { // leave time for the stand-in
		first, cancel = context.WithTimeout(ctx, notice.SendMax/2)
		defer cancel()
	}
	if err = s.attempt(first, e, duplicate); err != nil && overdue || errors.Is(err, errBadEvent) {
		delete(s.refusedSince, id) // if the stand-in fails too, the whole receiver is down
		if s.attempt(ctx, notice.StandIn(e), duplicate) == nil {
			_ = s.attempt(ctx, e, duplicate || errors.Is(err, errMayHaveArrived)) // the receiver may just have come back
			err = nil
		}
	}
	if err != nil {
		s.pause = min(max(2*s.pause, pollEvery), retryMax)
		s.retryAt = time.Now().Add(s.pause)
		return err
	}
	s.pause = 0
	clear(s.refusedSince)
	return nil
}

func (s *sender) attempt(ctx context.Context, e audit.Event, duplicate bool) error {
	if left := time.Until(s.quietUntil); left > 0 {
		return retryAfter(left)
	}
	n := notice.New(s.Cluster, s.Host, e, time.Now(), duplicate)
	err := s.Receiver(ctx, n)
	if pause, ok := errors.AsType[retryAfter](err); ok {
		s.quietUntil = time.Now().Add(time.Duration(pause))
	}
	if err != nil {
		s.Logger.Warn("the receiver has not taken the event", "type", n.Type, "id", n.ID, "err", err)
	} else {
		s.Logger.Info("sent", "type", n.Type, "id", n.ID, "app", n.App, "node", n.Node, "possible_duplicate", duplicate)
	}
	return err
}

// sendWaiting sends the events from before a time that this process keeps itself. It reports whether later events may follow.
// They may if the receiver has refused these for long: it may want only some types.
func (s *sender) sendWaiting(ctx context.Context, before time.Time) bool {
	for len(s.waiting) > 0 && !s.waiting[0].Time.After(before) {
		if s.send(ctx, s.waiting[0], true) != nil {
			return time.Since(s.waiting[0].Time) > notice.RefusalMax
		}
		s.waiting = s.waiting[1:]
	}
	return true
}

// sendDuringOutage sends the present loss of the quorum before all older events.
func (s *sender) sendDuringOutage(ctx context.Context) {
	if time.Now().Before(s.retryAt) || time.Now().Before(s.quietUntil) {
		return
	}
	if i := s.presentLoss(); i > 0 {
		if s.send(ctx, s.waiting[i], true) != nil {
			return
		}
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
	s.sendWaiting(ctx, time.Now())
}

// presentLoss returns the index of the waiting notice about the present outage, or -1.
func (s *sender) presentLoss() int {
	return slices.IndexFunc(s.waiting, func(e audit.Event) bool { return e.Type == notice.QuorumLost && !e.Time.Before(s.outageSince) })
}

// report makes one notice for each outage. The text is empty if it is too early for that.
func (s *sender) report(text string) {
	if text != "" && !s.reported {
		s.reported, s.sentEarly, s.retryAt = true, audit.Seen{}, time.Time{}
		s.waiting, text = notice.DropEarlierOutages(s.waiting, text)
		s.keep(notice.QuorumLost, text)
	}
}

// keep adds a notice that is not in the history.
func (s *sender) keep(kind audit.EventType, text string) {
	s.waiting = append(s.waiting[max(len(s.waiting)-waitingMax+1, 0):], audit.Event{Time: time.Now(), Type: kind, Detail: text})
}

// noteOutage reports a lost quorum, and then the events that the nodes on this machine can't store.
func (s *sender) noteOutage(ctx context.Context, cause error) {
	if s.outageSince.IsZero() {
		s.outageSince = time.Now()
		s.Logger.Warn("the store does not answer", "err", cause)
	}
	doc, _ := s.client.Status(ctx, "")
	if s.report(notice.Outage(doc, time.Since(s.outageSince))); doc == nil || !s.reported {
		return
	}
	doc.Nodes = slices.DeleteFunc(doc.Nodes, func(n status.Node) bool { return !slices.Contains(s.client.NearNodes(), n.Name) })
	f := s.Filter
	f.Since = s.outageSince.Add(-journalSlack)
	events, _ := s.client.HistoryFromNodes(ctx, doc, f, audit.FromJournal)
	for _, e := range events {
		if len(s.waiting) < waitingMax && !s.sentEarly[e.ID()] && notice.MaySendEarly(e, time.Now()) { // the others come from the store later
			s.waiting, s.sentEarly[e.ID()] = append(s.waiting, e), true
		}
	}
}

func (s *sender) noteRecovery() {
	if s.reported {
		if i := s.presentLoss(); i >= 0 {
			s.waiting[i].Detail = notice.PastOutage
		}
		s.keep(notice.QuorumBack, fmt.Sprintf("the quorum is back after %v", time.Since(s.outageSince).Round(time.Second)))
	}
	s.outageSince, s.reported = time.Time{}, false
}
