package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/bubble"
)

// bench is the node and the store of an hourly job in Go. Its virtual time begins at midnight.
type bench struct {
	*Jobs
	t        *testing.T
	schedule policy.Schedule
	body     run.Go

	mu                             sync.Mutex
	takes                          time.Duration
	runErr, problem, readErr, dirt error
	hangs                          bool
	retry                          job.Retry
	payloadMax                     int // 0: none
	stored                         job.Stored
	seen                           []string
}

func onBench(t *testing.T, test func(*bench)) {
	bubble.Test(t, func(t *testing.T) {
		b := &bench{t: t, schedule: policy.Schedule{Cron: "@hourly"}, takes: time.Minute, stored: job.Stored{Bucket: "b"}}
		b.Jobs = New(Settings{
			Open: func() (Store, error) { return b, nil }, Log: slog.New(slog.DiscardHandler),
			Post: func(machine.Input) { b.see("idle") }, Note: func(e audit.Event) { b.see("%s%s %s", map[bool]string{true: "again "}[e.Repeat], e.Type, e.Detail) },
			Retry:   func(policy.App) job.Retry { return get(b, &b.retry) },
			AllTold: func() bool { return true }, InGroup: func(policy.App) bool { return false },
			Problem: func(policy.App) error { return get(b, &b.problem) },
		})
		b.body = run.Go{StopTimeout: time.Second, Cleanup: b, New: func() run.Application {
			return run.Func(func(ctx context.Context, s run.Start) error {
				b.see("run %s", s.Due.Format("15:04"))
				async.Sleep(ctx, get(b, &b.takes))
				return get(b, &b.runErr)
			})
		}}
		test(b)
	})
}

func get[T any](b *bench, field *T) T { b.mu.Lock(); defer b.mu.Unlock(); return *field }

func set[T any](b *bench, field *T, value T) { b.mu.Lock(); defer b.mu.Unlock(); *field = value }

func (b *bench) see(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seen = append(b.seen, fmt.Sprintf(format, args...))
}

func (b *bench) WatchedJob(policy.App) *job.Record { return get(b, &b.stored).Record }

func (b *bench) ReadJob(context.Context, policy.App) (job.Stored, error) {
	return get(b, &b.stored), get(b, &b.readErr)
}

func (b *bench) WriteJob(ctx context.Context, r job.Record, expect policy.Revision) (policy.Revision, error) {
	if value, _ := json.Marshal(r); b.payloadMax > 0 && len(value) > b.payloadMax {
		return 0, kv.ErrTooLarge
	}
	if get(b, &b.hangs) || expect != get(b, &b.stored).Rev {
		async.Sleep(ctx, 5*time.Second)
		return 0, kv.ErrNoAnswer
	}
	set(b, &b.stored, job.Stored{Record: &r, Rev: expect + 1, Bucket: "b"})
	return expect + 1, nil
}

func (b *bench) Arrange(i *run.Instance, _ run.Start) (func() error, error) {
	return func() error { i.MarkDetached(); time.Sleep(time.Second); return b.Retry() }, get(b, &b.problem)
}

func (b *bench) Retry() error { return get(b, &b.dirt) }

func (b *bench) start() *run.Instance {
	i := b.Start(machine.StartApp{Schedule: b.schedule}, b.body, run.Start{App: "report", Node: "n@h"}, func() bool { return true })
	b.t.Cleanup(func() { i.Kill(nil); <-i.Done() })
	synctest.Wait()
	return i
}

// until lets the time pass, and checks all that has happened meanwhile.
func (b *bench) until(clock string, patterns ...string) {
	b.t.Helper()
	at, _ := time.Parse(time.DateTime, "2000-01-01 "+clock+":30")
	time.Sleep(time.Until(at))
	synctest.Wait()
	if seen := strings.Join(get(b, &b.seen), "\n"); !regexp.MustCompile("^" + strings.Join(patterns, "\n") + "$").MatchString(seen) {
		b.t.Fatalf("until %s:\n%s\nwant %q", clock, seen, patterns)
	}
	set(b, &b.seen, nil)
}

func (b *bench) wantTrouble(want job.Outcome) {
	b.t.Helper()
	if got := b.WatchedJob("").Trouble; got.Outcome != want {
		b.t.Errorf("the trouble is %+v, want %q", got, want)
	}
}

