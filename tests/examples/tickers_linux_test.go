package examples

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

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

const withChild = "MAIN=yes"

// inBothWays runs a test with the node inside the program, and with the node in a child.
func inBothWays(t *testing.T, test func(t *testing.T, k *tickers), env ...string) {
	t.Parallel()
	t.Run("one process", func(t *testing.T) { test(t, newTickers(t, env...)) })
	t.Run("child", func(t *testing.T) { test(t, newTickers(t, append([]string{withChild}, env...)...)) })
}

// inContainer is the prefix that makes a program process 1.
func inContainer(t *testing.T) []string {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: a PID namespace needs root")
	}
	return []string{"unshare", "--pid", "--fork", "--mount-proc", "--kill-child"}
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
	k.awaitCalls(0, 1)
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

// childOf returns the child of a process that has this command line.
func (k *tickers) childOf(parent int, line string) (child int) {
	k.t.Helper()
	wait.For(k.t, "the child "+line+" runs", func() bool {
		return slices.ContainsFunc(procinfo.Children(parent), func(pid int) bool {
			child = pid
			return strings.TrimSpace(strings.ReplaceAll(procinfo.CommandLine(pid), "\x00", " ")) == line
		})
	})
	return child
}

// signalNode reaches the process that keeps the lease.
func (k *tickers) signalNode(i int, s syscall.Signal) {
	k.t.Helper()
	pid := k.programs[i].PID
	if slices.Contains(k.env, withChild) {
		pid = k.childOf(pid, "regent-peer")
	}
	rig.Check(k.t, syscall.Kill(pid, s))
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

func hasEnded(pid int) bool { return procinfo.Name(pid) == "" || hasState(pid, "Z") }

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
