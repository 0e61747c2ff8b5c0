package run

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// freeze returns when the processes have stopped.
func (w *world) freeze(pids ...int) {
	w.Helper()
	for _, pid := range pids {
		wait.For(w.T, "the process stops", func() bool { w.signal(syscall.SIGSTOP, pid); return state(pid) == "T" })
	}
}

func TestFailover(t *testing.T) {
	t.Parallel()
	const (
		daemon  = "setsid sleep 1000 &"
		child   = "sleep 1000 &"
		byLease = "lease"
	)
	for _, c := range []struct {
		name         string
		others       string // the other processes of the command
		freeze, kill string // c: the candidate; w: its warden; a: the app
		proof        string
	}{
		{"candidate killed", daemon, "", "c", "proved by its warden"},
		{"candidate killed, warden frozen", daemon, "w", "c", "proved by its warden"},
		{"warden killed", daemon, "", "w", ""},
		{"warden killed, candidate frozen", daemon, "c", "w", ""},
		{"both killed", child, "cw", "wc", byLease},
		{"candidate frozen", daemon, "c", "", byLease},
		{"all frozen", daemon, "cwa", "", byLease},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			owner, standby, first := w.pair(fmt.Sprintf(`-- ./app 'trap "" TERM HUP INT; %s'`, c.others))
			w.shows("regent events --app $NAME", "app_started") // from now on, the death of the warden kills the whole group
			pids := map[rune]int{'c': owner.PID, 'w': first.warden, 'a': first.pid}
			for _, who := range c.freeze {
				w.freeze(pids[who])
			}
			for _, who := range c.kill {
				w.signal(syscall.SIGKILL, pids[who])
			}
			second := w.started(2)
			if second.startType != "failover" {
				t.Errorf("the second start is %v", second)
			}
			// The death of the warden wakes the candidate. On a busy machine, the candidate may then free the record itself:
			// before the second kill, or after the kernel has killed a warden that was late.
			if c.proof != "" {
				wait.Seeing(t, "the events name the proof", func() (string, bool) {
					events := rig.Run(t, w.shell("regent events --node "+first.node)).Out
					wasQuicker := c.proof == byLease && strings.Contains(owner.Stderr(), "was killed, because")
					return events, wasQuicker || regexp.MustCompile("node_down .*"+c.proof).MatchString(events)
				})
			}
			if !slices.Contains([]rune(c.kill), 'c') { // the old owner must be a useful standby
				owner.Signal(syscall.SIGCONT)
				owner.says("was killed, because .* stands by again")
				w.ownerOf(second).Signal(syscall.SIGKILL)
				w.started(3)
			} else if w.ownerOf(second) != standby {
				t.Errorf("the second start is %v", second)
			}
			w.must("regent verify")
		})
	}
}

func TestFrozenWardenDoesNotCostTheLease(t *testing.T) {
	w := newWorld(t)
	_, _, first := w.pair("-- ./app")
	w.freeze(first.warden)
	w.keepsRunning(1)
}

func TestOnLost(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ trap, end string }{
		"the command ends":       {"echo warned; exit 0", "was stopped, because the lease was about to end"},
		"the command carries on": {"echo warned", "was killed, because the lease has ended"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.favorCommands() // the trap has less than a quarter of the lease
			owner, _, _ := w.pair(fmt.Sprintf(`--on-lost usr1 -- ./app 'trap "%s" USR1; sleep 1000 &' 'until wait; do :; done'`, c.trap))
			w.freeze(owner.PID)
			if w.started(2); owner.Stdout() != "warned\n" {
				t.Errorf("the command has printed %q", owner.Stdout())
			}
			owner.Signal(syscall.SIGCONT)
			owner.says(c.end + ". This process stands by again")
		})
	}
}

// atBest repeats an attempt until it succeeds. It is for promises that a busy machine can break now and then.
func (w *world) atBest(attempts int, attempt func() error) {
	w.Helper()
	for err := attempt(); err != nil; err = attempt() {
		if attempts--; attempts == 0 {
			w.Fatal(err)
		}
		w.Log(err)
	}
}