func TestJobWritesOnlyForItsRuns(t *testing.T) {
	onBench(t, func(b *bench) {
		b.start()
		if b.until("02:59", "run 01:00", "run 02:00"); get(b, &b.stored).Rev != 5 {
			t.Errorf("%d writes, want one for the start and two for each run", b.stored.Rev)
		}
	})
}

func TestFailedRunsLeaveTheJobWhereItIs(t *testing.T) {
	onBench(t, func(b *bench) {
		b.schedule.Timeout, b.runErr = policy.Duration(5*time.Minute), errors.New("no paper")
		b.start()
		b.until("01:59", "run 01:00", "job_failed .*01:00:00Z has failed.*no paper")
		set(b, &b.runErr, nil)
		set(b, &b.takes, time.Hour)
		b.until("02:05", "run 02:00", `job_failed .*timeout \(5m0s\)`)
		b.wantTrouble(job.Failed)
		set(b, &b.takes, time.Minute)
		b.until("03:05", "run 03:00", "job_recovered .*works again")
		b.wantTrouble("")
	})
}

func TestLongRunDelaysTheNextOnes(t *testing.T) {
	onBench(t, func(b *bench) {
		b.takes = 190 * time.Minute
		b.start()
		b.until("02:02", "run 01:00", "job_overdue the run due at .*02:00:00Z waits.*")
		set(b, &b.takes, time.Minute)
		const missed = "job_missed .*02:00:00Z to .*03:00:00Z .*earlier run.*"
		b.until("04:20", "(run 04:00\n"+missed+"|"+missed+"\nrun 04:00)")
		b.wantTrouble(job.Missed)
		if err := b.Reset(b.t.Context(), "report"); err != nil {
			t.Error(err)
		}
		b.wantTrouble("")
	})
}

func TestStopAndKillInterruptARun(t *testing.T) {
	onBench(t, func(b *bench) {
		i := b.start()
		b.until("01:00", "run 01:00")
		if i.Stop(); !i.Result().Normal {
			t.Errorf("the stop has ended with %+v", i.Result())
		}
		b.until("02:00", "job_interrupted .*01:00:00Z.*stopped on n@h.*")
		i = b.start()
		b.until("02:00", "run 02:00")
		set(b, &b.dirt, errors.New("busy"))
		i.Kill(nil)
		if synctest.Wait(); !async.Closed(i.Detached()) || async.Closed(i.Done()) || i.Result().CleanupErr == nil {
			t.Error("the killed job has not followed the cleanup of its run")
		}
		b.start()
		b.until("02:59", "job_interrupted .*02:00:00Z.*lost the job.*")
	})
}

func TestKilledRunHasAnEndMark(t *testing.T) {
	onBench(t, func(b *bench) {
		b.Mark = func(_ run.Start, stream, text string) { b.see("%s: %s", stream, text) }
		i := b.start()
		b.until("01:00", "begin: .*", "run 01:00")
		i.Kill(errors.New("the lease has run out"))
		b.until("01:05", "end: .*01:00:00Z was interrupted: it was killed: .*the lease has run out")
	})
}

func TestHeldJobFinishesItsRun(t *testing.T) {
	onBench(t, func(b *bench) {
		b.start()
		b.until("01:00", "run 01:00")
		b.Steer(machine.SteerJob{App: "report", Schedule: b.schedule, Held: 1})
		b.until("01:00")
		b.until("02:10", "idle")
		b.Steer(machine.SteerJob{App: "report", Schedule: b.schedule})
		b.until("02:20", "run 02:00")
		b.Steer(machine.SteerJob{App: "report", Schedule: policy.Schedule{Cron: "15 * * * *"}})
		b.until("03:20", "run 03:15")
	})
}

func TestNoRunStartsWhileSomebodyElseHasItsDisk(t *testing.T) {
	onBench(t, func(b *bench) {
		b.schedule.CatchUp = policy.Duration(20 * time.Minute)
		b.start()
		bar := func(why string) {
			b.Steer(machine.SteerJob{App: "report", Schedule: b.schedule, Bar: why})
			synctest.Wait()
		}
		bar("b has mounted it")
		if _, err := b.Trigger(b.t.Context(), "report"); err == nil || err.Error() != "b has mounted it" {
			t.Errorf("the trigger got %v", err)
		}
		b.until("01:10", "job_overdue .*01:00:00Z waits: b has mounted it")
		bar("")
		b.until("01:15", "run 01:00")
		bar("c has mounted it")
		b.until("02:30", "job_overdue .*02:00:00Z waits: c has mounted it")
		bar("")
		b.until("02:31", "job_missed .*02:00:00Z.*somebody else was using its disk.*")
	})
}

