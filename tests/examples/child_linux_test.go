package examples

// The node of a program runs in a child process. These tests end or stop one of the two.

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// tickers are three peers of tests/internal/ticker.
type tickers struct {
	*rig.Host
	t        *testing.T
	peers    []string
	env      []string
	programs [3]*rig.Process
}

func newTickers(t *testing.T, env ...string) *tickers {
	t.Parallel()
	k := &tickers{Host: rig.NewHost(t), t: t, env: env}
	for range k.programs {
		k.peers = append(k.peers, port.Peer(t))
	}
	return k
}

// start starts a peer, with the first count entries as its list.
func (k *tickers) start(i, count int, prefix ...string) {
	argv := append(prefix, rig.Build(k.t, "./tests/internal/ticker"))
	cmd := k.Command(argv[0], argv[1:]...)
	cmd.Env = append(cmd.Env, "SELF="+k.peers[i], "PEERS="+strings.Join(k.peers[:count], ","), "COOKIE="+rig.HostCookie, fmt.Sprint("DIR=data", i), "TICKS=ticks")
	cmd.Env = append(cmd.Env, k.env...)
	k.programs[i] = rig.Start(k.t, cmd)
}

func (k *tickers) startAll() {
	for i := range k.programs {
		k.start(i, 3)
	}
	k.awaitWell()
}

func (k *tickers) regent(args ...string) rig.Result {
	return k.Run(append(args, "--server", strings.Join(k.peers, ","), "--cookie-file", "cookie")...)
}

func (k *tickers) await(words string, args ...string) {
	k.t.Helper()
	wait.Seeing(k.t, words, func() (string, bool) {
		r := k.regent(args...)
		return r.Out + r.ErrOut, r.Code == 0 && strings.Contains(r.Out, words)
	})
}

func (k *tickers) awaitWell() {
	k.t.Helper()
	k.await("all is well", "status", "--check")
}

// childOf returns the child of a program that has this name.
func (k *tickers) childOf(i int, name string) int {
	k.t.Helper()
	return k.childNamed(k.programs[i].Cmd.Process.Pid, name)
}

func (k *tickers) childNamed(parent int, name string) (child int) {
	k.t.Helper()
	wait.For(k.t, "the child "+name+" runs", func() bool {
		return slices.ContainsFunc(procinfo.Children(parent), func(pid int) bool {
			child = pid
			return procinfo.Name(pid) == name
		})
	})
	return child
}

func (k *tickers) signalNode(i int, s syscall.Signal) {
	k.t.Helper()
	rig.Check(k.t, syscall.Kill(k.childOf(i, "Regent-peer"), s))
}

// cutOffFirst takes the quorum away until heal() is called.
func (k *tickers) cutOffFirst() (heal func()) {
	k.signalNode(1, syscall.SIGSTOP)
	k.signalNode(2, syscall.SIGSTOP)
	return func() {
		k.signalNode(1, syscall.SIGCONT)
		k.signalNode(2, syscall.SIGCONT)
	}
}

func (k *tickers) isHeld(i int) bool { return hasState(k.programs[i].Cmd.Process.Pid, "t") }

func hasState(pid int, letter string) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Contains(string(stat), ") "+letter+" ")
}

func (k *tickers) awaitCalls(i, count int) {
	k.t.Helper()
	wait.Seeing(k.t, fmt.Sprint(count, " calls"), func() (string, bool) {
		log := k.programs[i].Stderr()
		return log, strings.Count(log, "the function begins") == count
	})
}

// checkOrder fails if an instance has worked after a later one.
func (k *tickers) checkOrder() {
	k.t.Helper()
	var epochs []int
	for line := range strings.Lines(k.Read("ticks")) {
		var at, epoch int
		var peer string
		if _, err := fmt.Sscan(line, &at, &peer, &epoch); err == nil {
			epochs = append(epochs, epoch)
		}
	}
	if epochs = slices.Compact(epochs); len(epochs) == 0 || !slices.IsSorted(epochs) {
		k.t.Errorf("the epochs have worked in this order: %v", epochs)
	}
}

