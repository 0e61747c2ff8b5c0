package service

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestWaitIsOver(t *testing.T) {
	for _, c := range []struct {
		stoppedFor                  time.Duration
		byPackage, installing, want bool
	}{
		{29 * time.Second, false, false, false},
		{30 * time.Second, false, false, true},
		{time.Second, true, false, true},
		{9 * time.Minute, false, true, false},
		{9 * time.Minute, true, true, false},
		{10 * time.Minute, true, true, true},
	} {
		if waitIsOver(c.stoppedFor, c.byPackage, c.installing) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}

var (
	active       = State{Active: "active", Invocation: "first"}
	inactive     = State{Active: "inactive", Invocation: "first"}
	failed       = State{Active: "failed", Result: "exit-code", Invocation: "first"}
	activating   = State{Active: "activating", Invocation: "second"}
	deactivating = State{Active: "deactivating", Invocation: "first"}
)

func withJob(st State) State { st.Busy = true; return st }

func restarted(st State) State { st.Invocation = "second"; return st }

func TestFirstLookAtAnAbsentUnit(t *testing.T) {
	const late = ReturnMax + 1
	for _, c := range []struct {
		name string
		away time.Duration
		Sight
		want ReturnStep
	}{
		{"another main process", 0, Sight{State: active, Runs: true, Marked: true}, Resume},
		{"a restart right after the reported start", 0, Sight{State: restarted(active), Runs: true}, MarkAndResume},
		{"a crash", 0, Sight{State: failed, Marked: true}, FailAsEnded},
		{"an end with the status 0", 0, Sight{State: inactive, Marked: true}, FailAsEnded},
		{"a crash whose ExecStopPost runs", 0, Sight{State: deactivating, Marked: true}, FailAsEnded},
		{"a stop between the reads of the state and the processes", 0, Sight{State: active}, FailUnlessMovedOn},
		{"the same, and the marker is late", 0, Sight{State: active, Marked: true}, FailUnlessMovedOn},
		{"stopped through systemd", 0, Sight{State: inactive}, AnnounceWait},
		{"stopped through systemd, and killed", 0, Sight{State: failed}, AnnounceWait},
		{"a start is under way", time.Minute, Sight{State: withJob(activating)}, KeepWaiting},
		{"a stop is under way", time.Minute, Sight{State: deactivating, Runs: true}, KeepWaiting},
		{"a stop waits for its turn", OrderMax, Sight{State: withJob(active), Runs: true}, KeepWaiting},
		{"a stop waits too long for its turn", OrderMax + 1, Sight{State: withJob(active), Runs: true}, SuspectShutdown},

		{"systemd is silent after a crash", 0, Sight{State: active, Silent: true, Marked: true}, FailAsSilent},
		{"systemd is silent after a stop", 0, Sight{State: active, Silent: true}, KeepWaiting},
		{"systemd is silent, and the unit runs", late, Sight{State: active, Silent: true, Runs: true, Marked: true}, KeepWaiting},

		{"a start has almost taken too long", ReturnMax, Sight{State: withJob(activating), Runs: true}, KeepWaiting},
		{"a start takes too long", late, Sight{State: withJob(activating), Runs: true}, FailAsOverdue},
		{"systemd stays silent", late, Sight{State: inactive, Silent: true}, FailAsOverdue},
		{"a stop has its own limit", late, Sight{State: withJob(deactivating)}, KeepWaiting},
	} {
		var a Absence
		if got := a.Next(a.Since.Add(c.away), c.Sight); got != c.want {
			t.Errorf("%s: got step %d, want %d", c.name, got, c.want)
		}
	}
}

func TestWaitForAStoppedUnit(t *testing.T) {
	for _, c := range []struct {
		name       string
		stoppedFor time.Duration
		byPackage  bool
		Sight
		want ReturnStep
	}{
		{"too early", StartWait - 1, false, Sight{State: inactive}, StartIfRequirementsAreBack},
		{"nobody starts it", StartWait, false, Sight{State: inactive}, StartNow},
		{"an installation goes on", StartWait, true, Sight{State: inactive, Installing: true}, StartIfRequirementsAreBack},
		{"an installation is over", time.Second, true, Sight{State: inactive}, StartNow},
		{"an installation does not end", UpgradeWait, true, Sight{State: inactive, Installing: true}, StartNow},
		{"its stop has failed", StartWait, false, Sight{State: failed}, StartNow},
		{"somebody starts it", time.Second, false, Sight{State: restarted(active), Runs: true}, MarkAndResume},
		{"somebody starts it in vain", time.Second, false, Sight{State: restarted(failed)}, FailAsEnded},
	} {
		a := Absence{Since: time.Unix(1000, 0), ByPackage: c.byPackage}
		stopped := a.Since.Add(time.Minute) // the time of the stop does not count
		if got := a.Next(stopped, Sight{State: inactive}); got != AnnounceWait {
			t.Fatalf("%s: got step %d after the stop", c.name, got)
		}
		if got := a.Next(stopped.Add(c.stoppedFor), c.Sight); got != c.want {
			t.Errorf("%s: got step %d, want %d", c.name, got, c.want)
		}
	}
}

func TestSecondLookAtAnActiveUnitWithoutProcesses(t *testing.T) {
	for _, c := range []struct {
		name    string
		now     State
		movedOn bool
	}{
		{"its process has left the slice", active, false},
		{"a stop has begun", withJob(active), true},
		{"a stop is over", inactive, true},
		{"a restart is over", restarted(active), true},
	} {
		if got := c.now.HasMovedOn(active); got != c.movedOn {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestKeeperCancelsNoStartThatTheGateWillSkip(t *testing.T) {
	const limit = time.Second
	for _, c := range []struct {
		name string
		State
		waited time.Duration
		stop   bool
	}{
		{"at rest", State{Gated: true, Active: "inactive"}, 0, true},
		{"a start is queued", State{Gated: true, Busy: true, Active: "inactive"}, 0, false},
		{"the gate is being asked", State{Gated: true, Busy: true, Active: "activating", ChecksConditions: true}, limit, false},
		{"a condition hangs", State{Gated: true, Busy: true, Active: "activating", ChecksConditions: true}, limit + 1, true},
		{"a start is past the gate", State{Gated: true, Busy: true, Active: "activating"}, 0, true},
		{"there is no gate", State{Busy: true, Active: "inactive"}, 0, true},
	} {
		if got := c.MayBeStopped(c.waited, limit); got != c.stop {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestWhichStopsAreKills(t *testing.T) {
	for _, c := range []struct {
		result string
		status int
		killed bool
	}{{"success", 0, false}, {"timeout", 0, true}, {"signal", 9, true}, {"signal", 11, false}, {"exit-code", 9, false}} {
		if got := (State{Result: c.result, Status: c.status}).WasKilled(); got != c.killed {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestTimerCannotStartAJobBeforeItsMarker(t *testing.T) {
	for done, want := range map[JobStart]JobStep{{}: StartMarker, {Marked: true}: AllowRun, {Marked: true, Allowed: true}: StartUnit} {
		if got := done.Next(); got != want {
			t.Errorf("after %+v: got step %d, want %d", done, got, want)
		}
	}
}

func TestEndOfAJob(t *testing.T) {
	for _, c := range []struct {
		name string
		JobEnd
		want string
	}{
		{"a success", JobEnd{inactive, true, true}, "<nil>"},
		{"a failure", JobEnd{failed, true, true}, "j has failed (exit-code)"},
		{"a failure before the gate", JobEnd{failed, false, true}, "j has failed (exit-code)"},
		{"a signal that systemd calls clean", JobEnd{State{Active: "inactive", BySignal: true, Status: 15}, true, true}, "signal 15 has ended"},
		{"a skipped start", JobEnd{inactive, false, true}, "systemd has skipped j"},
		{"a run of the timer that somebody has stopped", JobEnd{inactive, true, false}, "j was stopped through systemd"},
		{"a stop that counts as a failure", JobEnd{failed, true, false}, "j was stopped through systemd"},
	} {
		if got := fmt.Sprint(c.Failure("j")); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestExitCodeOfAStandIn(t *testing.T) {
	other := errors.New("another error")
	for _, c := range []struct {
		name string
		Outcome
		code    int
		stopErr error
	}{
		{"a clean stop", Outcome{Kind: Daemon, Signalled: true, Status: 3}, 0, nil},
		{"a clean stop of a oneshot unit", Outcome{Kind: Oneshot, Signalled: true}, 0, nil},
		{"a crash", Outcome{Kind: Daemon, Status: 3, Err: other}, 3, nil},
		{"an end with the status 0", Outcome{Kind: Daemon, Err: other}, 1, nil},
		{"a daemon finishes", Outcome{Kind: Daemon, Started: true, Err: errStopped}, 254, nil},
		{"systemd skips the start", Outcome{Kind: Daemon, Err: errStopped}, 1, nil},
		{"a daemon crashes with the code of a clean end", Outcome{Kind: Daemon, Started: true, Status: 254, Err: other}, 1, nil},
		{"a job succeeds", Outcome{Kind: Job, Status: 3}, 0, nil},
		{"a job fails", Outcome{Kind: Job, Status: 3, Err: other}, 3, nil},
		{"a job is stopped", Outcome{Kind: Job, Signalled: true}, 143, nil},
		{"somebody restarts a job", Outcome{Kind: Job, Err: errCutShort}, 143, nil},
		{"a signal ends a job", Outcome{Kind: Job, Status: 15, BySignal: true, Err: other}, 143, nil},
		{"systemd kills the unit", Outcome{Kind: Daemon, Signalled: true, Err: ErrKilled}, 251, ErrKilled},
		{"systemd kills a job", Outcome{Kind: Job, Signalled: true, Err: ErrKilled}, 251, ErrKilled},
		{"systemd refuses the stop", Outcome{Kind: Daemon, Signalled: true, Err: other}, 252, errNotStopped},
		{"workers stay", Outcome{Kind: Daemon, Signalled: true, Err: ErrWorkers}, 253, ErrWorkers},
	} {
		if code := c.ExitCode(); code != c.code || StopError(code) != c.stopErr {
			t.Errorf("%s: got %d (%v), want %d (%v)", c.name, code, StopError(code), c.code, c.stopErr)
		}
	}
}

func TestWhichStopReachesOnlyTheCgroup(t *testing.T) {
	if !(State{Active: "active", Kind: "forking"}).StopsOnlyItsCgroup() {
		t.Error("a forking service without a main process and without ExecStop has no other stop")
	}
	for _, st := range []State{
		{Active: "inactive", Kind: "forking"},
		{Active: "active", Kind: "oneshot"},
		{Active: "active", Kind: "forking", MainPID: 7},
		{Active: "active", Kind: "forking", Gated: true},
		{Active: "active", Kind: "forking", StopCommands: [][]string{{"stop"}}},
	} {
		if st.StopsOnlyItsCgroup() {
			t.Errorf("%+v would be refused", st)
		}
	}
}

func TestWhatOthersDoThroughSystemd(t *testing.T) {
	for _, c := range []struct {
		name string
		Sight
		want policy.Outage
	}{
		{"a restart waits", Sight{State: State{Active: "active", Busy: true, Job: RestartJob}}, policy.Restarting},
		{"a stop waits", Sight{State: State{Active: "active", Busy: true, Job: StopJob}}, policy.Stopped},
		{"it has stopped", Sight{State: State{Active: "inactive"}}, policy.Stopped},
		{"it starts", Sight{State: State{Active: "activating", Busy: true, Job: StartJob}}, policy.NoOutage},
		{"it has crashed", Sight{State: State{Active: "failed"}, Marked: true}, policy.NoOutage},
		{"systemd is silent", Sight{State: State{Active: "inactive"}, Silent: true}, policy.NoOutage},
	} {
		if got := c.Outage(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestHowLongAStandInYieldsToARestart(t *testing.T) {
	for _, c := range []struct {
		State
		waited time.Duration
		goesOn bool
	}{
		{State{Active: "active"}, 0, false},
		{State{Active: "deactivating", Job: StopJob}, 0, false},
		{State{Active: "deactivating", Job: RestartJob}, time.Hour, true},
		{State{Active: "inactive", Job: StartJob}, 0, true},
		{State{Active: "inactive", Job: StartJob}, settleTime, false},
		{State{Active: "activating", Job: StartJob}, time.Second, true},
		{State{Active: "activating", Job: StartJob}, OrderMax, false},
		{State{Active: "active", Job: RestartJob}, OrderMax, false},
	} {
		var y Yield
		var began time.Time
		y.GoesOn(began, c.State)
		if got := y.GoesOn(began.Add(c.waited), c.State); got != c.goesOn {
			t.Errorf("%s with the job %q, after %v: got %v", c.Active, c.Job, c.waited, got)
		}
	}
}
