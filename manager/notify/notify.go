// Package notify (not for users) sends the incidents or the events of a cluster to a receiver. policy/audit/incident and
// policy/audit/notice decide, and this package carries that out.
package notify

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit/notice"
)

const pollEvery = time.Second

// Options describe one process of "regent notify".
type Options struct {
	Cluster string
	// Connect returns a client in the cluster's own account. Run tries again if the error wraps ErrNoCluster.
	Connect  func(context.Context) (remote.Client, error)
	Name     string // processes with the same name share the work
	Self     policy.Nonce
	Host     string
	Dir      string         // for what must outlast a restart without a quorum; may be empty
	Filter   kv.EventFilter // for incidents, only its App counts
	Receiver Receiver
	Logger   *slog.Logger

	Events bool // send single events, and no incidents
}

// ErrNoCluster means that no server can be reached.
var ErrNoCluster = errors.New("no cluster")

// sender is one of the two ways to send.
type sender interface {
	// unconnected is called after each failed attempt to connect.
	unconnected(ctx context.Context, since time.Time)
	connected(remote.Client)
	// step does what is due. news says that the cluster has written an event.
	step(ctx context.Context, news bool) error
}

// Run sends until ctx ends. It returns earlier only with an error that waiting can't fix.
func Run(ctx context.Context, o Options) error {
	c := newCourier(o)
	var s sender = newIncidentSender(c)
	if o.Events {
		s = &eventSender{courier: c}
	}
	client, err := connect(ctx, o, s)
	if err != nil || ctx.Err() != nil {
		return err
	}
	s.connected(client)
	stop := async.Start(ctx, func(ctx context.Context) { c.greetNodes(ctx, client) })
	defer stop()
	bell := client.NewBell()
	defer bell.Stop()
	for news := true; ctx.Err() == nil; {
		if err := s.step(ctx, news); isFinal(err) {
			return err
		}
		news = bus.Sleep(ctx, pollEvery/10) && bell.Wait(ctx, pollEvery)
	}
	return nil
}

func isFinal(err error) bool { return errors.Is(err, kv.ErrNoRights) || errors.Is(err, kv.ErrNewer) }

// connect waits for the cluster.
func connect(ctx context.Context, o Options, s sender) (remote.Client, error) {
	began := time.Now()
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		client, err := o.Connect(ctx)
		if !errors.Is(err, ErrNoCluster) {
			return client, err
		}
		if isFirst {
			o.Logger.Warn("waiting for the cluster", "err", err)
		}
		s.unconnected(ctx, began)
		bus.Sleep(ctx, pollEvery)
	}
	return remote.Client{}, nil
}

// greetNodes lets the check name a machine without a notifier, and a receiver that takes no messages.
func (c *courier) greetNodes(ctx context.Context, client remote.Client) {
	for ctx.Err() == nil {
		greeting := bus.Notifier{Host: c.Host, Nodes: client.Local, Process: c.Self, Refusal: c.refusal()}
		_ = bus.PublishNotifier(client.Service.Conn, client.Service.Cluster, greeting) // the next one follows soon
		bus.Sleep(ctx, bus.NotifierEvery)
	}
}

// startOf returns how far a receiver has had the history, as events or as incidents. A new receiver gets only what is new.
func startOf(ctx context.Context, c remote.Client, name string) (notice.Position, error) {
	cursor, _, err := c.Store().ReadCursor(ctx, name)
	if err != nil {
		return notice.Position{}, err
	}
	book, _, err := c.Store().ReadBook(ctx, name)
	switch {
	case err != nil:
		return notice.Position{}, err
	case book != nil && (cursor == nil || book.Done.Time.After(cursor.Done.Time)):
		return book.Done, nil
	case cursor != nil:
		return cursor.Done, nil
	}
	return c.History().End(ctx)
}
