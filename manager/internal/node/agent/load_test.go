package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/kvtest"
)

// slowStore applies writes slowly, one at a time. It finishes a write even if the caller has stopped
// waiting.
type slowStore struct {
	*kvtest.Memory
	write time.Duration
	mu    sync.Mutex
	free  time.Time // when all queued writes are finished
}

func (s *slowStore) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	s.mu.Lock()
	if now := time.Now(); s.free.Before(now) {
		s.free = now
	}
	s.free = s.free.Add(s.write)
	wait := time.Until(s.free)
	s.mu.Unlock()
	type result struct {
		rev     policy.Revision
		outcome policy.Outcome
		err     error
	}
	done := make(chan result, 1)
	time.AfterFunc(wait, func() {
		rev, outcome, err := s.Memory.CAS(context.WithoutCancel(ctx), w)
		done <- result{rev, outcome, err}
	})
	select {
	case r := <-done:
		return r.rev, r.outcome, r.err
	case <-ctx.Done():
		return 0, policy.OutcomeUnknown, context.Cause(ctx)
	}
}

// manyApps configures a node with n apps that start at boot.
func (r *rig) manyApps(n int) func(*setup) {
	return func(o *setup) {
		o.Machine.Apps = nil
		for i := range n {
			s := r.spec
			s.App = policy.App(fmt.Sprintf("app%04d", i))
			o.Machine.Apps = append(o.Machine.Apps, machine.AppConfig{App: s.App, Spec: &s, Defined: true, Type: policy.Temporary, Start: true})
		}
	}
}

func allRun(s *machine.Status) bool {
	return len(s.Apps) > 0 && !slices.ContainsFunc(s.Apps, func(a status.App) bool { return a.State != status.AppRunning })
}

// Writing the claims of many apps takes longer than the lease lasts. So a lease renewal must not queue
// behind those writes.
func TestManyClaimsDoNotCostTheLease(t *testing.T) {
	inBubble(t, func(r *rig) {
		slow := &slowStore{Memory: r.store, write: 10 * time.Millisecond}
		begin := time.Now()
		n := r.boot("n1@h", r.manyApps(300), func(o *setup) { o.Store = slow })
		n.await(r.t, "all apps run", allRun)
		if took := time.Since(begin); took < 2*lease.TTL {
			r.t.Fatalf("took %v: no load", took)
		}
		if slices.Contains(n.events.types(), "fenced") {
			r.t.Error("the node lost its lease")
		}
	})
}

// A node that postponed its writes would send them all at once later. Renewals would wait behind them, and the
// apps that need other apps would wait, too.
func TestLargeFailoverKeepsTheLeaseAndDelaysNoDependant(t *testing.T) {
	inBubble(t, func(r *rig) {
		slow := &slowStore{Memory: r.store}
		withDependant := func(o *setup) {
			o.Store, o.Logger = slow, slog.New(slog.DiscardHandler)
			o.Machine.Apps[1].After = []policy.App{o.Machine.Apps[0].App}
		}
		n1 := r.boot("n1@h", r.manyApps(300), withDependant)
		n1.await(r.t, "all apps run", allRun)
		n2 := r.boot("n2@h", r.manyApps(300), withDependant)
		time.Sleep(5 * time.Second)
		slow.mu.Lock()
		slow.write = 5 * time.Millisecond
		slow.mu.Unlock()
		n1.stop()
		time.Sleep(15 * time.Second)
		began := map[policy.App]time.Time{}
		n2.apps.mu.Lock()
		for _, i := range n2.apps.all {
			began[i.told.App] = i.begin
		}
		n2.apps.mu.Unlock()
		if lag := began["app0001"].Sub(began["app0000"]); lag < 0 || lag > time.Second {
			r.t.Errorf("an app has started %v after the app that it needs", lag)
		}
		if slices.Contains(n2.events.types(), "fenced") || !allRun(n2.Status()) {
			r.t.Error("the new owner has lost its lease, or does not run all apps")
		}
	})
}

// A status that is very slow to build delays neither the kill of an app nor the next status.
func TestSlowStatusDoesNotDelayTheFence(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		<-n.idle // pretend that a status is being built from now on
		before := n.Status()
		r.store.Down(true)
		begin := time.Now()
		i := n.apps.last()
		<-i.ended
		if d := i.end.Sub(begin); d > lease.Fence() || !errors.Is(i.cause, run.ErrFenced) {
			r.t.Errorf("fenced after %v by %v, the fence is %v", d, i.cause, lease.Fence())
		}
		if n.Status() != before {
			r.t.Error("another status was made meanwhile")
		}
		changed := *n.changed.Load()
		n.idle <- struct{}{}
		<-changed
		if s := n.Status(); s.Session != "" || n.runs(s) {
			r.t.Errorf("the next status is of before the end: %+v", s)
		}
	})
}

// When a call returns, the status must already show the call's effect, even with many concurrent
// calls.
func TestStatusIsCurrentWhenACallReturns(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h", r.manyApps(100), func(o *setup) {
			for i := range o.Machine.Apps {
				o.Machine.Apps[i].Start = false
			}
		})
		var calls sync.WaitGroup
		for i := range 100 {
			calls.Go(func() {
				app := policy.App(fmt.Sprintf("app%04d", i))
				if err := n.Call(r.t.Context(), machine.Command{Verb: machine.VerbStart, App: app}); err != nil {
					r.t.Errorf("start %s: %v", app, err)
				}
				if s := n.Status(); s.Apps[i].State != status.AppRunning {
					r.t.Errorf("%s was started and is %s", app, s.Apps[i].State)
				}
			})
		}
		calls.Wait()
	})
}