func TestNewTimeoutEndsARunThatHangs(t *testing.T) {
	onBench(t, func(b *bench) {
		b.takes = 24 * time.Hour
		i := b.start()
		b.until("03:10", "run 01:00", "job_overdue .*")
		b.schedule.Timeout, b.schedule.CatchUp = policy.Duration(time.Hour), policy.Duration(time.Minute)
		b.Steer(machine.SteerJob{App: "report", Schedule: b.schedule, Held: 1})
		b.until("03:11", "job_failed .*timeout.*", "idle")
		i.Stop()
		<-i.Done()
		b.start()
		b.until("03:12", "job_missed .*earlier run.*")
	})
}

func TestTriggerUsesUpNoDueTime(t *testing.T) {
	onBench(t, func(b *bench) {
		b.start()
		b.until("00:59")
		if r, err := b.Trigger(b.t.Context(), "report"); err != nil || r != b.WatchedJob("").Run {
			t.Errorf("got %+v, %v", r, err)
		}
		if _, err := b.Trigger(b.t.Context(), "report"); !strings.Contains(fmt.Sprint(err), "still under way") {
			t.Errorf("during a run: %v", err)
		}
		b.until("01:10", "run 00:59", "run 01:00")
	})
}

func TestNothingStartsWithoutTheStore(t *testing.T) {
	onBench(t, func(b *bench) {
		i := b.start()
		set(b, &b.hangs, true)
		b.until("01:00")
		if i.Stop(); !async.ReceiveWithin(b.t.Context(), i.Done(), 2*saveMax) {
			t.Fatal("the stop waits for the store")
		}
		set(b, &b.hangs, false)
		b.start()
		b.until("01:10", "run 01:00")
		set(b, &b.stored, job.Stored{Bucket: "b"})
		if b.until("01:11"); b.WatchedJob("") == nil {
			t.Error("the owner has not written a lost record again")
		}
	})
}

func TestJobLeavesAMachineThatCannotRunIt(t *testing.T) {
	for cause, field := range map[string]func(*bench) *error{
		"could not start":    func(b *bench) *error { return &b.problem },
		"cleanup has failed": func(b *bench) *error { return &b.dirt },
	} {
		onBench(t, func(b *bench) {
			i := b.start()
			set(b, field(b), errors.New("broken"))
			if e := i.Result(); e.Normal || !strings.Contains(e.Reason, cause) || e.CleanupErr != b.dirt {
				t.Errorf("%s: the job has ended with %+v", cause, e)
			}
			b.wantTrouble(job.Failed)
		})
	}
}

func TestJobThatCannotStart(t *testing.T) {
	onBench(t, func(b *bench) {
		for _, field := range []*error{&b.problem, &b.readErr} {
			set(b, field, kv.ErrNewer)
			if e := b.start().Result(); e.Started || !errors.Is(e.Err, kv.ErrNewer) {
				t.Errorf("got %+v", e)
			}
			set(b, field, nil)
		}
	})
}

func TestFailedRunIsTriedAgain(t *testing.T) {
	onBench(t, func(b *bench) {
		b.retry, b.runErr = job.Retry{Max: 2, Backoff: 5 * time.Minute}, errors.New("no paper")
		i := b.start()
		b.until("01:16", "run 01:00", "run 01:00")
		b.until("01:20", "run 01:00", "job_failed .*01:00:00Z has failed in try 3.*no paper")
		b.until("02:03", "run 02:00")
		set(b, &b.runErr, nil)
		b.until("02:59", "run 02:00", "job_recovered .*02:00:00Z has succeeded in try 2.*")

		b.until("03:00", "run 03:00")
		if err := b.EndRun(b.t.Context(), "report", "enough"); err != nil {
			t.Error(err)
		}
		b.until("03:59", "job_interrupted .*03:00:00Z.*enough")

		set(b, &b.runErr, errors.New("no ink"))
		b.until("04:03", "run 04:00")
		i.Stop()
		<-i.Done()
		b.start()
		b.until("04:59", "job_failed .*04:00:00Z has failed: .*no ink")
	})
}