func TestACrashNeedsNoLeaseAndTheProgramMayRestartAtOnce(t *testing.T) {
	k := newTickers(t, "LEASE=20s")
	k.startAll()
	k.awaitCalls(0, 1)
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
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: a PID namespace needs root")
	}
	k := newTickers(t, "LEASE=20s")
	k.start(0, 3, "unshare", "--pid", "--fork", "--mount-proc", "--kill-child")
	k.start(1, 3)
	k.start(2, 3)
	k.awaitWell()
	k.awaitCalls(0, 1)
	family := procinfo.Descendants(k.programs[0].Cmd.Process.Pid, 6) // unshare, process 1, the program, its node, the sweeper
	if len(family) != 5 {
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
	k := newTickers(t, "LEASE=20s")
	k.startAll()
	k.awaitCalls(0, 1)
	k.programs[0].Signal(syscall.SIGSTOP) // so only the kernel can end it
	k.signalNode(0, syscall.SIGKILL)
	k.programs[0].Wait()
	k.awaitCalls(1, 1)
	k.checkOrder()
	k.signalNode(2, syscall.SIGKILL)
	k.programs[2].Exits(1)
	k.programs[2].Says("the process of the node has died")
}

func TestAProgramOutlivesTheLossOfItsLease(t *testing.T) {
	k := newTickers(t)
	k.startAll()
	k.awaitCalls(0, 1)
	heal := k.cutOffFirst()
	k.programs[0].Says("the function is canceled: fenced")
	k.programs[0].Says("the function returns")
	heal()
	k.awaitCalls(0, 2)
	k.checkOrder()
	if code := k.programs[0].Terminate(); code != 0 {
		t.Errorf("the program exits with %d", code)
	}
}

func TestALateFunctionStandsStillUntilTheLeaseIsBack(t *testing.T) {
	for _, kind := range []string{"function", "job"} {
		t.Run(kind, func(t *testing.T) {
			k := newTickers(t, "LINGER=4s")
			if kind == "job" {
				k.env = append(k.env, "JOB=yes")
			}
			k.startAll()
			if kind == "job" {
				k.await("", "trigger", "tick")
			}
			k.awaitCalls(0, 1)
			heal := k.cutOffFirst()
			wait.For(t, "the program is held", func() bool { return k.isHeld(0) })
			time.Sleep(100 * time.Millisecond) // for its other threads
			before := k.Read("ticks")
			k.programs[0].Signal(syscall.SIGCONT)
			time.Sleep(300 * time.Millisecond)
			if k.Read("ticks") != before || !k.isHeld(0) {
				t.Error("SIGCONT has woken the program")
			}
			heal()
			k.programs[0].Says("the function returns")
			if kind == "job" {
				k.await("interrupted", "why", "tick")
				k.awaitCalls(0, 1)
				k.await("", "trigger", "tick")
			}
			k.awaitCalls(0, 2)
			k.checkOrder()
		})
	}
}

func TestAProgramThatHangsIsReplaced(t *testing.T) {
	rig.Slow(t)
	k := newTickers(t)
	k.startAll()
	k.awaitCalls(0, 1)
	k.programs[0].Signal(syscall.SIGSTOP)
	time.Sleep(6 * time.Second)
	k.programs[0].Signal(syscall.SIGCONT)
	k.awaitWell()
	if log := k.programs[0].Stderr(); k.programs[0].Ended() || strings.Contains(log, "is canceled") {
		t.Fatalf("a short stop has disturbed the function:\n%s", log)
	}
	k.programs[0].Signal(syscall.SIGSTOP)
	k.awaitCalls(1, 1)
	k.programs[0].Says("regent kills this program: it has stood still")
	k.checkOrder()
}

func TestTheNodeStaysInAProgramThatCanNotStartTwice(t *testing.T) {
	k := newTickers(t, "ONCE=once")
	k.start(0, 1)
	k.programs[0].Says("the node runs inside this program")
	k.programs[0].Says("ttl=20s")
	k.awaitCalls(0, 1)
}

func TestTheVotersFollowThePeers(t *testing.T) {
	k := newTickers(t, "LEASE=20s")
	k.start(0, 1)
	k.awaitCalls(0, 1)
	k.start(1, 3)
	k.start(2, 3)
	k.await("1 server", "status")
	k.programs[0].Terminate()
	k.start(0, 3)
	k.programs[0].Says("the voters change")
	k.await("the voters are now", "events")
	k.awaitWell()
	k.programs[0].Kill()
	k.awaitCalls(1, 1)
	k.checkOrder()
}

