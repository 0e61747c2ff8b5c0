package unit

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/resource/systemd"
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
	active       = state{active: "active", invocation: "first"}
	inactive     = state{active: "inactive", invocation: "first"}
	failed       = state{active: "failed", result: "exit-code", invocation: "first"}
	activating   = state{active: "activating", invocation: "second"}
	deactivating = state{active: "deactivating", invocation: "first"}
)

func withJob(st state) state { st.busy = true; return st }

func restarted(st state) state { st.invocation = "second"; return st }

func TestFirstLookAtAnAbsentUnit(t *testing.T) {
	const late = returnMax + 1
	for _, c := range []struct {
		name string
		away time.Duration
		sight
		want returnStep
	}{
		{"another main process", 0, sight{state: active, runs: true, marked: true}, resume},
		{"a restart right after the reported start", 0, sight{state: restarted(active), runs: true}, markAndResume},
		{"a crash", 0, sight{state: failed, marked: true}, failAsEnded},
		{"an end with the status 0", 0, sight{state: inactive, marked: true}, failAsEnded},
		{"a crash whose ExecStopPost runs", 0, sight{state: deactivating, marked: true}, failAsEnded},
		{"a stop between the reads of the state and the processes", 0, sight{state: active}, failUnlessMovedOn},
		{"the same, and the marker is late", 0, sight{state: active, marked: true}, failUnlessMovedOn},
		{"stopped through systemd", 0, sight{state: inactive}, announceWait},
		{"stopped through systemd, and killed", 0, sight{state: failed}, announceWait},
		{"a start is under way", time.Minute, sight{state: withJob(activating)}, keepWaiting},
		{"a stop is under way", time.Minute, sight{state: deactivating, runs: true}, keepWaiting},
		{"a stop waits for its turn", orderMax, sight{state: withJob(active), runs: true}, keepWaiting},
		{"a stop waits too long for its turn", orderMax + 1, sight{state: withJob(active), runs: true}, suspectShutdown},

		{"systemd is silent after a crash", 0, sight{state: active, silent: true, marked: true}, failAsSilent},
		{"systemd is silent after a stop", 0, sight{state: active, silent: true}, keepWaiting},
		{"systemd is silent, and the unit runs", late, sight{state: active, silent: true, runs: true, marked: true}, keepWaiting},

		{"a start has almost taken too long", returnMax, sight{state: withJob(activating), runs: true}, keepWaiting},
		{"a start takes too long", late, sight{state: withJob(activating), runs: true}, failAsOverdue},
		{"systemd stays silent", late, sight{state: inactive, silent: true}, failAsOverdue},
		{"a stop has its own limit", late, sight{state: withJob(deactivating)}, keepWaiting},
	} {
		var a absence
		if got := a.next(a.since.Add(c.away), c.sight); got != c.want {
			t.Errorf("%s: got step %d, want %d", c.name, got, c.want)
		}
	}
}

func TestWaitForAStoppedUnit(t *testing.T) {
	for _, c := range []struct {
		name       string
		stoppedFor time.Duration
		byPackage  bool
		sight
		want returnStep
	}{
		{"too early", startWait - 1, false, sight{state: inactive}, startIfRequirementsAreBack},
		{"nobody starts it", startWait, false, sight{state: inactive}, startNow},
		{"an installation goes on", startWait, true, sight{state: inactive, installing: true}, startIfRequirementsAreBack},
		{"an installation is over", time.Second, true, sight{state: inactive}, startNow},
		{"an installation does not end", upgradeWait, true, sight{state: inactive, installing: true}, startNow},
		{"its stop has failed", startWait, false, sight{state: failed}, startNow},
		{"somebody starts it", time.Second, false, sight{state: restarted(active), runs: true}, markAndResume},
		{"somebody starts it in vain", time.Second, false, sight{state: restarted(failed)}, failAsEnded},
	} {
		a := absence{since: time.Unix(1000, 0), byPackage: c.byPackage}
		stopped := a.since.Add(time.Minute) // the time of the stop does not count
		if got := a.next(stopped, sight{state: inactive}); got != announceWait {
			t.Fatalf("%s: got step %d after the stop", c.name, got)
		}
		if got := a.next(stopped.Add(c.stoppedFor), c.sight); got != c.want {
			t.Errorf("%s: got step %d, want %d", c.name, got, c.want)
		}
	}
}

func TestHealthChecksPauseAsLongAsAUnitMayBeAway(t *testing.T) {
	if returnMax != systemd.InterruptionMax {
		t.Errorf("a unit may be away for %v, but its checks pause for %v", returnMax, systemd.InterruptionMax)
	}
}

