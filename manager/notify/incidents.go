package notify

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/audit/incident"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// incidentSender watches the status, keeps the Book in the store up to date, and sends its outbox.
type incidentSender struct {
	*courier
	client remote.Client
	losses losses
	watch  incident.Watch

	book   *incident.Book // nil until the store has answered
	rev    policy.Revision
	seenAt time.Time       // when rev was first seen
	read   notice.Position // the history has no new fact up to here; may be ahead of the Book
	sent   uint64          // the number of the last message that the receiver has taken from this process

	lookedAt time.Time
	rest     time.Duration // the shortest time between two statuses
	hasNews  bool

	outage *incident.Outage // nil: the store answers
}

func newIncidentSender(c *courier) *incidentSender {
	return &incidentSender{courier: c, watch: incident.Watch{App: c.Filter.App}, outage: loadOutage(c.outageFile())}
}

var (
	errNoQuorum = errors.New("the status shows no quorum")
	errOutrun   = errors.New("another process has changed the record")
)

func (s *incidentSender) unconnected(ctx context.Context, _ time.Time) {
	s.reportOutage(ctx, nil, ErrNoCluster)
}

func (s *incidentSender) connected(c remote.Client) { s.client = c }

func (s *incidentSender) step(ctx context.Context, news bool) error {
	s.hasNews = s.hasNews || news
	err := s.work(ctx)
	if err != nil && !errors.Is(err, errOutrun) && !isFinal(err) && ctx.Err() == nil {
		doc, _ := s.client.Status(ctx, "") // nil means that no node answers
		s.reportOutage(ctx, doc, err)
	}
	return err
}

func (s *incidentSender) work(ctx context.Context) error {
	age := time.Since(s.lookedAt)
	mustLook := s.outage != nil || age >= incident.LookEvery-pollEvery || s.hasNews && age >= s.rest
	if !mustLook && len(s.book.Outbox) == 0 {
		return nil
	}
	if err := s.readBook(ctx); err != nil {
		return err
	}
	if mustLook {
		if err := s.look(ctx); err != nil {
			return err
		}
	}
	return s.sendOutbox(ctx)
}

// readBook makes the first Book if there is none.
func (s *incidentSender) readBook(ctx context.Context) error {
	book, rev, err := s.client.Store().ReadBook(ctx, s.Name)
	if err != nil {
		return err
	}
	if s.book == nil {
		if s.read, err = startOf(ctx, s.client, s.Name); err != nil {
			return err
		}
	}
	switch {
	case book != nil:
		s.learn(*book, rev)
		return nil
	case s.book != nil: // the bucket has been lost
		s.rev = rev
		return s.write(ctx, *s.book)
	}
	s.rev = rev
	return s.write(ctx, incident.NewBook(time.Now(), s.read))
}

func (s *incidentSender) learn(b incident.Book, rev policy.Revision) {
	switch {
	case s.book == nil:
		s.Logger.Info("ready: messages from now on are kept until the receiver has them")
	case b.Done != s.book.Done:
		s.read = b.Done
	}
	if s.book != nil && b.Messages != s.book.Messages {
		s.noteProgress()
	}
	if s.book == nil || b.Cursor != s.book.Cursor { // after the progress, because the pause is about the next message
		s.keepPause(b.Cursor)
	}
	if rev != s.rev || s.book == nil {
		s.seenAt = time.Now()
	}
	s.book = &b
	s.rev = rev
}

func (s *incidentSender) write(ctx context.Context, b incident.Book) error {
	rev, err := s.client.Store().WriteBook(ctx, s.Name, b, s.rev)
	switch {
	case err != nil:
		return err
	case rev == 0:
		return errOutrun
	}
	s.learn(b, rev)
	return nil
}

