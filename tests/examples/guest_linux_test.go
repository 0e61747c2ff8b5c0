package examples

// What does the root package do to the program that it lives in?

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// standing returns what a guest must not change in a process.
func standing(t *testing.T, pid int) string {
	read := func(name string) string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
		rig.Check(t, err)
		return string(text)
	}
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, pid)
	rig.Check(t, err)
	lines := slices.Collect(strings.Lines(read("limits") + read("status")))
	lines = slices.DeleteFunc(lines, func(line string) bool {
		isLimit := strings.HasPrefix(line, "Max ") && !strings.HasPrefix(line, "Max open files") // Go itself raises that one
		return !isLimit && !strings.HasPrefix(line, "VmLck") && !strings.HasPrefix(line, "TracerPid")
	})
	return fmt.Sprint(priority, read("oom_score_adj"), lines)
}

func TestTheProgramKeepsItsStandingAndACrashKillsOnlyATiedProcess(t *testing.T) {
	inBothWays(t, func(t *testing.T, k *tickers) {
		plain := rig.Start(t, k.Command("sleep", "100"))
		k.start(0, 1)
		k.awaitCalls(0, 1)
		program := k.programs[0].PID
		tied, free := k.childOf(program, "sleep 101"), k.childOf(program, "sleep 102")
		t.Cleanup(func() { _ = syscall.Kill(free, syscall.SIGKILL) })
		family := procinfo.Descendants(program, 9)
		want := 3
		if slices.Contains(k.env, withChild) {
			want = 4
		}
		if len(family) != want {
			t.Errorf("the processes are %v", family)
		}
		for _, pid := range family {
			if got, want := standing(t, pid), standing(t, plain.PID); got != want {
				t.Errorf("%s has\n%s\nwant\n%s", procinfo.Name(pid), got, want)
			}
		}

		k.programs[0].Signal(syscall.SIGKILL)
		wait.For(t, "all but one have ended", func() bool {
			return !slices.ContainsFunc(family, func(pid int) bool { return pid != free && !hasEnded(pid) })
		})
		if hasEnded(free) || !hasEnded(tied) {
			t.Error("the crash has killed the wrong process")
		}
	}, "WORKERS=yes")
}

// The program can't be initialized twice, and each of its lives has a new PID namespace.
func TestProcessOneStaysOneProcessAndProvesItsFormerEnd(t *testing.T) {
	container := inContainer(t)
	k := newTickers(t, "LEASE=5m") // so only a proof can end the wait
	boot := func(i, life int) {
		k.env = append(k.env, fmt.Sprint("ONCE=once", i, life))
		k.start(i, 3, container...)
	}
	for i := range k.programs {
		boot(i, 1)
	}
	k.awaitWell()
	k.awaitCalls(0, 1)
	family := procinfo.Descendants(k.programs[0].PID, 9) // unshare, and the program
	if len(family) != 2 {
		t.Fatalf("the processes are %v", family)
	}
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/pid", family[1])) // so the kernel can't use its number again
	rig.Check(t, err)
	defer namespace.Close()
	rig.Check(t, syscall.Kill(family[1], syscall.SIGKILL))
	k.programs[0].Wait()
	boot(0, 2)
	k.awaitCalls(0, 1)
	k.checkOrder()
}

func TestProcessOneDoesNoWorkAfterAPause(t *testing.T) {
	container := inContainer(t)
	k := newTickers(t, "LEASE=10s")
	k.start(0, 3, container...)
	k.start(1, 3)
	k.start(2, 3)
	k.awaitWell()
	k.awaitCalls(0, 1)
	first := procinfo.Children(k.programs[0].PID)[0]
	rig.Check(t, syscall.Kill(first, syscall.SIGSTOP))
	k.awaitCalls(1, 1)
	rig.Check(t, syscall.Kill(first, syscall.SIGCONT))
	k.programs[0].Exits(2)
	k.checkOrder()
}

