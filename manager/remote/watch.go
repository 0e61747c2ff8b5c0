package remote

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// Picture is the cluster at one time. Many readers share it, so don't change it.
type Picture struct {
	*status.Document // never nil; the pointer stays the same as long as nothing changes

	Headline explain.Headline
	Rows     []explain.Row
	Taken    time.Time // when a node last confirmed the document; zero: never
	Outdated bool      // no node answers. Headline says so
	Refused  bool      // the cause of that is the login
}

// lifetime is how long a picture is used if no event comes. A large status costs a node more, so it is read less often.
func (p Picture) lifetime() time.Duration {
	if p.Outdated || explain.Changes(p.Document) {
		return time.Second
	}
	size := len(p.Nodes)
	for i := range p.Apps {
		size += 3 + len(p.Apps[i].Candidates)
	}
	return min(3*time.Second+time.Duration(size)*4*time.Millisecond, 30*time.Second)
}

// outdated keeps the old document, and replaces its headline.
func (p Picture) outdated(cause error) Picture {
	p.Outdated = true
	p.Headline = explain.Headline{Tone: explain.Alarm, Title: "The cluster does not answer", Problems: []string{
		status.OneLine(cause.Error()) + ". Check the nodes and the network. Run: regent doctor",
	}}
	p.Refused = errors.Is(cause, bus.ErrRefused) || service.Code(cause) == service.CodeForbidden
	if p.Refused {
		p.Headline.Title = "The cluster refuses this login"
		p.Headline.Problems = []string{status.OneLine(cause.Error()) + ". The login may be revoked or expired. Ask somebody who has the cookie for a new one"}
	}
	if !p.Taken.IsZero() {
		p.Headline.Facts = []string{fmt.Sprintf("this picture is from %s, and may be wrong now", p.Taken.Format(status.TimeFormat))}
	}
	return p
}

// Watcher keeps a picture of the cluster for several readers. It does nothing while nobody looks.
type Watcher struct {
	Client

	refusal atomic.Pointer[error] // see Refused

	mu      sync.Mutex
	picture Picture
	asked   time.Time     // when the last request began
	asking  chan struct{} // closed when that request has ended
}

// NewWatcher returns a Watcher without a picture.
func NewWatcher(c Client) *Watcher {
	empty := &status.Document{Cluster: string(c.Service.Cluster), Zone: time.Local}
	return &Watcher{Client: c, picture: Picture{Document: empty}}
}

// Refused tells the Watcher that a server has refused the login. Until a node answers again, the picture names that as the cause.
func (w *Watcher) Refused(err error, _ time.Time) { w.refusal.Store(&err) }

// lookMax is how long a reader waits for a node. It is longer than the time in which the client tries the next node.
const lookMax = 3 * time.Second

// Look returns a picture that is at most maxAge old, or else an outdated one.
func (w *Watcher) Look(ctx context.Context, maxAge time.Duration) Picture {
	if !w.Service.Conn.IsConnected() { // the picture can't be confirmed, and asking costs nothing
		maxAge = 0
	}
	w.mu.Lock()
	if w.asking == nil && time.Since(w.asked) >= maxAge {
		w.asked, w.asking = time.Now(), make(chan struct{})
		go w.ask(context.WithoutCancel(ctx), w.picture)
	}
	asking, patience := w.asking, lookMax-time.Since(w.asked)
	w.mu.Unlock()
	if asking != nil {
		async.ReceiveWithin(ctx, asking, patience)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if asking != nil && w.asking == asking && !w.picture.Outdated {
		return w.picture.outdated(ErrNoAnswer)
	}
	return w.picture
}

func (w *Watcher) ask(ctx context.Context, p Picture) {
	preferred := p.Node
	if !p.Quorum.OK { // another node may know better
		preferred = ""
	}
	doc, err := w.Status(ctx, preferred)
	if refusal := w.refusal.Load(); err != nil && refusal != nil {
		err = *refusal
	}
	if err == nil {
		w.refusal.Store(nil)
		doc = new(requests.WithoutArguments(*doc)) // viewers may share this picture
	}
	switch {
	case err != nil:
		p = p.outdated(err)
	case p.Outdated || explain.Changes(doc) || !reflect.DeepEqual(doc, p.Document):
		p = Picture{Document: doc, Headline: explain.HeadlineOf(doc), Rows: explain.Rows(doc, time.Now()), Taken: time.Now()}
	default:
		p.Taken = time.Now()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.asking)
	w.picture, w.asking = p, nil
}

const (
	restMin   = 200 * time.Millisecond // between two calls of show(), however many events come
	settleMax = time.Second            // after an event, the store and the other nodes may need this long to show it
)

// Watch calls show() soon after each event, and at the latest after the time that show() has returned. It ends when ctx
// ends or that time is 0. news is true if the history may have grown.
func (w *Watcher) Watch(ctx context.Context, show func(p Picture, news bool) time.Duration) {
	events := w.NewBell()
	defer events.Stop()
	var p Picture
	for settling := 2; ctx.Err() == nil; settling = max(settling-1, 0) {
		began, hadQuorum := time.Now(), p.Document != nil && p.Quorum.OK && !p.Outdated
		wait := settleMax
		if settling > 0 {
			p = w.Look(ctx, restMin/2)
		} else {
			p = w.Look(ctx, p.lifetime())
			wait = p.lifetime()
		}
		if ctx.Err() != nil {
			return
		}
		if wait = min(wait, show(p, settling > 0 || !hadQuorum)); wait == 0 {
			return
		}
		rest := min(max(restMin, 4*time.Since(began)), lookMax) // a storm of events must not keep the nodes busy
		if bus.Sleep(ctx, rest) && events.Wait(ctx, wait-rest) {
			settling = 3
		}
	}
}

// Bell tells its reader that the cluster has written an event. Until the reader asks, it gets only one, so a storm of events costs nothing.
type Bell struct {
	conn     *nats.Conn
	subjects string
	rung     chan struct{}
	sub      *nats.Subscription
}

// NewBell returns a Bell that listens. Call Stop at the end.
func (c Client) NewBell() *Bell {
	b := &Bell{conn: c.Service.Conn, subjects: c.History().Subjects(), rung: make(chan struct{}, 1)}
	b.listen()
	return b
}

// listen ignores errors: without a subscription, the reader only learns of events later.
func (b *Bell) listen() {
	b.sub, _ = b.conn.Subscribe(b.subjects, func(*nats.Msg) { async.Offer(b.rung, struct{}{}) })
	_ = b.sub.AutoUnsubscribe(1)
}

// Wait reports whether an event has come since the last call, or comes within the limit.
func (b *Bell) Wait(ctx context.Context, limit time.Duration) bool {
	if !async.ReceiveWithin(ctx, b.rung, max(limit, time.Millisecond)) {
		return false
	}
	b.listen()
	const stored = 30 * time.Millisecond // the event is still on its way into the store
	return bus.Sleep(ctx, stored)
}

// Stop ends the subscription.
func (b *Bell) Stop() { _ = b.sub.Unsubscribe() }
