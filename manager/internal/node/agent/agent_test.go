package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/kvtest"
)

func TestAppGetsItsArguments(t *testing.T) {
	for args, want := range map[string][]byte{`{"a":1}`: []byte(`{"a":1}`), "": nil} {
		inBubble(t, func(r *rig) {
			n := r.boot("n1@h", func(o *setup) { o.Config.Apps = []config.App{{Name: myapp, Args: args}} })
			n.startApp(r.t)
			if got := []byte(n.apps.last().told.Args); !reflect.DeepEqual(got, want) {
				r.t.Errorf("arguments %q, want %q", got, want)
			}
		})
	}
}

// The node answers calls, publishes its status, and stops its apps before it closes its session.
func TestNodeLifecycleFromStartToShutdown(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		s := n.await(r.t, "running", n.runs)
		if s.Apps[0].Epoch != 1 || s.Session == "" || !s.Trusted {
			r.t.Errorf("status %+v", s)
		}
		told := n.apps.last().told
		if told.Node != "n1@h" || told.Epoch != 1 || told.Session != s.Session || told.StartType != policy.StartNormal {
			r.t.Errorf("the app was told %+v", told)
		}
		n.Shutdown(5)
		if e := r.ends(n, time.Second); e.Code != 5 {
			r.t.Errorf("exit %+v", e)
		}
		i := n.apps.last()
		<-i.ended
		if !errors.Is(i.cause, run.ErrStopped) {
			r.t.Errorf("the app ended by %v, not by a stop", i.cause)
		}
		cell, err := r.store.Read(r.t.Context(), policy.NodeKey("n1@h"))
		if err != nil || cell.Node.State != policy.SessionClosed {
			r.t.Errorf("session %+v, %v", cell.Node, err)
		}
		if b := r.bus.last(); b.Phase != machine.PhaseLeft {
			r.t.Errorf("last words %+v", b)
		}
		want := []string{"node_up", "claimed", "app_starting", "app_started", "app_stopping", "app_stopped", "node_left"}
		got := slices.DeleteFunc(n.events.types(), func(s string) bool { return !slices.Contains(want, s) })
		if !slices.Equal(got, want) {
			r.t.Errorf("history %v, want %v", got, want)
		}
		if st := n.Stats(); st != (Stats{}) {
			r.t.Errorf("lost %+v", st)
		}
		if err := n.Call(r.t.Context(), machine.Command{Verb: machine.VerbStart, App: myapp}); !errors.Is(err, ErrEnded) {
			r.t.Errorf("a call to a node that has ended: %v", err)
		}
		<-n.done
	})
}

func TestCancelingContextStopsNodeGracefully(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		n.stop()
		if e := r.ends(n, time.Second); e.Code != 0 {
			r.t.Errorf("exit %+v", e)
		}
		if i := n.apps.last(); !errors.Is(i.cause, run.ErrStopped) {
			r.t.Errorf("the app ended by %v", i.cause)
		}
	})
}

func TestNodeStopsEvenIfTheStoreIsDown(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		r.store.Down(true)
		n.events.mu.Lock()
		n.events.down = true
		n.events.mu.Unlock()
		n.stop()
		begin := time.Now()
		if e := r.ends(n, time.Minute); e.Code != 0 {
			r.t.Errorf("exit %+v", e)
		}
		if d := time.Since(begin); d > 2*lease.Request+flushMax+sleepMax {
			r.t.Errorf("took %v", d)
		}
		if st := n.Stats(); st.EventsLost == 0 {
			r.t.Error("lines that are not in the history were not counted")
		}
	})
}

func TestEventsQueueInOrderWhileStoreIsDown(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.events.mu.Lock()
		n.events.refuse = 5
		n.events.mu.Unlock()
		for i := range 3 {
			n.Note(audit.Event{Type: audit.Config, Detail: fmt.Sprint(i)})
		}
		time.Sleep(6 * appendRetry)
		n.stop()
		r.ends(n, time.Second)
		var details strings.Builder
		for _, h := range n.events.lines {
			if h.Type == audit.Config {
				details.WriteString(h.Detail)
			}
		}
		if details.String() != "012" || n.Stats().EventsLost != 0 {
			r.t.Errorf("config lines %q, lost %d", details.String(), n.Stats().EventsLost)
		}
		n.Note(audit.Event{Type: audit.Config}) // after the node has ended, the event is dropped without a panic
	})
}