func TestAProgramOutlivesAnOutage(t *testing.T) {
	inBothWays(t, func(t *testing.T, k *tickers) {
		if !slices.Contains(k.env, withChild) {
			k.env = append(k.env, "LINGER=4s")
		}
		k.startAll()
		k.programs[0].Says("ready: true")
		heal := k.cutOffFirst()
		k.programs[0].Says("ready: false")
		k.programs[0].Says("the function is canceled: fenced")
		k.programs[0].Says("the function returns")
		heal()
		k.awaitCalls(0, 2)
		k.checkOrder()
		if code := k.programs[0].Terminate(); code != 0 {
			t.Errorf("the program exits with %d", code)
		}
	})
}

func TestALateFunctionEndsTheProgramAndTheLogSaysWhy(t *testing.T) {
	inBothWays(t, func(t *testing.T, k *tickers) {
		k.startAll()
		heal := k.cutOffFirst()
		k.programs[0].Wait()
		k.programs[0].Says("regent ends this program: the function tick has not returned by the end of the lease")
		heal()
		k.awaitCalls(1, 1)
		k.checkOrder()
	}, "LINGER=1h", "LEASE=10s")
}

func TestWithOnLateTheProgramGoesOn(t *testing.T) {
	inBothWays(t, func(t *testing.T, k *tickers) {
		k.startAll()
		k.signalNode(0, syscall.SIGSTOP)
		k.awaitCalls(1, 1)
		k.signalNode(0, syscall.SIGCONT)
		k.programs[0].Says("regent calls OnLate")
		k.programs[0].Says("tick is late")
		k.await("back with a new lease", "events")
		if k.programs[0].Ended() {
			t.Error("the program has ended")
		}
	}, "LINGER=1h", "LEASE=6s", "ONLATE=yes")
}

func TestALonePeerOutlivesAPauseUntilOthersJoin(t *testing.T) {
	inBothWays(t, func(t *testing.T, k *tickers) {
		k.start(0, 1)
		k.awaitCalls(0, 1)
		family := procinfo.Descendants(k.programs[0].PID, 9)
		signalAll := func(s syscall.Signal) {
			for _, pid := range family {
				_ = syscall.Kill(pid, s) // the next lines notice that a process has ended
			}
		}
		signalAll(syscall.SIGSTOP)
		time.Sleep(7 * time.Second)
		signalAll(syscall.SIGCONT)
		k.awaitWell()
		if log := k.programs[0].Stderr(); strings.Contains(log, "is canceled") {
			t.Fatalf("the pause has disturbed the function:\n%s", log)
		}

		k.env = append(k.env, "LEASE=20s")
		k.start(1, 3)
		k.programs[1].Says("ready: true")
		signalAll(syscall.SIGSTOP)
		wait.For(t, "the program is ended", func() bool { return hasEnded(family[0]) })
	}, "LEASE=6s")
}

func TestAStopLetsARunFinish(t *testing.T) {
	inBothWays(t, func(t *testing.T, k *tickers) {
		k.start(0, 1)
		k.await("", "trigger", "tick")
		k.awaitCalls(0, 1)
		stopped := k.programs[0]
		if code := stopped.Terminate(); code != 0 || strings.Contains(stopped.Stderr(), "is canceled") {
			t.Fatalf("the program exits with %d:\n%s", code, stopped.Stderr())
		}
		k.start(0, 1)
		k.await("succeeded", "why", "tick")
	}, "JOB=3s")
}

func TestTheVotersFollowThePeers(t *testing.T) {
	k := newTickers(t)
	k.start(0, 1)
	k.awaitCalls(0, 1)
	k.start(1, 3)
	k.start(2, 3)
	k.await("1 server", "status")
	k.programs[0].Terminate()
	k.start(0, 3)
	k.programs[0].Says("ready: true")
	k.programs[1].Says("ready: true")
	k.programs[2].Says("ready: true")
	if log := k.programs[0].Stderr(); strings.Index(log, "ready: true") < strings.Index(log, "the voters change") {
		t.Errorf("the only voter was ready before the others voted:\n%s", log)
	}
	k.programs[0].Kill()
	k.awaitCalls(1, 1)
	k.checkOrder()
}