func TestRunWaitsForWhatItNeeds(t *testing.T) {
	onBench(t, func(b *bench) {
		b.schedule.CatchUp = policy.Duration(20 * time.Minute)
		b.start()
		awaits := func(what string) { b.Steer(machine.SteerJob{App: "report", Schedule: b.schedule, Awaits: what}) }
		awaits("db does not run")
		b.until("01:00")
		b.until("01:10", "job_overdue .*waits, because db does not run")
		awaits("")
		b.until("01:15", "run 01:00")
		awaits("db does not run")
		b.until("02:30", "job_overdue .*")
		awaits("")
		b.until("02:31", "job_missed .*02:00:00Z.*db does not run.*catch_up.*")
	})
}

func TestLastingTroubleAlertsHourlyAndFitsASmallPayload(t *testing.T) {
	onBench(t, func(b *bench) {
		b.schedule.Cron, b.takes, b.payloadMax, b.runErr = "* * * * *", time.Second, 2000, errors.New(strings.Repeat("<long>", 100))
		b.start()
		time.Sleep(150*time.Minute + 30*time.Second)
		set(b, &b.runErr, nil)
		time.Sleep(2 * time.Minute)
		count := map[string]int{}
		for _, line := range get(b, &b.seen) {
			count[strings.Fields(line)[0]]++
		}
		if fmt.Sprint(count) != "map[again:147 job_failed:3 job_recovered:1 run:152]" {
			t.Error(count)
		}
	})
}

type runnerFunc func(run.Start) *run.Instance

func (f runnerFunc) Start(s run.Start) *run.Instance { return f(s) }

func TestRunThatCannotBeKilledIsReportedAtOnce(t *testing.T) {
	onBench(t, func(b *bench) {
		b.schedule.Timeout, b.retry.Max = policy.Duration(5*time.Minute), 3
		freed := make(chan struct{})
		hangs := runnerFunc(func(run.Start) *run.Instance {
			b.see("run")
			return run.Launch(time.Second, func(i *run.Instance) (run.Result, error) {
				i.OnKill(func(error) { i.MarkStuck(7) })
				<-freed
				return run.Result{Started: true}, nil
			})
		})
		i := b.Start(machine.StartApp{Schedule: b.schedule}, hangs, run.Start{App: "report"}, func() bool { return true })
		b.until("01:05", "run", "job_failed .*timeout.*process 7 survives SIGKILL.*")
		if _, err := b.Trigger(b.t.Context(), "report"); !strings.Contains(fmt.Sprint(err), "can't be killed") {
			t.Errorf("the trigger got %v", err)
		}
		b.until("02:05", "job_overdue .*can't be killed.*")
		close(freed)
		if b.until("02:06"); i.Result().Normal || len(b.WatchedJob("").Results) != 1 {
			t.Errorf("the job has ended with %+v, and has %v", i.Result(), b.WatchedJob("").Results)
		}
	})
}

func TestRunInGoIsNotKilledForItsApp(t *testing.T) {
	onBench(t, func(b *bench) {
		b.body.StopTimeout, b.body.Abort = time.Hour, func(err error) { b.see("abort: %v", err) }
		b.body.New = func() run.Application {
			return run.Func(func(ctx context.Context, _ run.Start) error { <-ctx.Done(); time.Sleep(time.Minute); return nil })
		}
		i := b.start()
		b.until("01:00")
		b.Steer(machine.SteerJob{App: "report", Schedule: b.schedule, Stop: "db has ended", Kill: true})
		i.Stop()
		b.until("01:05", "job_interrupted .*db has ended")
	})
}

func TestAStopMayLetARunFinish(t *testing.T) {
	for takes, want := range map[time.Duration]job.Outcome{time.Minute: job.Succeeded, time.Hour: job.Interrupted} {
		onBench(t, func(b *bench) {
			b.TimeToFinish = func() time.Duration { return 2 * time.Minute }
			b.takes = takes
			i := b.start()
			b.until("01:00", "run 01:00")
			i.Stop()
			<-i.Done()
			results := b.WatchedJob("").Results
			if len(results) != 1 || results[0].Outcome != want || results[0].Ended.Sub(results[0].Began) > 3*time.Minute {
				t.Errorf("a run of %v has the results %v", takes, results)
			}
		})
	}
}