// The history lets a failover go first, but a steady stream of events must not hold it back for ever.
func TestHistoryWaitsForTheEndOfABurst(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		time.Sleep(time.Second)
		before := len(n.events.types())
		noteFor := func(d time.Duration) (stored int) {
			for begun := time.Now(); time.Since(begun) < d; time.Sleep(audit.BurstGap / 2) {
				n.Note(audit.Event{Type: audit.Config})
			}
			return len(n.events.types()) - before
		}
		if stored := noteFor(audit.BurstMax / 2); stored > 0 {
			r.t.Errorf("%d events were stored during a short burst", stored)
		}
		if noteFor(audit.BurstMax) == 0 {
			r.t.Error("no event was stored during a long burst")
		}
		time.Sleep(audit.BurstMax)
		before = len(n.events.types())
		if n.Note(audit.Event{Type: audit.AppStopped}); noteFor(2*audit.BurstGap) == 0 {
			r.t.Error("the end of an instance waits for the end of a burst")
		}
		time.Sleep(audit.BurstMax)
		n.Note(audit.Event{Type: audit.Config})
		if time.Sleep(2 * audit.BurstGap); n.Stats().EventsWaiting > 0 {
			r.t.Errorf("a single event still waits after %v", 2*audit.BurstGap)
		}
	})
}

func TestEventsOfAFailoverReachADistantStore(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.events.mu.Lock()
		n.events.roundTrip = 600 * time.Millisecond
		n.events.mu.Unlock()
		for _, e := range audit.ReportDeath("n2@h", policy.Death{Session: "s", Proof: policy.ProofWarden}) {
			n.Note(e)
		}
		for range 2 * appendTogether {
			n.Note(audit.Event{Type: audit.Claimed})
		}
		if time.Sleep(15 * time.Second); n.Stats().EventsWaiting > 0 {
			r.t.Errorf("%d events still wait", n.Stats().EventsWaiting)
		}
	})
}

func TestHistoryIsBounded(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h", func(o *setup) { o.Logger = slog.New(slog.DiscardHandler) })
		n.events.mu.Lock()
		n.events.down = true
		n.events.mu.Unlock()
		for range 3 {
			for range historyMax {
				n.Note(audit.Event{Type: audit.Config})
			}
			synctest.Wait()
		}
		if st := n.Stats(); st.EventsLost < 2*historyMax || st.EventsLost > 2*historyMax+2 || st.EventsWaiting != historyMax {
			r.t.Errorf("%+v", st)
		}
		n.events.mu.Lock()
		n.events.down = false
		n.events.mu.Unlock()
		time.Sleep(time.Minute)
		n.Note(audit.Event{Type: audit.Config, Detail: "after"})
		time.Sleep(audit.BurstMax)
		synctest.Wait()
		lines := n.events.lines
		last := lines[len(lines)-1]
		if st := n.Stats(); last.Detail != "after" || last.Lost != st.EventsLost || st.EventsWaiting != 0 {
			r.t.Errorf("after the outage %+v, %+v", last, st)
		}
		for i, l := range lines[:len(lines)-1] {
			if l.N != uint64(i+1) || l.Lost != 0 || l.Mono == 0 || l.Time.IsZero() || l.Process == "" || l.By == "" || l.Clock == "" {
				r.t.Fatalf("line %d is %+v", i, l)
			}
		}
		if last.N != uint64(len(lines))+last.Lost {
			r.t.Errorf("number %d after %d lines and %d lost ones", last.N, len(lines)-1, last.Lost)
		}
	})
}

// Events reach the history even if nobody reads the log.
func TestStuckLogDoesNotBlockTheHistory(t *testing.T) {
	inBubble(t, func(r *rig) {
		stuck := make(chan struct{})
		n := r.boot("n1@h", func(o *setup) { o.Logger = slog.New(slog.NewTextHandler(blocked(stuck), nil)) })
		for range logMax + 100 {
			n.Note(audit.Event{Type: audit.Config})
		}
		time.Sleep(time.Minute)
		if st := n.Stats(); st.EventsWaiting != 0 || st.EventsLost != 0 || len(n.history.toLog) < logMax-1 {
			r.t.Errorf("%+v", st)
		}
		close(stuck)
	})
}

// blocked is a writer that waits until its channel is closed.
type blocked chan struct{}

func (b blocked) Write(p []byte) (int, error) {
	<-b
	return len(p), nil
}