// The best standby has 200 ms for its claim.
func TestPriorityThenAge(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.atBest(3, func() error {
		before := len(w.starts())
		all := []*process{w.start(w.run + "-- ./app")}
		w.started(before + 1)
		for _, priority := range []string{"-1", "0", "0", "10", "5"} {
			all = append(all, w.start(w.run+"--priority "+priority+" -- ./app").says("stands by"))
		}
		w.shows("regent why $NAME", "(?s)(stands by.*){5}")
		var order []int
		for i := range all {
			owner := w.ownerOf(w.started(before + 1 + i))
			owner.Signal(syscall.SIGTERM)
			owner.Wait()
			order = append(order, slices.Index(all, owner))
		}
		if want := []int{0, 4, 5, 2, 3, 1}; !slices.Equal(order, want) {
			return fmt.Errorf("the candidates have run in the order %v, want %v", order, want)
		}
		return nil
	})
}

func TestStartAndFailoverAreQuick(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: needs a quiet machine: make long")
	}
	w := newWorld(t)
	w.must(w.run + "-- true") // now the bucket is older than a lease
	timed := func(what string, act func()) error {
		before, begun := len(w.starts()), time.Now()
		act()
		w.started(before + 1)
		took := time.Since(begun)
		if t.Log(what, took); took > 150*time.Millisecond {
			return fmt.Errorf("%s took %v", what, took)
		}
		return nil
	}
	w.atBest(10, func() error {
		return timed("a start", func() { w.start(w.run + "-- ./app '' exit") })
	})
	w.processes[len(w.processes)-1].exits(0, "")
	before := len(w.starts())
	owner := w.start(w.run + "-- ./app")
	w.started(before + 1)
	w.atBest(10, func() error {
		standby := w.start(w.run + "-- ./app").says("stands by")
		defer func() { owner = standby }()
		return timed("a failover", func() { owner.Signal(syscall.SIGKILL) })
	})
}

// inTree reports whether a process is root or descends from it.
func inTree(root, pid int) bool {
	for f := stat(pid); len(f) > 0 && pid != root; f = stat(pid) {
		pid, _ = strconv.Atoi(f[1])
	}
	return pid == root
}

func TestStandbyIsLight(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: measures memory and CPU on a quiet machine: make long")
	}
	w := newWorld(t)
	_, standby, _ := w.pair("--lease 4s -- ./app")
	pids := slices.DeleteFunc(w.living(), func(pid int) bool { return !inTree(standby.PID, pid) })
	sum := func(fields ...int) (total int) {
		for _, pid := range pids {
			for _, field := range fields {
				n, _ := strconv.Atoi(stat(pid)[field-3]) // the numbers are those of proc_pid_stat(5)
				total += n
			}
		}
		return total
	}
	memory := func() int { return sum(24) * os.Getpagesize() }
	cpu := func() time.Duration { return time.Duration(sum(14, 15)) * 10 * time.Millisecond }
	const memoryMax = 25e6
	wait.For(w.T, "the standby returns the memory of its start", func() bool { return memory() <= memoryMax })
	period, before := 130*time.Second, cpu() // Go collects garbage after two minutes at the latest
	time.Sleep(period)
	used := cpu() - before
	if t.Logf("%d processes, %d bytes, %v of CPU in %v", len(pids), memory(), used, period); len(pids) == 0 || memory() > memoryMax || used > period/100 {
		t.Errorf("want at most %v bytes and 1%% of a core", memoryMax)
	}
}

func TestDeathOfTheWardenSparesInheritedChildren(t *testing.T) {
	w := newWorld(t)
	w.start("sh -c 'sleep 1000 & echo $! >other; exec " + w.run + "-- ./app'")
	w.signal(syscall.SIGKILL, w.started(1).warden)
	w.started(2)
	other, _ := strconv.Atoi(strings.TrimSpace(w.read("other")))
	wait.For(w.T, "the other child still sleeps", func() bool { return state(other) == "S" })
	w.signal(syscall.SIGKILL, other)
}
