// Package notify sends the events of a cluster to a receiver. policy/notice decides, and this package carries that out.
package notify

import (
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
	"github.com/regent/regent/policy/notice"
	"github.com/regent/regent/policy/status"
)

const (
	pollEvery    = time.Second
	retryMax     = 10 * time.Second // longest pause after a failed attempt
	waitingMax   = 1000             // notices in memory, from the time without a quorum
	skippedMax   = 1000             // the cursor is written after this many events that the receiver does not want
	journalSlack = 10 * time.Second // events from this long before an outage may be missing in the store
)

// Options describe one process of "regent notify".
type Options struct {
	Client   remote.Client // needs the cluster's own account
	Name     string        // processes with the same name share the work
	Self     policy.Nonce
	Host     string
	Filter   kv.EventFilter
	Receiver Receiver
	Logger   *slog.Logger
}

type sender struct {
	Options

	cursor notice.Cursor
	rev    policy.Revision
	seenAt time.Time       // when rev was first seen
	read   notice.Position // nothing is left to send up to here; may be ahead of the cursor

	outageSince time.Time // zero: the store answers
	reported    bool      // a notice has told of the outage
	waiting     []audit.Event
	sentEarly   audit.Seen // events from the nodes' own files

	retryAt time.Time
	pause   time.Duration
}

// Run sends events until ctx ends. It returns earlier only with an error that waiting can't fix.
func Run(ctx context.Context, o Options) error {
	s := &sender{Options: o, sentEarly: audit.Seen{}}
	bell := o.Client.NewBell()
	defer bell.Stop()
	for ctx.Err() == nil {
		switch err := s.sendHistory(ctx); {
		case errors.Is(err, kv.ErrNoRights), errors.Is(err, kv.ErrNewer):
			return err
		case ctx.Err() != nil:
		case err != nil:
			s.noteOutage(ctx, err)
		}
		s.sendWaiting(ctx)
		if bus.Sleep(ctx, pollEvery/10) {
			bell.Wait(ctx, pollEvery)
		}
	}
	return nil
}

// sendHistory sends the stored events that no process has sent yet. An error means that the store does not answer.
func (s *sender) sendHistory(ctx context.Context) error {
	history := s.Client.History()
	if err := s.readCursor(ctx, history); err != nil {
		return err
	}
	s.noteRecovery()
	for s.sendWaiting(ctx) && s.rev != 0 && s.cursor.Free(s.Self, time.Since(s.seenAt)) {
		part, err := history.After(ctx, s.read, s.Filter)
		if err != nil || part.End == s.read {
			return errors.Join(err, s.saveProgress(ctx))
		}
		if part.Lost > 0 {
			if ok, err := s.write(ctx, notice.Cursor{Done: part.Start}); !ok {
				return err
			}
			s.keep(notice.EventsLost, fmt.Sprintf("the history has dropped %s before they were sent", status.Counted(int(part.Lost), "event")))
			continue
		}
		for i, e := range part.Events {
			if ok, err := s.sendStored(ctx, e); !ok {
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
	c, rev, err := s.Client.Store().ReadCursor(ctx, s.Name)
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
		s.seenAt = time.Now()
	}
	s.cursor, s.rev = c, rev
}

// write reports false if another process has changed the cursor.
func (s *sender) write(ctx context.Context, c notice.Cursor) (bool, error) {
	rev, err := s.Client.Store().WriteCursor(ctx, s.Name, c, s.rev)
	if err != nil || rev == 0 {
		return false, err
	}
	s.learn(c, rev)
	return true, nil
}

// sendStored reports whether this process has sent the event. The claim also records that the events before it are done.
func (s *sender) sendStored(ctx context.Context, e audit.Event) (bool, error) {
	claim, duplicate := s.cursor.Claim(s.Self, s.read, e.Seq)
	if ok, err := s.write(ctx, claim); !ok {
		return false, err
	}
	err := s.send(ctx, e, duplicate || s.sentEarly[e.ID()])
	if err == nil {
		return true, nil
	}
	_, err = s.write(context.WithoutCancel(ctx), claim.Release(duplicate || errors.Is(err, errMayHaveArrived)))
	return false, err
}

// saveProgress ends this process's claim. It also moves the cursor past many unwanted events, so that nobody reads them again.
func (s *sender) saveProgress(ctx context.Context) (err error) {
	if s.read != s.cursor.Done && (s.cursor.By == s.Self || s.read.Seq >= s.cursor.Done.Seq+skippedMax || s.read.Time.Sub(s.cursor.Done.Time) > time.Hour) {
		_, err = s.write(context.WithoutCancel(ctx), notice.Cursor{Done: s.read})
	}
	return err
}

func (s *sender) send(ctx context.Context, e audit.Event, duplicate bool) error {
	ctx, cancel := context.WithTimeout(ctx, notice.SendMax)
	defer cancel()
	n := notice.New(string(s.Client.Service.Cluster), s.Host, e, duplicate)
	if err := s.Receiver(ctx, n); err != nil {
		s.pause = min(max(2*s.pause, pollEvery), retryMax)
		s.retryAt = time.Now().Add(s.pause)
		s.Logger.Warn("the receiver has not taken the event. It is kept, and sent again", "type", n.Type, "id", n.ID, "err", err)
		return err
	}
	s.pause = 0
	s.Logger.Info("sent", "type", n.Type, "id", n.ID, "app", n.App, "node", n.Node, "possible_duplicate", duplicate)
	return nil
}

// sendWaiting sends the notices that this process has made by itself. It reports whether more may be sent now.
func (s *sender) sendWaiting(ctx context.Context) bool {
	for time.Now().After(s.retryAt) && ctx.Err() == nil {
		if len(s.waiting) == 0 {
			return true
		}
		if s.send(ctx, s.waiting[0], true) == nil {
			s.waiting = s.waiting[1:]
		}
	}
	return false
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
	doc, _ := s.Client.Status(ctx, "")
	if text := notice.Outage(doc, time.Since(s.outageSince)); text != "" && !s.reported {
		s.reported, s.sentEarly = true, audit.Seen{}
		s.keep(notice.QuorumLost, text)
	}
	if doc == nil || !s.reported {
		return
	}
	doc.Nodes = slices.DeleteFunc(doc.Nodes, func(n status.Node) bool { return !slices.Contains(s.Client.NearNodes(), n.Name) })
	f := s.Filter
	f.Since = s.outageSince.Add(-journalSlack)
	events, _ := s.Client.HistoryFromNodes(ctx, doc, f, audit.FromJournal)
	for _, e := range events {
		if len(s.waiting) < waitingMax && !s.sentEarly[e.ID()] { // the others come from the store later
			s.waiting, s.sentEarly[e.ID()] = append(s.waiting, e), true
		}
	}
}

func (s *sender) noteRecovery() {
	if s.reported {
		s.keep(notice.QuorumBack, fmt.Sprintf("the quorum is back after %v", time.Since(s.outageSince).Round(time.Second)))
	}
	s.outageSince, s.reported = time.Time{}, false
}