func TestCallEndsWithItsContext(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n2@h") // n2 will wait for n1, which has higher priority and is up but has not started the app
		r.boot("n1@h")
		n.await(r.t, "both up", func(s *machine.Status) bool { return len(s.Nodes) == 2 && s.Session != "" })
		cause := errors.New("enough")
		ctx, cancel := context.WithTimeoutCause(r.t.Context(), 5*time.Second, cause)
		defer cancel()
		err := n.Call(ctx, machine.Command{Verb: machine.VerbStart, App: myapp})
		if !errors.Is(err, cause) {
			r.t.Errorf("call: %v", err)
		}
		n.calls.Range(func(id, _ any) bool { r.t.Errorf("call %v is still kept", id); return true })
		// The abandoned start request stays in effect. Once n1 starts the app too, the app is started
		// on both nodes.
		r.nodes["n1@h"].startApp(r.t)
		s := n.await(r.t, "runs on n1", r.nodes["n1@h"].runs)
		if len(s.Apps[0].StartedOn) != 2 {
			r.t.Errorf("started on %v", s.Apps[0].StartedOn)
		}
	})
}

// The event loop must not block on a caller that has stopped waiting, even if the call gets several
// answers.
func TestAbandonedCallDoesNotBlockTheLoop(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.await(r.t, "up", func(s *machine.Status) bool { return s.Session != "" })
		answer := make(chan error, 1)
		n.calls.Store(machine.CallID(77), caller{answer: answer})
		for range 3 {
			n.Post(machine.Command{ID: 77, Verb: machine.VerbLoad, App: myapp})
			n.Post(machine.Command{ID: 78, Verb: machine.VerbLoad, App: myapp})
		}
		synctest.Wait()
		if len(answer) != 1 {
			r.t.Errorf("%d answers", len(answer))
		}
	})
}

func TestRefusedCallsSayWhy(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		err := n.Call(r.t.Context(), machine.Command{Verb: machine.VerbStop, App: "other"})
		if refusal, ok := errors.AsType[*machine.Refusal](err); !ok || refusal.Kind != machine.RefuseNotLoaded {
			r.t.Errorf("stop of an unknown app: %v", err)
		}
		n.startApp(r.t)
		err = n.Call(r.t.Context(), machine.Command{Verb: machine.VerbStart, App: myapp})
		if refusal, ok := errors.AsType[*machine.Refusal](err); !ok || refusal.Kind != machine.RefuseAlreadyStarted {
			r.t.Errorf("second start: %v", err)
		}
	})
}

// If the node answers and then exits, the caller must still get the answer.
func TestCallReturnsAnswerSentJustBeforeExit(t *testing.T) {
	for range 100 { // both channels are ready, and select picks one at random
		n := &Agent{inbox: newInbox(), done: make(chan struct{})}
		go func() {
			for {
				if c, ok := n.calls.Load(machine.CallID(1)); ok {
					c.(caller).answer <- nil
					close(n.done)
					return
				}
			}
		}()
		if err := n.Call(t.Context(), machine.Command{}); err != nil {
			t.Fatal(err)
		}
	}
}

// The node gets no session until the bucket's identity is on its disk. It retries if the disk is full.
func TestFailedDiskWriteIsRetried(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h", func(o *setup) { o.disk.full = true })
		n.await(r.t, "says so", func(s *machine.Status) bool {
			return len(s.Waiting) == 1 && strings.Contains(s.Waiting[0], "data directory")
		})
		time.Sleep(3 * time.Second)
		if s := n.Status(); s.Session != "" {
			r.t.Errorf("session %q without memory", s.Session)
		}
		n.disk.set(func(d *fakeDisk) { d.full = false })
		n.startApp(r.t)
		n.disk.set(func(d *fakeDisk) {
			for i := range len(d.at) - 1 {
				if pause := d.at[i+1].Sub(d.at[i]); i < 4 && pause < 400*time.Millisecond {
					r.t.Errorf("tried again after %v", pause)
				}
			}
			if last := d.saved[len(d.saved)-1]; last.Apps[0].Allotted != 1 {
				r.t.Errorf("epoch 1 runs, on disk is %+v", last)
			}
		})
	})
}

func TestOnlyTheNewestQueuedStateIsSaved(t *testing.T) {
	n := &loop{toDisk: make(chan machine.Remember, 1)}
	for i := range machine.RequestID(100) {
		n.perform(t.Context(), machine.Remember{Req: i})
	}
	if r := <-n.toDisk; r.Req != 99 {
		t.Errorf("kept request %d", r.Req)
	}
}

