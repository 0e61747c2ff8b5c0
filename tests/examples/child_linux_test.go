package examples

// After regent.Main, the node of a program runs in a child process. These tests end or stop one of the two.

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestACrashNeedsNoLeaseAndTheProgramMayRestartAtOnce(t *testing.T) {
	k := newTickers(t, withChild, "LEASE=20s")
	k.startAll()
	crashed := k.programs[0]
	crashed.Signal(syscall.SIGKILL)
	k.start(0, 3)
	k.awaitCalls(0, 1)
	k.await("its program has crashed", "events")
	if events := k.regent("events").Out; !strings.Contains(events, "node_left") || strings.Contains(events, "node_down") {
		t.Errorf("the node has not closed its session:\n%s", events)
	}
	if count := strings.Count(crashed.Stderr(), "main begins"); count != 1 {
		t.Errorf("main has begun %d times", count)
	}
	k.checkOrder()
}

func TestProcessOneWaitsForTheNodeOfACrashedProgram(t *testing.T) {
	container := inContainer(t)
	k := newTickers(t, withChild, "LEASE=20s")
	k.start(0, 3, container...)
	k.start(1, 3)
	k.start(2, 3)
	k.awaitWell()
	k.awaitCalls(0, 1)
	family := procinfo.Descendants(k.programs[0].PID, 6) // unshare, process 1, the program, its node
	if len(family) != 4 {
		t.Fatalf("the processes are %v", family)
	}
	rig.Check(t, syscall.Kill(family[2], syscall.SIGKILL))
	k.awaitCalls(1, 1)
	if events := k.regent("events").Out; strings.Contains(events, "node_down") {
		t.Errorf("the node has not closed its session:\n%s", events)
	}
	k.programs[0].Exits(128 + 9)
}

func TestOnlyAProgramWithAFunctionDiesWithItsNode(t *testing.T) {
	k := newTickers(t, withChild, "LEASE=20s")
	k.startAll()
	k.programs[0].Signal(syscall.SIGSTOP) // so only the kernel can end it
	k.signalNode(0, syscall.SIGKILL)
	k.programs[0].Wait()
	k.awaitCalls(1, 1)
	k.checkOrder()
	k.signalNode(2, syscall.SIGKILL)
	k.programs[2].Exits(1)
	k.programs[2].Says("the process of the node has died")
}

func TestWithOnLateAProgramOutlivesItsNode(t *testing.T) {
	k := newTickers(t, withChild, "ONLATE=yes", "LINGER=1h")
	k.start(0, 1)
	k.awaitCalls(0, 1)
	k.signalNode(0, syscall.SIGKILL)
	k.programs[0].Exits(1) // by its own log.Fatal
	k.programs[0].Says("the function is canceled: fenced")
	k.programs[0].Says("tick is late")
	k.programs[0].Says("regent: the process of the node has died")
}

func TestWithOnLateAFunctionLearnsOfAChildThatStandsStill(t *testing.T) {
	k := newTickers(t, withChild, "ONLATE=yes")
	k.start(0, 1)
	k.programs[0].Says("ready: true")
	k.awaitCalls(0, 1)
	k.signalNode(0, syscall.SIGSTOP)
	k.programs[0].Says("ready: false")
	k.programs[0].Says("the function is canceled: fenced")
	k.signalNode(0, syscall.SIGCONT)
	k.awaitCalls(0, 2)
}

func TestAProgramThatHangsIsReplaced(t *testing.T) {
	rig.Slow(t)
	k := newTickers(t, withChild)
	k.startAll()
	k.programs[0].Signal(syscall.SIGSTOP)
	time.Sleep(6 * time.Second)
	k.programs[0].Signal(syscall.SIGCONT)
	k.awaitWell()
	if log := k.programs[0].Stderr(); k.programs[0].Ended() || strings.Contains(log, "is canceled") {
		t.Fatalf("a short stop has disturbed the function:\n%s", log)
	}
	k.programs[0].Signal(syscall.SIGSTOP)
	k.awaitCalls(1, 1)
	k.programs[0].Says("regent ends this program: it has stood still")
	k.checkOrder()
}

func TestAStandbyThatStandsStillLeavesAndReturns(t *testing.T) {
	rig.Slow(t)
	k := newTickers(t, withChild)
	k.startAll()
	k.programs[1].Signal(syscall.SIGSTOP)
	k.await("its program stands still", "events")
	k.programs[1].Signal(syscall.SIGCONT)
	k.awaitWell()
	k.programs[0].Terminate()
	k.awaitCalls(1, 1)
}

func TestRunFailsIfTheChildCanNotStart(t *testing.T) {
	k := newTickers(t, withChild, "ONCE=once")
	k.start(0, 1)
	k.programs[0].Exits(1)
	k.programs[0].Says("regent.Main needs a second process", "exit status 3", "initialized a second time")
}

func TestTheChildStartsAfterSetuid(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: only root can change its user")
	}
	k := newTickers(t, withChild, "USER_ID=65534")
	rig.Check(t, os.Chown(k.Dir, 65534, 65534))
	rig.Check(t, os.Chmod(k.File(".."), 0o755))
	k.start(0, 1)
	k.awaitCalls(0, 1)
	k.programs[0].Says("ttl=6s")
	k.childOf(k.programs[0].PID, "regent-peer")
}

func TestAProcessOfAnInitFunctionDoesNotKeepTheProgramAlive(t *testing.T) {
	k := newTickers(t, withChild, "AGENT=100", "LEASE=20s")
	k.start(0, 1)
	k.awaitCalls(0, 1)
	program := k.programs[0].PID
	for _, pid := range procinfo.Descendants(program, 9) {
		if procinfo.Name(pid) == "sleep" {
			t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
		}
	}
	k.programs[0].Signal(syscall.SIGSTOP) // so only the kernel can end it
	wait.For(t, "the program stands still", func() bool { return hasState(program, "T") })
	k.signalNode(0, syscall.SIGKILL)
	wait.For(t, "the program ends", func() bool { return !hasState(program, "T") })
}