func TestAProcessOfAnInitFunctionDoesNotKeepTheProgramAlive(t *testing.T) {
	k := newTickers(t, "AGENT=100", "LEASE=20s")
	k.start(0, 1)
	k.awaitCalls(0, 1)
	for _, pid := range procinfo.Descendants(k.programs[0].Cmd.Process.Pid, 9) {
		if procinfo.Name(pid) == "sleep" {
			t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
		}
	}
	program := k.programs[0].Cmd.Process.Pid
	k.programs[0].Signal(syscall.SIGSTOP) // so only the kernel can end it
	wait.For(t, "the program stands still", func() bool { return hasState(program, "T") })
	k.signalNode(0, syscall.SIGKILL)
	wait.For(t, "the program ends", func() bool { return !hasState(program, "T") })
}

func TestASubprocessStandsStillWithItsProgram(t *testing.T) {
	k := newTickers(t, "LINGER=4s", "WORKER=100")
	k.startAll()
	worker := k.worker(0)
	defer k.cutOffFirst()()
	wait.For(t, "the subprocess stands still", func() bool { return hasState(worker, "T") })
	k.programs[0].Signal(syscall.SIGKILL)
	wait.For(t, "the subprocess ends", func() bool { return !hasState(worker, "T") && !hasState(worker, "S") })
}

func TestACrashEndsTheSubprocessesBeforeTheFailover(t *testing.T) {
	for name, env := range map[string][]string{
		"a daemon that closes its files":  {"DAEMON=yes", "CLOSE=yes"},
		"a daemon that resets its limits": {"DAEMON=yes", "RESET=yes"},
		"a child that does both":          {"CLOSE=yes", "RESET=yes"},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTickers(t, "LEASE=20s")
			k.start(1, 3)
			k.start(2, 3)
			k.env = append(append(k.env, "WORKER=100"), env...)
			k.start(0, 3)
			worker := k.worker(0)
			if !slices.Contains(env, "DAEMON=yes") {
				wait.For(t, "the node has seen the subprocess", func() bool { return k.tethers(0) == 1 })
			}
			before := strings.Count(k.programs[1].Stderr(), "the function begins")
			k.programs[0].Signal(syscall.SIGKILL)
			k.awaitCalls(1, before+1)
			if hasState(worker, "S") {
				t.Error("the subprocess runs beside the successor")
			}
			k.await("node_left", "events")
		})
	}
}

// worker returns the process that the function has started.
func (k *tickers) worker(i int) (pid int) {
	k.t.Helper()
	k.awaitCalls(i, 1)
	wait.For(k.t, "the subprocess runs", func() bool {
		text, _ := os.ReadFile(k.File(fmt.Sprint("data", i, ".worker"))) // it comes later
		_, err := fmt.Sscanln(string(text), &pid)
		return err == nil && procinfo.Name(pid) == "sleep" && hasState(pid, "S")
	})
	k.t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
	return pid
}

// The node's looks don't find a daemon without the mark, so only the sweeper can end it.
func TestADaemonEndsAfterTheNode(t *testing.T) {
	k := newTickers(t, "WORKER=1000", "DAEMON=yes", "RESET=yes")
	k.start(0, 1)
	daemon := k.worker(0)
	first := k.sweeper(0)
	rig.Check(t, syscall.Kill(first, syscall.SIGKILL))
	wait.For(t, "the first sweeper is gone", func() bool { return procinfo.Name(first) == "" })
	sweeper := k.sweeper(0)
	k.signalNode(0, syscall.SIGKILL)
	wait.For(t, "the daemon ends", func() bool { return hasEnded(daemon) })
	wait.For(t, "the sweeper ends", func() bool { return hasEnded(sweeper) })
}

// The node stands still while the daemon begins, so it has never seen it.
func TestAnUnseenDaemonEndsByItsMark(t *testing.T) {
	for _, victim := range []string{"the node", "the program"} {
		t.Run(victim, func(t *testing.T) {
			k := newTickers(t, "WORKER=1000", "DAEMON=yes", "CLOSE=yes", "AFTER=go", "LEASE=60s")
			k.start(0, 1)
			k.awaitCalls(0, 1)
			k.sweeper(0)
			node := k.childOf(0, "Regent-peer")
			t.Cleanup(func() { _ = syscall.Kill(node, syscall.SIGKILL) })
			k.signalNode(0, syscall.SIGSTOP)
			rig.Check(t, os.WriteFile(k.File("go"), nil, 0o600))
			daemon := k.worker(0)
			if victim == "the node" {
				k.signalNode(0, syscall.SIGKILL)
			} else {
				k.programs[0].Signal(syscall.SIGKILL)
				rig.Check(t, syscall.Kill(node, syscall.SIGCONT))
			}
			wait.For(t, "the daemon ends", func() bool { return hasEnded(daemon) })
		})
	}
}