// A blocked heartbeat send must not block the event loop. Otherwise the app would keep running after
// the lease ends.
func TestStuckBusDoesNotDelayTheFence(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		stuck := make(chan struct{})
		r.bus.set(func(b *bus) { b.stuck = stuck })
		time.Sleep(30 * time.Second)
		i := n.apps.last()
		if n.Stats().Unsent == 0 || !n.runs(n.Status()) {
			r.t.Errorf("stats %+v, status %+v", n.Stats(), n.Status())
		}
		begin := time.Now()
		r.store.Down(true)
		<-i.ended
		if d := i.end.Sub(begin); d > lease.Fence() || d < (lease.Fence()-lease.Renew).Truncate(time.Millisecond) || !errors.Is(i.cause, run.ErrFenced) {
			r.t.Errorf("fenced after %v by %v, the fence is %v", d, i.cause, lease.Fence())
		}
		n.stop()
		if e := r.ends(n, 5*time.Second); e.Code != 0 {
			r.t.Errorf("exit %+v", e)
		}
		close(stuck)
	})
}

// blockedLog is a log handler that blocks, as if nobody read the output.
type blockedLog struct {
	slog.Handler
	stuck chan struct{}
}

func (l blockedLog) Handle(context.Context, slog.Record) error { <-l.stuck; return nil }

func TestBlockedLogDoesNotDelayTheFence(t *testing.T) {
	inBubble(t, func(r *rig) {
		log := blockedLog{slog.NewTextHandler(io.Discard, nil), make(chan struct{})}
		n := r.boot("n1@h", func(o *setup) { o.Logger = slog.New(log) })
		n.startApp(r.t)
		begin := time.Now()
		r.store.Down(true)
		i := n.apps.last()
		<-i.ended
		if d := i.end.Sub(begin); d > lease.Fence() {
			r.t.Errorf("fenced after %v, the fence is %v", d, lease.Fence())
		}
		close(log.stuck)
	})
}

// If the store fails immediately, the node pauses between retries.
func TestRefusedConnectionsCauseNoBusyLoop(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		var writes atomic.Int64
		r.store.Script(func(policy.Write) kvtest.Fault { writes.Add(1); return kvtest.FaultNoRequest })
		time.Sleep(time.Second)
		if w := writes.Load(); w == 0 || w > int64(time.Second/unknownPause) {
			r.t.Errorf("%d writes in a second", w)
		}
	})
}

func TestAppStartsAlthoughTheBusIsDown(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.bus.down = true
		n := r.boot("n1@h")
		n.startApp(r.t)
	})
}

// The node loses its lease while the store is down. Then it returns with a new session and a new
// epoch.
func TestNodeRejoinsAfterLosingItsLease(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		before := n.Status()
		r.store.Down(true)
		<-n.apps.last().ended
		n.await(r.t, "no session", func(s *machine.Status) bool { return s.Session == "" })
		r.store.Down(false)
		s := n.await(r.t, "runs again", func(s *machine.Status) bool { return n.runs(s) && s.Session != "" })
		if s.Session == before.Session || s.Apps[0].Epoch <= before.Apps[0].Epoch || n.apps.count() != 2 {
			r.t.Errorf("before %+v, now %+v", before, s)
		}
	})
}

// Go's timers stand still while the machine is suspended. So the event loop must check the clock soon
// after the machine resumes.
func TestSuspendIsNoticedSoonAfterResume(t *testing.T) {
	// Try several offsets, because a heartbeat that happens to be due would wake the loop and hide a
	// bug.
	for offset := time.Duration(0); offset < lease.Heartbeat; offset += lease.Heartbeat / 8 {
		inBubble(t, func(r *rig) {
			n := r.boot("n1@h")
			n.startApp(r.t)
			time.Sleep(time.Second + offset)
			i := n.apps.last()
			r.clock.boot.Add(int64(time.Minute))
			begin := time.Now()
			<-i.ended
			if d := i.end.Sub(begin); d > lease.Late || !errors.Is(i.cause, run.ErrFenced) {
				r.t.Errorf("ended after %v by %v", d, i.cause)
			}
			n.await(r.t, "runs again", func(s *machine.Status) bool { return n.runs(s) && s.Apps[0].Epoch == 2 })
		})
	}
}

