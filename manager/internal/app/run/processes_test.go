package run

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy"
)

// lonelyNode is an Owner without a network.
type lonelyNode struct {
	proc.Transport
	system *proc.System
}

func (n lonelyNode) Processes() *proc.System { return n.system }

// withWorker returns a runner whose app starts a process, which returns some time after its context has ended.
func withWorker(t *testing.T, a *script, lingers time.Duration) Go {
	system, err := proc.New(proc.Options{Node: "n1@h", RunID: "run", Transport: lonelyNode{}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(system.Start())
	start := a.start
	a.start = func(ctx context.Context, s Start) error {
		_, err := s.Processes.Go(func(ctx context.Context, _ *proc.Self) error {
			<-ctx.Done()
			time.Sleep(lingers)
			a.note("worker gone")
			return nil
		})
		if err != nil || start == nil {
			return err
		}
		return start(ctx, s)
	}
	if a.run == nil {
		a.run = func(ctx context.Context) error { <-ctx.Done(); return nil }
	}
	return Go{New: func() Application { return a }, Owner: lonelyNode{system: system}, StopTimeout: time.Second, Abort: func(error) { a.note("abort") }}
}

func TestProcessesEndWithTheInstance(t *testing.T) {
	failure, kill := errors.New("failure"), func(i *Instance) { i.Kill(nil) }
	stopped := []string{"start", "prep_stop", "worker gone", "stop"}
	for name, c := range map[string]struct {
		app     *script
		phases  []policy.Phase
		end     func(*Instance)
		lingers time.Duration
		want    []string
	}{
		"stop":           {app: &script{}, end: (*Instance).Stop, want: stopped},
		"fencing":        {app: &script{}, end: kill, want: []string{"start", "worker gone"}},
		"return":         {app: &script{run: func(context.Context) error { time.Sleep(time.Second); return nil }}, want: stopped},
		"crash":          {app: &script{run: func(context.Context) error { time.Sleep(time.Second); panic("crash") }}, want: stopped},
		"failed start":   {app: &script{start: func(context.Context, Start) error { return failure }}, want: []string{"start", "worker gone"}},
		"panic in start": {app: &script{start: func(context.Context, Start) error { panic("crash") }}, want: []string{"start", "worker gone"}},
		"failed phase": {
			app: &script{phase: func(context.Context, policy.Phase) error { return failure }}, phases: []policy.Phase{{Name: "init"}},
			want: []string{"start", "phase init ", "worker gone"},
		},
		"stuck at a stop": {app: &script{}, end: (*Instance).Stop, lingers: time.Hour, want: []string{"start", "prep_stop", "abort", "worker gone"}},
		"stuck at a kill": {app: &script{}, end: kill, lingers: time.Hour, want: []string{"start", "abort", "worker gone"}},
	} {
		t.Run(name, func(t *testing.T) {
			in(t, func(t *testing.T) {
				i := withWorker(t, c.app, max(c.lingers, KillGrace/2)).Start(Start{Phases: slices.Clone(c.phases)})
				if c.end != nil {
					<-i.Started()
					c.end(i)
				}
				<-i.Gone()
				c.app.expect(t, c.want...)
			})
		})
	}
}