func hasEnded(pid int) bool { return procinfo.Name(pid) == "" || hasState(pid, "Z") }

func (k *tickers) sweeper(i int) int {
	k.t.Helper()
	return k.childNamed(k.childOf(i, "Regent-peer"), "Regent-sweeper")
}

// Here neither the node nor its sweeper can act, as after "kill -9 $(pidof PROGRAM)".
func TestASubprocessDiesWithTheNode(t *testing.T) {
	k := newTickers(t, "WORKER=1000", "DAEMON=yes", "CLOSE=yes")
	k.start(0, 1)
	worker := k.worker(0)
	wait.For(t, "the node has seen the subprocess", func() bool { return k.tethers(0) == 1 })
	sweeper := k.sweeper(0)
	t.Cleanup(func() { _ = syscall.Kill(sweeper, syscall.SIGKILL) })
	rig.Check(t, syscall.Kill(sweeper, syscall.SIGSTOP))
	k.signalNode(0, syscall.SIGKILL)
	wait.For(t, "the subprocess ends", func() bool { return !hasState(worker, "S") })
}

// A program that has started a process in a function, and ends in order, leaves that process alone.
func TestASubprocessOutlivesAPlannedStop(t *testing.T) {
	k := newTickers(t, "WORKER=1000")
	k.start(0, 1)
	worker := k.worker(0)
	wait.For(t, "the node has seen the subprocess", func() bool { return k.tethers(0) == 1 })
	sweeper := k.sweeper(0)
	k.programs[0].Terminate()
	wait.For(t, "the sweeper ends", func() bool { return hasEnded(sweeper) })
	if !hasState(worker, "S") {
		t.Error("the subprocess has ended")
	}
}

// tethers counts the pairs of sockets that send a signal when they close.
func (k *tickers) tethers(i int) int {
	node := fmt.Sprint("/proc/", k.childOf(i, "Regent-peer"))
	files, _ := os.ReadDir(node + "/fd") // the node may have ended
	ends := 0
	for _, f := range files {
		info, _ := os.ReadFile(node + "/fdinfo/" + f.Name())
		var position, flags int
		_, _ = fmt.Sscanf(string(info), "pos:%d\nflags:%o", &position, &flags) // the file may be closed by now
		if flags&syscall.O_ASYNC != 0 && flags&syscall.O_RDWR != 0 {
			ends++
		}
	}
	return ends / 2
}

func TestAStandbyThatStandsStillLeavesAndReturns(t *testing.T) {
	rig.Slow(t)
	k := newTickers(t)
	k.startAll()
	k.programs[1].Signal(syscall.SIGSTOP)
	k.await("its program stands still", "events")
	k.programs[1].Signal(syscall.SIGCONT)
	k.awaitWell()
	k.programs[0].Terminate()
	k.awaitCalls(1, 1)
}

func TestTheNodeStaysInAProgramThatItCouldNotHold(t *testing.T) {
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip("SKIPPED: strace is missing")
	}
	k := newTickers(t)
	k.start(0, 1, "strace", "--daemonize", "--quiet=all", "--trace=none", "--signal=none") // a process has only one tracer
	k.programs[0].Says("the node runs inside this program", "ptrace")
	k.awaitCalls(0, 1)
}

func TestACrashSparesAnOlderProcess(t *testing.T) {
	k := newTickers(t, "AGENT=100", "LEASE=20s")
	k.start(0, 1)
	k.awaitCalls(0, 1)
	agent, node := k.childOf(0, "sleep"), k.childOf(0, "Regent-peer")
	k.childNamed(k.sweeper(0), "sleep")
	for _, pid := range append(procinfo.Descendants(node, 9), agent) {
		t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
	}
	k.programs[0].Signal(syscall.SIGKILL)
	wait.For(t, "the node ends", func() bool { return !hasState(node, "S") && !hasState(node, "R") && !hasState(node, "D") })
	if !hasState(agent, "S") {
		t.Error("the node has killed a process that no function has started")
	}
}