// The boot clock and the wall clock both stop while a virtual machine is paused. Afterwards only the
// wall clock jumps forward.
func TestWallClockJumpKillsTheApp(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h")
		n.startApp(r.t)
		r.clock.wall.Add(-int64(time.Hour)) // a jump backwards has no effect
		time.Sleep(time.Second)
		if n.apps.count() != 1 || !n.runs(n.Status()) {
			r.t.Fatalf("status after a clock set back: %+v", n.Status())
		}
		r.clock.wall.Add(int64(time.Minute))
		i := n.apps.last()
		select {
		case <-i.ended:
		case <-time.After(time.Minute):
			r.t.Fatal("runs on")
		}
		if !errors.Is(i.cause, run.ErrFenced) {
			r.t.Errorf("ended by %v", i.cause)
		}
	})
}

// A virtual machine is paused briefly, many times. When the lease ends, the machine's clock has counted
// only half of the lease.
func TestShortVMPausesCountTowardsTheLease(t *testing.T) {
	inBubble(t, func(r *rig) {
		var cut atomic.Bool
		n := r.boot("n1@h", func(o *setup) { o.Store = cutStore{r.store, &cut} })
		n.startApp(r.t)
		cut.Store(true)
		off := r.clock.Wall()
		for range 27 {
			r.clock.wall.Add(int64(90 * time.Millisecond))
			select {
			case <-n.apps.last().ended:
				return
			case <-time.After(100 * time.Millisecond):
			}
			if up := time.Duration(r.clock.Wall()-off) * time.Millisecond; up > lease.Fence()+lease.Late {
				r.t.Fatalf("runs %v after the last renewal, and may for %v", up, lease.Fence())
			}
		}
	})
}

// NTP steps the wall clocks of all machines. The app must keep running.
func TestNTPTimeStepStopsNoApp(t *testing.T) {
	inBubble(t, func(r *rig) {
		n1, n2 := r.boot("n1@h"), r.boot("n2@h")
		n1.startApp(r.t)
		n2.startApp(r.t)
		for _, step := range []time.Duration{500 * time.Millisecond, -500 * time.Millisecond, 500 * time.Millisecond} {
			r.clock.wall.Add(int64(step))
			time.Sleep(5 * time.Second)
		}
		if n1.apps.count() != 1 || n2.apps.count() != 0 || !n1.runs(n1.Status()) {
			r.t.Errorf("%d starts on n1, %d on n2, status %+v", n1.apps.count(), n2.apps.count(), n1.Status())
		}
	})
}

// The node sets the kernel's kill timer before an app runs. It extends the timer at each lease
// renewal, and clears it on exit.
func TestKillTimerIsArmedBeforeAnAppRuns(t *testing.T) {
	inBubble(t, func(r *rig) {
		last := &lastResort{}
		r.start = func(*manual) {
			if at := last.armed(); at <= r.clock.Now() {
				r.t.Errorf("an app starts at %v with the last resort armed for %v", r.clock.Now(), at)
			}
		}
		n := r.boot("n1@h", func(o *setup) { o.KillAt = last.Arm })
		n.await(r.t, "up", func(s *machine.Status) bool { return s.Session != "" })
		if at := last.armed(); at != 0 {
			r.t.Errorf("armed for %v with nothing to end", at)
		}
		n.startApp(r.t)
		first := last.armed()
		time.Sleep(10 * time.Second)
		left := last.armed().Sub(r.clock.Now())
		if moved := last.armed().Sub(first); moved < 9*time.Second || left > lease.Fence()+lease.Late {
			r.t.Errorf("moved by %v, %v ahead", moved, left)
		}
		n.stop()
		r.ends(n, 5*time.Second)
		if at := last.armed(); at != 0 {
			r.t.Errorf("armed for %v after the end", at)
		}
	})
}

// The event loop must drop its state for each instance that has ended, including crashed instances.
func TestCrashLoopLeaksNoInstances(t *testing.T) {
	inBubble(t, func(r *rig) {
		crashes := 0
		r.start = func(m *manual) {
			if crashes++; crashes <= 50 {
				m.quit <- errors.New("crash")
			}
		}
		n := r.boot("n1@h", func(o *setup) {
			o.Machine.Apps[0].Restart = policy.Restart{Max: 1000, Within: time.Hour, Backoff: time.Millisecond}
		})
		n.startApp(r.t)
		for n.apps.count() < 51 {
			time.Sleep(time.Second)
		}
		n.await(r.t, "runs", n.runs)
		n.stop()
		r.ends(n, 5*time.Second)
		if len(n.loop.instances) != 0 {
			r.t.Errorf("%d runs are left", len(n.loop.instances))
		}
	})
}

