package run

import (
	"slices"
	"syscall"
	"testing"
	"time"
)

// together starts candidates at the same time, and checks their exit codes in any order.
func (w *world) together(line string, codes ...int) {
	w.Helper()
	var all []*process
	for range codes {
		all = append(all, w.start(line))
	}
	var got []int
	for _, p := range all {
		got = append(got, p.Wait())
	}
	if slices.Sort(got); !slices.Equal(got, codes) {
		w.Fatalf("%s\nexit codes %v, want %v", line, got, codes)
	}
}

// awaitNextTick must come before a run with --window 0. A candidate knows the time of the earlier run only as
// exactly as the store's answer is quick, and in doubt it skips.
func awaitNextTick() { time.Sleep(2 * time.Second) }

func TestOnce(t *testing.T) {
	w := newWorld(t)
	const job = " -- ./app '' 'exit 0'"
	w.together(w.run+"--once"+job, 0, 75, 75, 75)
	w.start(w.run+"--once"+job).exits(75, "(?s)has run on pid.*--window 0")
	w.start(w.run+"--once --quiet"+job).exits(75, "^$")
	w.start(w.run+"--once -- ./app '' 'exit 1'").exits(125, "with another command")
	w.started(1)
	awaitNextTick()
	w.must(w.run + "--once --window 0" + job)
	w.started(2)
}

func TestFailedJobIsRepeatedOnlyWithRetry(t *testing.T) {
	w := newWorld(t)
	const job = " -- ./app '' 'exit 3'"
	w.together(w.run+"--once"+job, 3, 75, 75)
	w.start(w.run+"--once"+job).exits(75, "(?s)has failed on pid.*exit code 3.*--retry")
	w.started(1)
	w.together(w.run+"--once --retry 2"+job, 3, 3, 75, 75)
	w.started(3)
}

func TestUnfinishedJobIsRepeated(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		t.Run(signal.String(), func(t *testing.T) {
			w := newWorld(t)
			owner, standby, _ := w.pair(`--once -- ./app '[ $REGENT_EPOCH = 1 ] || exit 0'`)
			owner.Signal(signal)
			standby.exits(0, "runs here now, with epoch 2")
		})
	}
}

// A second run would read no input, and report a success.
func TestJobThatHasReadItsInputIsNotRepeatedByItsCandidate(t *testing.T) {
	t.Parallel()
	for _, fd := range []string{"0", "3"} {
		t.Run(fd, func(t *testing.T) {
			w := newWorld(t)
			w.write("input", "one line\n")
			owner := w.start(w.run + "--once -- ./app 'read line <&" + fd + "' " + fd + "<input")
			w.signal(syscall.SIGKILL, w.started(1).warden)
			owner.exits(125, "may have read its input")
			w.started(1)
		})
	}
}

func TestShutdownIsNoFailureOfAJob(t *testing.T) {
	w := newWorld(t)
	owner, standby, first := w.pair(`--once -- ./app '[ $REGENT_EPOCH = 1 ] || exit 0'`)
	w.freeze(first.warden) // so that it can't end before it has its signal
	w.signal(syscall.SIGTERM, first.warden, first.pid)
	w.awaitEnd(first.pid)
	owner.exits(128+15, "")
	standby.exits(0, "runs here now, with epoch 2")
}

// endsOnRequest is a job that succeeds when it gets SIGUSR1.
const endsOnRequest = `--once -- ./app 'trap "exit 0" USR1; sleep 1000 &' wait`

func TestWardenRecordsTheResultForAFrozenCandidate(t *testing.T) {
	w := newWorld(t)
	owner, standby, first := w.pair(endsOnRequest)
	w.freeze(owner.PID)
	w.signal(syscall.SIGUSR1, first.pid)
	standby.exits(75, "has run on "+owner.name())
	owner.Signal(syscall.SIGCONT)
	owner.exits(0, "")
}

func TestOrSkip(t *testing.T) {
	w := newWorld(t)
	const job = " -- ./app '' '[ ! -e slow ] || exec sleep 1000'"
	w.together(w.run+"--or-skip"+job, 0, 75, 75, 75, 75)
	w.start(w.run+"--or-skip"+job).exits(75, "skipped: .* started on pid") // a machine whose clock is late
	w.start(w.run+"--or-skip --quiet -- true").exits(125, "with another command")
	w.started(1)

	w.write("slow", "")
	awaitNextTick()
	next := w.start(w.run + "--or-skip --window 0" + job)
	second := w.started(2)
	w.start(w.run+"--or-skip --window 0"+job).exits(75, "skipped: .* runs on "+next.name())

	// A job that has lost its lease does not run again in the same tick.
	w.freeze(next.PID)
	w.awaitEnd(second.pid)
	next.Signal(syscall.SIGCONT)
	next.exits(125, "the lease has ended")
	w.start(w.run+"--or-skip"+job).exits(75, "skipped")
	w.started(2)
}

func TestWait(t *testing.T) {
	w := newWorld(t)
	owner := w.start(w.run + "-- ./app")
	w.started(1)
	begun := time.Now()
	w.start(w.run+"--wait 500ms -- ./app").exits(75, "gave up after 500ms as a standby")
	if took := time.Since(begun); took < 500*time.Millisecond {
		t.Errorf("it gave up after %v", took)
	}
	w.start(w.run+"--wait 0 -- ./app").exits(75, "gave up after 0s")
	w.start(w.run+"--wait -1s -- ./app").exits(125, "can't be negative")
	w.start(w.run+"--wait 1s --or-skip -- ./app").exits(125, "either --wait or --or-skip")
	w.start("regent run job --wait 1s --peers 127.0.0.1,127.0.0.2,127.0.0.3 -- ./app").exits(125, "--wait can't use --peers")
	w.start(w.run + "--wait 1h -- ./app").says("stands by")
	owner.Signal(syscall.SIGTERM)
	w.started(2)
}