func TestSecondLookAtAnActiveUnitWithoutProcesses(t *testing.T) {
	for _, c := range []struct {
		name    string
		now     state
		movedOn bool
	}{
		{"its process has left the slice", active, false},
		{"a stop has begun", withJob(active), true},
		{"a stop is over", inactive, true},
		{"a restart is over", restarted(active), true},
	} {
		if got := c.now.hasMovedOn(active); got != c.movedOn {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestKeeperCancelsNoStartThatTheGateWillSkip(t *testing.T) {
	const limit = time.Second
	for _, c := range []struct {
		name string
		state
		waited time.Duration
		stop   bool
	}{
		{"at rest", state{gated: true, active: "inactive"}, 0, true},
		{"a start is queued", state{gated: true, busy: true, active: "inactive"}, 0, false},
		{"the gate is being asked", state{gated: true, busy: true, active: "activating", checksConditions: true}, limit, false},
		{"a condition hangs", state{gated: true, busy: true, active: "activating", checksConditions: true}, limit + 1, true},
		{"a start is past the gate", state{gated: true, busy: true, active: "activating"}, 0, true},
		{"there is no gate", state{busy: true, active: "inactive"}, 0, true},
	} {
		if got := c.mayBeStopped(c.waited, limit); got != c.stop {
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
		if got := (state{result: c.result, status: c.status}).wasKilled(); got != c.killed {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestTimerCannotStartAJobBeforeItsMarker(t *testing.T) {
	for done, want := range map[jobStart]jobStep{{}: startMarker, {marked: true}: allowRun, {marked: true, allowed: true}: startUnit} {
		if got := done.next(); got != want {
			t.Errorf("after %+v: got step %d, want %d", done, got, want)
		}
	}
}

func TestEndOfAJob(t *testing.T) {
	for _, c := range []struct {
		name string
		jobEnd
		want string
	}{
		{"a success", jobEnd{inactive, true, true}, "<nil>"},
		{"a failure", jobEnd{failed, true, true}, "j has failed (exit-code)"},
		{"a failure before the gate", jobEnd{failed, false, true}, "j has failed (exit-code)"},
		{"a signal that systemd calls clean", jobEnd{state{active: "inactive", bySignal: true, status: 15}, true, true}, "signal 15 has ended"},
		{"a skipped start", jobEnd{inactive, false, true}, "systemd has skipped j"},
		{"a run of the timer that somebody has stopped", jobEnd{inactive, true, false}, "j was stopped through systemd"},
		{"a stop that counts as a failure", jobEnd{failed, true, false}, "j was stopped through systemd"},
	} {
		if got := fmt.Sprint(c.failure("j")); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestExitCodeOfAStandIn(t *testing.T) {
	other := errors.New("another error")
	for _, c := range []struct {
		name string
		outcome
		code    int
		stopErr error
	}{
		{"a clean stop", outcome{kind: Daemon, signalled: true, status: 3}, 0, nil},
		{"a clean stop of a oneshot unit", outcome{kind: Oneshot, signalled: true}, 0, nil},
		{"a crash", outcome{kind: Daemon, status: 3, err: other}, 3, nil},
		{"an end with the status 0", outcome{kind: Daemon, err: other}, 1, nil},
		{"a daemon finishes", outcome{kind: Daemon, started: true, err: errStopped}, 254, nil},
		{"systemd skips the start", outcome{kind: Daemon, err: errStopped}, 1, nil},
		{"a daemon crashes with the code of a clean end", outcome{kind: Daemon, started: true, status: 254, err: other}, 1, nil},
		{"a job succeeds", outcome{kind: Job, status: 3}, 0, nil},
		{"a job fails", outcome{kind: Job, status: 3, err: other}, 3, nil},
		{"a job is stopped", outcome{kind: Job, signalled: true}, 143, nil},
		{"somebody restarts a job", outcome{kind: Job, err: errCutShort}, 143, nil},
		{"a signal ends a job", outcome{kind: Job, status: 15, bySignal: true, err: other}, 143, nil},
		{"systemd kills the unit", outcome{kind: Daemon, signalled: true, err: ErrKilled}, 251, ErrKilled},
		{"systemd kills a job", outcome{kind: Job, signalled: true, err: ErrKilled}, 251, ErrKilled},
		{"systemd refuses the stop", outcome{kind: Daemon, signalled: true, err: other}, 252, errNotStopped},
		{"workers stay", outcome{kind: Daemon, signalled: true, err: errWorkers}, 253, errWorkers},
	} {
		if code := c.exitCode(); code != c.code || StopError(code) != c.stopErr {
			t.Errorf("%s: got %d (%v), want %d (%v)", c.name, code, StopError(code), c.code, c.stopErr)
		}
	}
}

func TestWhichStopReachesOnlyTheCgroup(t *testing.T) {
	if !(state{active: "active", kind: "forking"}).stopsOnlyItsCgroup() {
		t.Error("a forking service without a main process and without ExecStop has no other stop")
	}
	for _, st := range []state{
		{active: "inactive", kind: "forking"},
		{active: "active", kind: "oneshot"},
		{active: "active", kind: "forking", mainPID: 7},
		{active: "active", kind: "forking", gated: true},
		{active: "active", kind: "forking", stopCommands: [][]string{{"stop"}}},
	} {
		if st.stopsOnlyItsCgroup() {
			t.Errorf("%+v would be refused", st)
		}
	}
}