func TestFailedStartSaysWhy(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.start = func(m *manual) { m.fail = errors.New("no database") }
		n := r.boot("n1@h")
		err := n.Call(r.t.Context(), machine.Command{Verb: machine.VerbStart, App: myapp})
		if refusal, ok := errors.AsType[*machine.Refusal](err); !ok || refusal.Kind != machine.RefuseFailed || !strings.Contains(refusal.Reason, "no database") {
			r.t.Errorf("start: %v", err)
		}
	})
}

func TestAppWithoutRunnerFailsToStart(t *testing.T) {
	inBubble(t, func(r *rig) {
		n := r.boot("n1@h", func(o *setup) {
			o.Runners = nil
		})
		err := n.Call(r.t.Context(), machine.Command{Verb: machine.VerbStart, App: myapp})
		if err == nil || !strings.Contains(err.Error(), "the app has no command, and no Go program has registered it") {
			r.t.Errorf("start: %v", err)
		}
	})
}

// An app's error text must fit into a record.
func TestErrorsOfAppsAreTruncated(t *testing.T) {
	inBubble(t, func(r *rig) {
		long := strings.Repeat("ä", 1<<20)
		n := r.boot("n1@h")
		n.startApp(r.t)
		n.apps.last().quit <- errors.New(long)
		n.await(r.t, "ended", func(s *machine.Status) bool { return s.Apps[0].State == status.AppStopped })
		cell, err := r.store.Read(r.t.Context(), policy.AppKey(myapp))
		if err != nil || len(cell.App.Error) > 2*textMax {
			r.t.Errorf("error of %d bytes, %v", len(cell.App.Error), err)
		}
		n.stop()
		r.ends(n, time.Second)
		for _, h := range n.events.lines {
			if len(h.Detail) > textMax+len("…") {
				r.t.Errorf("%s: detail of %d bytes", h.Type, len(h.Detail))
			}
		}
	})
}

func TestTakeoverWaitsForTheOldInstance(t *testing.T) {
	inBubble(t, func(r *rig) {
		n1, n2 := r.boot("n1@h"), r.boot("n2@h")
		var wg sync.WaitGroup
		for _, n := range r.nodes {
			wg.Go(func() { n.startApp(r.t) })
		}
		wg.Wait()
		n2.await(r.t, "runs on n1", n1.runs)
		if err := n2.Call(r.t.Context(), machine.Command{Verb: machine.VerbTakeover, App: myapp}); err != nil {
			r.t.Fatal(err)
		}
		old, told := n1.apps.last(), n2.apps.last().told
		if told.StartType != policy.StartTakeover || told.From != "n1@h" {
			r.t.Errorf("the new instance was told %+v", told)
		}
		if old.end.After(n2.apps.last().begin) {
			r.t.Error("the new one began before the old one had ended")
		}
	})
}

func TestInvariantErrorIncludesInputsAndStatus(t *testing.T) {
	var err error
	func() {
		defer func() { err, _ = recover().(error) }()
		status := func() machine.Status { return machine.Status{Session: "s-1"} }
		panicOnBug(fmt.Errorf("%w: two of them", machine.ErrInvariant), []machine.Input{machine.Disconnected{Node: "n2@h"}}, status)
	}()
	for _, want := range []string{"two of them", "machine.Disconnected", "n2@h", "Session:s-1"} {
		if !errors.Is(err, machine.ErrInvariant) || !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %s", want, err)
		}
	}
}

func TestInboxDropsHeartbeatsOnly(t *testing.T) {
	b := newInbox()
	for range heartbeatsMax + 10 {
		b.post(machine.Heard{})
	}
	b.post(machine.Tick{})
	if evs := b.take(); len(evs) != heartbeatsMax+1 || b.dropped.Load() != 10 {
		t.Errorf("%d events, %d lost", len(evs), b.dropped.Load())
	}
	b.post(machine.Heard{})
	if evs := b.take(); len(evs) != 1 || b.dropped.Load() != 10 {
		t.Errorf("after take: %d events, %d lost", len(evs), b.dropped.Load())
	}
	b.close()
	b.post(machine.Tick{})
	if evs := b.take(); len(evs) != 0 {
		t.Errorf("after close: %d events", len(evs))
	}
}

// The inbox wakes its reader whenever an input is added.
func TestInboxWakesTheLoop(t *testing.T) {
	const posts = 1000
	b := newInbox()
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range posts {
				b.post(machine.Tick{})
			}
		})
	}
	for taken := 0; taken < 4*posts; {
		select {
		case <-b.wake:
			taken += len(b.take())
		case <-time.After(time.Minute):
			t.Fatalf("asleep with %d of %d taken", taken, 4*posts)
		}
	}
	wg.Wait()
}
