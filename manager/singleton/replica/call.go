package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/singleton/function"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/status"
)

// How is a function called, and how is it stopped?

// serve is the tenure of a function of Go: one call.
func (r *Replica) serve(ctx context.Context, f Function, t *function.Tenure) candidate.Ended {
	s := r.start(f, t)
	if t.From != "" {
		s.StartType = policy.StartFailover
		s.From = t.From
	}
	end := r.call(ctx, f, t, s)
	if end.cause != nil {
		return r.stopped()
	}
	why := reasonOf(end.err)
	t.Report(candidate.Returned{Ended: policy.TimeOf(time.Now()), Error: why})
	return candidate.Ended{Outcome: candidate.Failed, Text: "has crashed: " + why}
}

// stopped ends a tenure with its replica. Package function corrects the result if the lease is lost.
// A stop that the program has not asked for fails the check, unless another replica takes over.
func (r *Replica) stopped() candidate.Ended {
	if why := context.Cause(r.stopping); why != nil && !errors.Is(why, errAsked) {
		return candidate.Ended{Outcome: candidate.Killed, Text: "was stopped, because its replica can't go on: " + reasonOf(why)}
	}
	return candidate.Ended{Outcome: candidate.Succeeded, Text: "was stopped with its replica", Requested: true}
}

func (r *Replica) start(f Function, t *function.Tenure) run.Start {
	return run.Start{App: policy.App(f.Name), Node: r.node, Epoch: t.Epoch, StartType: policy.StartNormal}
}

// ending says how a call has ended.
type ending struct {
	err   error
	cause error // why the function was told to return; nil: it has ended by itself
}

// call calls the function once, and stops it when the replica stops.
func (r *Replica) call(values context.Context, f Function, t *function.Tenure, s run.Start) ending {
	ctx, cancel := context.WithCancelCause(values)
	defer cancel(nil)
	endSupervision := async.Start(values, func(untilReturn context.Context) { r.supervise(untilReturn, f, cancel) })
	defer endSupervision()
	err := t.Call(ctx, func(ctx context.Context) <-chan error {
		return run.Call(f.Name, r.log, func() error { return f.Code(ctx, s) })
	})
	if !t.HasLease() {
		return ending{err, run.ErrFenced}
	}
	return ending{err, context.Cause(ctx)}
}

// supervise ends a call when the replica stops. The lease is renewed all the while.
func (r *Replica) supervise(untilReturn context.Context, f Function, cancel context.CancelCauseFunc) {
	if !async.Receive(untilReturn, r.stopping.Done()) {
		return
	}
	limit := r.timing.StopTimeout()
	if f.IsJob { // nobody repeats a run, so it may finish first
		async.ReceiveWithin(untilReturn, r.closed, limit)
	}
	if r.conn.IsClosed() {
		cancel(fmt.Errorf("%w: %w", run.ErrFenced, nats.ErrConnectionClosed))
	} else {
		cancel(run.ErrStopped)
	}
	if async.Sleep(untilReturn, limit) {
		r.late.Enforce(f.Name, fmt.Sprintf("the function %s has not returned within %v after it was told to stop", f.Name, limit))
	}
}

// reasonMax limits the bytes of an error in a record, which must fit into the smallest max_payload.
const reasonMax = 200

func reasonOf(err error) string {
	if err.Error() == "" { // an empty reason would mean a success
		err = errors.New("an error without a text")
	}
	text := status.OneLine(err.Error())
	if len(text) <= reasonMax {
		return text
	}
	return strings.ToValidUTF8(text[:reasonMax-len("…")], "") + "…"
}
