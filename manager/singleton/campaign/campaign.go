// Package campaign (not for users) runs one candidate of a singleton. policy/candidate makes all decisions, and this package
// carries them out. Programs use package singleton instead.
package campaign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

// Work is what a candidate runs. Deadlines are times of samehost.Boottime. The methods must not block.
type Work interface {
	// Prepare says whether Start may follow soon. Nothing of the work may run yet.
	Prepare(soon bool)
	// Start starts the work. From another goroutine it reports Started, and then Ended when nothing of the work is left.
	Start(s candidate.Start, deadline time.Duration, report func(candidate.Input))
	// SetDeadline moves the time at which the work must be killed, even if this process is frozen.
	SetDeadline(deadline time.Duration)
}

// Options describe a candidate.
type Options struct {
	candidate.Config // see NewConfig

	Conn  *nats.Conn
	Store kv.Options // with Recreate, the candidate creates the bucket if it is missing
	Note  func(candidate.Note)
	Team  *Team // nil: the candidate is alone

	Hint func(error) string // says what to do about an error of the store; nil: kv.Hint, which names flags of the command regent
}

// NewConfig checks a name and a lease, and returns the configuration of a new candidate in this process.
func NewConfig(name string, lease time.Duration) (candidate.Config, error) {
	app, err := policy.ParseApp(name)
	host, _ := os.Hostname()
	id := uuid.NewString()
	c := candidate.Config{
		Name: app, Process: policy.Nonce(id), Lease: policy.NewLease(lease, 0), NewID: uuid.NewString, Clock: cmp.Or(samehost.ClockID(), id),
		Self: candidate.NameOf(os.Getpid(), cmp.Or(notInHost.ReplaceAllString(host, "-"), "localhost")),
	}
	if err == nil && (lease < time.Second || lease > policy.TTLMax) {
		err = fmt.Errorf("the lease must be between 1s and %v, not %v", policy.TTLMax, lease)
	}
	return c, err
}

var notInHost = lazy.Compile(`[^A-Za-z0-9_.-]`)

// Failure ends a candidate at once if it is the cause of the candidate's context. The work is killed.
type Failure candidate.End

func (f Failure) Error() string { return f.Text }

// Run runs a candidate until it ends. When ctx ends, a standby ends at once. An owner keeps its lease until
// the work has ended, so the caller must stop the work.
func Run(ctx context.Context, o Options, work Work) candidate.End {
	if failure, ok := errors.AsType[Failure](context.Cause(ctx)); ok {
		return candidate.End(failure)
	}
	o.Team = cmp.Or(o.Team, &Team{})
	c := &campaign{Options: o, work: work, inputs: make(chan candidate.Input, 64), warnings: make(chan candidate.Note, 1)}
	o.Team.Lock()
	c.machine = candidate.New(o.Config, now())
	o.Team.Unlock()
	stopped := ctx.Done()
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	c.store, c.history, c.hellos, c.notes = &store{campaign: c, wasLimited: errors.Is(o.Conn.LastError(), nats.ErrMaxSubscriptionsExceeded)}, newQueue(), newQueue(), newQueue()
	defer c.close()
	unsubscribe, err := bus.SubscribeHellos(o.Conn, bus.Cluster(o.Store.Cluster), o.Name, func(h candidate.Hello) { c.post(h) })
	if err != nil {
		return candidate.End{Reason: candidate.GaveUp, Text: "subscribe: " + err.Error()}
	}
	defer unsubscribe()
	connection := o.Conn.StatusChanged(nats.CONNECTED, nats.CLOSED)
	defer o.Conn.RemoveStatusListener(connection)
	wake := time.NewTimer(0)
	for {
		var inputs []candidate.Input
		select {
		case in := <-c.inputs:
			inputs = append(inputs, in)
		case note := <-c.warnings:
			c.notes.add(func() { c.Note(note) })
		case <-connection:
			inputs = append(inputs, candidate.Reconnected{})
		case <-stopped:
			failure, _ := errors.AsType[Failure](context.Cause(ctx))
			inputs, stopped = append(inputs, candidate.Stop{Failure: candidate.End(failure)}), nil
		case <-wake.C:
		}
		if end, ended := c.step(inputs); ended {
			return end
		}
		if o.Replica != nil && c.machine.Deadline() == 0 && o.Conn.IsClosed() { // no release can succeed, and the program waits for its error
			return candidate.End{Reason: candidate.GaveUp, Text: nats.ErrConnectionClosed.Error()}
		}
		wake.Reset(c.machine.Wake() - samehost.Boottime())
	}
}

type campaign struct {
	Options
	work    Work
	machine *candidate.Machine
	inputs  chan candidate.Input
	store   *store

	history, hellos, notes *queue
	warnings               chan candidate.Note // from workers, which may outlive the queues

	ctx     context.Context // ends when Run returns
	cancel  context.CancelFunc
	workers sync.WaitGroup
}

func now() candidate.Time {
	return candidate.Time{Boot: samehost.Boottime() + 1, Wall: policy.TimeOf(time.Now())} // above 0 on every system
}

func (c *campaign) post(in candidate.Input) { async.Send(c.ctx, c.inputs, in) }

func (c *campaign) step(inputs []candidate.Input) (_ candidate.End, ended bool) {
	before := c.machine.Deadline()
	c.Team.Lock()
	actions := c.machine.Step(now(), inputs...)
	c.Team.Unlock()
	deadline := c.machine.Deadline()
	if before != 0 && deadline != 0 && deadline != before {
		c.work.SetDeadline(deadline)
	}
	for _, a := range actions {
		switch a := a.(type) {
		case candidate.Look:
			c.workers.Go(func() { c.store.look(a, deadline != 0) })
		case candidate.Write:
			c.workers.Go(func() { c.store.write(a, deadline != 0) })
		case candidate.Start:
			c.work.Start(a, deadline, c.post)
		case candidate.Hello:
			c.hellos.add(func() { bus.PublishHello(c.Conn, bus.Cluster(c.Store.Cluster), c.Name, a) })
		case candidate.Emit:
			c.history.add(func() { c.store.append(a.Event) })
		case candidate.Note:
			c.notes.add(func() { c.Note(a) })
		case candidate.End:
			return a, true
		}
	}
	c.work.Prepare(c.machine.MayStartSoon())
	return candidate.End{}, false
}

func (c *campaign) close() {
	c.work.Prepare(false)
	limit, cancel := context.WithTimeout(c.ctx, flushMax)
	defer cancel()
	for _, q := range []*queue{c.hellos, c.notes, c.history} {
		q.close(limit)
	}
	if c.Conn.IsConnected() {
		_ = c.Conn.FlushWithContext(limit) // the last Hello
		async.ReceiveWithin(c.ctx, c.history.done, lastEventsMax-flushMax)
	}
	c.cancel()
	c.workers.Wait()
	_ = c.store.changes.Unsubscribe() // a nil subscription only returns an error
}
