package notify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	waitingMax   = 1000             // notices in memory, from the time without a quorum
	bootMax      = time.Minute      // a machine that has just booted waits this long for its node
	journalSlack = 10 * time.Second // events from this long before an outage may be missing in the store
)

// eventSender sends single events.
type eventSender struct {
	*courier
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
}

// unconnected treats a node that does not boot as an outage.
func (s *eventSender) unconnected(ctx context.Context, since time.Time) {
	s.outageSince = since
	s.report(notice.Outage(nil, time.Since(since)-bootMax))
	s.sendDuringOutage(ctx)
}

func (s *eventSender) connected(c remote.Client) {
	s.client = c
	if !s.reported {
		s.outageSince = time.Time{}
	}
}

func (s *eventSender) step(ctx context.Context, _ bool) error {
	err := s.sendHistory(ctx)
	if err != nil && !isFinal(err) && ctx.Err() == nil {
		s.noteOutage(ctx, err)
		s.sendDuringOutage(ctx)
	}
	return err
}

// sendHistory sends the stored events that no process has sent yet. An error means that the store does not answer.
func (s *eventSender) sendHistory(ctx context.Context) error {
	history := s.client.History()
	if err := s.readCursor(ctx); err != nil {
		return err
	}
	s.noteRecovery()
	s.losses.report(ctx, s.client, s.read, s.Logger)
	for s.isReady() && s.rev != 0 && s.cursor.Free(s.Self, time.Since(s.seenAt)) {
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
func (s *eventSender) readCursor(ctx context.Context) error {
	c, rev, err := s.client.Store().ReadCursor(ctx, s.Name)
	if err != nil {
		return err
	}
	start := s.read // the bucket may have been lost
	if s.seenAt.IsZero() {
		if start, err = startOf(ctx, s.client, s.Name); err != nil {
			return err
		}
	}
	if c != nil && (!s.seenAt.IsZero() || c.Done == start) {
		s.learn(*c, rev)
		return nil
	}
	s.rev = rev
	ok, err := s.write(ctx, notice.Cursor{Done: start})
	if !ok {
		s.rev = 0
	}
	return err
}

func (s *eventSender) learn(c notice.Cursor, rev policy.Revision) {
	if s.seenAt.IsZero() {
		s.Logger.Info("ready: events from now on are kept until the receiver has them")
	}
	if c.Done != s.cursor.Done || s.seenAt.IsZero() {
		s.read = c.Done
		s.noteProgress()
	}
	if rev != s.rev || s.seenAt.IsZero() {
		s.seenAt = time.Now()
		s.keepPause(c)
	}
	s.cursor, s.rev = c, rev
}

// write reports false if another process has changed the cursor.
func (s *eventSender) write(ctx context.Context, c notice.Cursor) (bool, error) {
	rev, err := s.client.Store().WriteCursor(ctx, s.Name, c, s.rev)
	if err != nil || rev == 0 {
		return false, err
	}
	s.learn(c, rev)
	return true, nil
}

// sendStored reports whether this process has sent the event. The claim also records that the events before it are done.
func (s *eventSender) sendStored(ctx context.Context, e audit.Event, stored notice.Position) (bool, error) {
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
	err := s.send(ctx, notice.MessageOf(e), duplicate || notice.MayHaveComeEarly(e, stored))
	if err == nil || errors.Is(err, errMayHaveArrived) {
		s.tried = max(s.tried, e.Seq)
	}
	if err == nil {
		s.noteProgress()
		return true, nil
	}
	s.noteFailure(err)
	_, err = s.write(context.WithoutCancel(ctx), s.release(claim, duplicate, err))
	return false, err
}

// saveProgress ends this process's claim. It also moves the cursor past many unwanted events, so that nobody reads them again.
func (s *eventSender) saveProgress(ctx context.Context) (err error) {
	if s.read != s.cursor.Done && (s.cursor.By == s.Self || s.cursor.IsFarBehind(s.read)) {
		_, err = s.write(context.WithoutCancel(ctx), notice.Cursor{Done: s.read})
	}
	return err
}

// isUp asks the node itself. The status of another node may be a moment old.
func (s *eventSender) isUp(ctx context.Context, n node.Name) bool {
	doc, _ := s.client.FirstStatus(ctx, []node.Name{n}, time.Second/2)
	return doc != nil
}

// sendWaiting sends the events from before a time that this process keeps itself. It reports whether later events may follow.
// They may if the receiver has refused these for long: it may want only some types.
func (s *eventSender) sendWaiting(ctx context.Context, before time.Time) bool {
	for len(s.waiting) > 0 && !s.waiting[0].Time.After(before) {
		if s.send(ctx, notice.MessageOf(s.waiting[0]), true) != nil {
			return time.Since(s.waiting[0].Time) > notice.RefusalMax
		}
		s.waiting = s.waiting[1:]
	}
	return true
}

// sendDuringOutage sends the present loss of the quorum before all older events.
func (s *eventSender) sendDuringOutage(ctx context.Context) {
	if !s.isReady() {
		return
	}
	if i := s.presentLoss(); i > 0 {
		if s.send(ctx, notice.MessageOf(s.waiting[i]), true) != nil {
			return
		}
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
	s.sendWaiting(ctx, time.Now())
}

// presentLoss returns the index of the waiting notice about the present outage, or -1.
func (s *eventSender) presentLoss() int {
	return slices.IndexFunc(s.waiting, func(e audit.Event) bool { return e.Type == notice.QuorumLost && !e.Time.Before(s.outageSince) })
}

// report makes one notice for each outage. The text is empty if it is too early for that.
func (s *eventSender) report(text string) {
	if text != "" && !s.reported {
		s.reported, s.sentEarly, s.retryAt = true, audit.Seen{}, time.Time{}
		s.waiting, text = notice.DropEarlierOutages(s.waiting, text)
		s.keep(notice.QuorumLost, text)
	}
}

// keep adds a notice that is not in the history.
func (s *eventSender) keep(kind audit.EventType, text string) {
	s.waiting = append(s.waiting[max(len(s.waiting)-waitingMax+1, 0):], audit.Event{Time: time.Now(), Type: kind, Detail: text})
}

// noteOutage reports a lost quorum, and then the events that the nodes on this machine can't store.
func (s *eventSender) noteOutage(ctx context.Context, cause error) {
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

func (s *eventSender) noteRecovery() {
	if s.reported {
		if i := s.presentLoss(); i >= 0 {
			s.waiting[i].Detail = notice.PastOutage
		}
		s.keep(notice.QuorumBack, fmt.Sprintf("the quorum is back after %v", time.Since(s.outageSince).Round(time.Second)))
	}
	s.outageSince, s.reported = time.Time{}, false
}