// look reads the status and the history, and writes what follows from them.
func (s *incidentSender) look(ctx context.Context) error {
	began := time.Now()
	doc, err := s.status(ctx)
	if err != nil {
		return err
	}
	s.watch.Observe(new(requests.WithoutArguments(*doc)), time.Now())
	s.rest = max(pollEvery/2, 10*time.Since(began)) // a storm of events must not keep the nodes busy

	next := s.book.Clone()
	if s.outage != nil {
		s.outage.End(&next, s.Host, time.Now())
	}
	s.losses.report(ctx, s.client, s.read, s.Logger)
	read, err := s.readFacts(ctx, &next)
	if err != nil {
		return err
	}
	s.watch.Decide(&next)
	if !reflect.DeepEqual(next.Clone(), s.book.Clone()) || next.IsFarBehind(read) {
		next.Done = read
		if err := s.write(ctx, next); err != nil {
			return err
		}
	}
	s.read = read
	s.forgetOutage()
	s.lookedAt = began
	s.hasNews = false
	return nil
}

// status returns a status with a quorum. It is that of the Book's seer, if that node has one.
func (s *incidentSender) status(ctx context.Context) (*status.Document, error) {
	for _, preferred := range []node.Name{s.book.Seer, ""} {
		doc, err := s.client.Status(ctx, preferred)
		if err != nil || doc.Quorum.OK {
			return doc, err
		}
		if preferred == "" {
			break
		}
	}
	return nil, errNoQuorum
}

// readFacts adds the new facts to b, and returns the end of the history.
func (s *incidentSender) readFacts(ctx context.Context, b *incident.Book) (notice.Position, error) {
	filter := kv.EventFilter{Types: incident.FactTypes}
	for read := s.read; ; {
		part, err := s.client.History().After(ctx, read, filter)
		if err != nil || part.End == read {
			return read, err
		}
		if part.Lost > 0 {
			b.NoteGap(part.Lost)
		}
		for _, e := range part.Events {
			if s.watch.Concerns(e) {
				b.Note(e)
			}
		}
		read = part.End
	}
}

// sendOutbox claims one message after the other, and sends it.
func (s *incidentSender) sendOutbox(ctx context.Context) error {
	for ctx.Err() == nil {
		m, number, ok := s.book.Next()
		if ok && number == s.sent && s.book.By == s.Self { // the store has missed that
			if err := s.change(ctx, func(b *incident.Book) { b.Sent(number) }); err != nil {
				return err
			}
			continue
		}
		if !ok || !s.isReady() || !s.book.Free(s.Self, time.Since(s.seenAt)) {
			return nil
		}
		next := s.book.Clone()
		claim, duplicate := next.Claim(s.Self, next.Done, number)
		next.Cursor = claim
		if err := s.write(ctx, next); err != nil {
			return err
		}
		failure := s.send(ctx, m, duplicate)
		if failure == nil {
			s.sent = number
		} else {
			s.noteFailure(failure)
		}
		err := s.change(context.WithoutCancel(ctx), func(b *incident.Book) {
			if failure == nil {
				b.Sent(number)
			} else if b.By == s.Self {
				b.Cursor = s.release(b.Cursor, duplicate, failure)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// change repeats a change until it is written. Other processes add messages while this one sends.
func (s *incidentSender) change(ctx context.Context, apply func(*incident.Book)) error {
	for {
		next := s.book.Clone()
		apply(&next)
		if err := s.write(ctx, next); !errors.Is(err, errOutrun) {
			return err
		}
		if err := s.readBook(ctx); err != nil {
			return err
		}
	}
}

func (s *incidentSender) reportOutage(ctx context.Context, doc *status.Document, cause error) {
	if s.outage == nil {
		s.outage = incident.NewOutage(time.Now(), s.book, s.watch.IsDrained(s.client.Local))
		s.Logger.Warn("the cluster does not answer", "err", cause)
	}
	m, ok := s.outage.Message(doc, time.Now())
	if !ok || !s.isReady() {
		return
	}
	switch err := s.send(ctx, m, true); {
	case err == nil:
		s.outage.Sent(m)
		s.saveOutage()
	case errors.Is(err, errMayHaveArrived):
		s.outage.MayHaveSent(m)
	}
}
