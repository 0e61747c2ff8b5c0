//go:build linux

package chaos

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/chaos/checkers"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const (
	candidateCount = 10 // on the hosts 1 to 10
	natsHost       = candidateCount + 1
	candidateLease = 3 * time.Second

	// candidateSlack is the time to reconnect to NATS, to skip standbys that don't answer, and to start the command.
	candidateSlack = time.Second
)

// TestCandidates runs "regent run" on ten hosts, with a stock NATS server on another host. Each round has up to
// three random faults. The recorder watches the command and its child, and the test checks:
//
//   - Two commands never run at once, and each has a higher epoch than the one before.
//   - A command runs again within one lease plus candidateSlack. The time counts from the last fault, or from the end
//     of a short fault, such as the return of NATS. Other faults stay until then. A stall of the machine is a fault, too.
//   - No other command starts after that time, not even when the other hosts come back.
//   - "regent verify" finds no violation.
func TestCandidates(t *testing.T) {
	if *candidatesFor <= 0 {
		t.Skip("SKIPPED: breaks candidates of regent run for as long as it is told, as root: make chaos-run")
	}
	need(t)
	seed := cmp.Or(*soakSeed, 1+rand.Uint64N(1_000_000))
	defer t.Logf("seed %d: make chaos-run DURATION=%v SEED=%d", seed, *candidatesFor, seed)
	c := newCandidates(t, seed)
	defer c.report()
	c.settle()
	for end := time.Now().Add(*candidatesFor); time.Now().Before(end) && !t.Failed(); c.counts["rounds"]++ {
		for i := range 1 + c.rnd.IntN(3) {
			if i > 0 {
				c.pause(candidateLease)
			}
			c.inject()
		}
		c.settle()
	}
}

// candidates are the hosts of TestCandidates. The seed determines the faults, but not the timing of the reactions.
type candidates struct {
	*network
	t      *testing.T
	rnd    *rand.Rand
	rec    *recorder
	lag    *lag
	nats   *exec.Cmd
	faults []trace.Instant // when a fault began, or a short fault ended
	counts map[string]int
	waits  []time.Duration // from the last fault until a new command

	mu    sync.Mutex
	pids  map[*host]int // of the latest candidate
	story []string
}

func newCandidates(t *testing.T, seed uint64) *candidates {
	c := &candidates{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), counts: map[string]int{}, pids: map[*host]int{}}
	dir, err := os.MkdirTemp(built.dir, "run")
	c.must(err)
	c.lag = newLag(dir)
	t.Cleanup(c.lag.close)
	c.rec, err = newRecorder(dir)
	c.must(err)
	t.Cleanup(c.rec.close)
	c.network, err = newNetwork(dir, natsHost, false)
	c.must(err)
	t.Cleanup(c.network.close)
	c.startNATS()
	var supervisors sync.WaitGroup
	for _, h := range c.hosts[1:natsHost] {
		supervisors.Go(func() { c.supervise(t.Context(), h) })
	}
	t.Cleanup(supervisors.Wait)
	t.Cleanup(func() { _ = c.nats.Process.Kill(); _ = c.nats.Wait() })
	wait.For(t, "the first command", func() bool { return c.owner() != nil })
	c.mark("the first command runs")
	return c
}

func (c *candidates) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *candidates) say(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.story = append(c.story, clockText(trace.Now())+" "+fmt.Sprintf(format, args...))
}

func clockText(at trace.Instant) string { return fmt.Sprintf("%.3f", at.Sub(0).Seconds()) }

// mark restarts the time in which a command must run again.
func (c *candidates) mark(what string) {
	c.faults = append(c.faults, trace.Now())
	c.say("== %s", what)
}

func (c *candidates) pause(most time.Duration) {
	f := c.rnd.Float64()
	time.Sleep(time.Duration(f * f * float64(most))) // short pauses are frequent, so that faults hit a failover
}

func (c *candidates) regent(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program(), args...)
	cmd.Env = []string{"HOME=" + c.dir, "NATS_URL=nats://" + addressOf(natsHost)}
	return cmd
}

// supervise starts the candidate of a host again whenever it has ended.
func (c *candidates) supervise(ctx context.Context, h *host) {
	log, out, err := os.Pipe()
	if err != nil {
		c.t.Error(err)
		return
	}
	defer func() { _ = out.Close() }()
	go func() {
		for lines := bufio.NewScanner(log); lines.Scan(); {
			c.say("%s: %s", h.name, lines.Text())
		}
	}()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) { // the default of systemd
		cmd := c.regent(ctx, "run", "job", "--quiet", "--lease", candidateLease.String(), "--", stagehand(), "app", c.rec.socket)
		cmd.Stderr = out
		if err := h.start(cmd); errors.Is(err, errFrozen) || ctx.Err() != nil && err != nil {
			continue
		} else if err != nil {
			c.t.Error(err)
			return
		}
		c.mu.Lock()
		c.pids[h] = cmd.Process.Pid
		c.mu.Unlock()
		begun := time.Now()
		_ = cmd.Wait()
		c.say("%s: the candidate has ended: %v", h.name, cmd.ProcessState)
		// A candidate gives up if it can't reach NATS in its first 10 s. Otherwise only a kill may end it.
		code := cmd.ProcessState.ExitCode()
		if gaveUp := code == 125 && time.Since(begun).Round(10*time.Second) == 10*time.Second; code != -1 && code != 128+9 && !gaveUp {
			c.t.Errorf("the candidate on %s has ended by itself: %v", h.name, cmd.ProcessState)
		}
	}
}

func (c *candidates) startNATS() {
	log, out, err := os.Pipe()
	c.must(err)
	c.nats = exec.Command(rig.NATSServer(c.t), "--jetstream", "--store_dir", c.dir+"/nats")
	c.nats.Stderr = out
	c.must(errors.Join(c.hosts[natsHost].start(c.nats), out.Close()))
	lines := bufio.NewScanner(log)
	for !strings.HasSuffix(lines.Text(), "Server is ready") {
		if !lines.Scan() {
			c.t.Fatal("NATS has not started")
		}
	}
	go func() {
		for lines.Scan() {
			c.say("NATS: %s", lines.Text())
		}
		_ = log.Close()
	}()
}

// owner returns the host on which a command runs, or nil.
func (c *candidates) owner() *host {
	for _, in := range c.rec.alive("") {
		for _, h := range c.hosts {
			if slices.Contains(h.pids(), in.Procs[0].PID) {
				return h
			}
		}
	}
	return nil
}

func (c *candidates) candidate(h *host) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pids[h]
}

// signal sends a signal to those processes of a host whose role is in the text. "everything" means all of them.
func (c *candidates) signal(h *host, roles string, signal syscall.Signal) {
	h.still.Lock() // a process that is stopped before its exec would block the supervisor
	defer h.still.Unlock()
	pids, candidate := h.pids(), c.candidate(h)
	role := map[int]string{candidate: "candidate"}
	for _, in := range c.rec.alive("") {
		role[in.Procs[0].PID] = "command"
	}
	for _, pid := range pids {
		if line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); string(line) == "regent-run-warden\x00" {
			role[pid] = "warden"
		}
	}
	for _, pid := range pids {
		if roles == "everything" || role[pid] != "" && strings.Contains(roles, role[pid]) {
			_ = syscall.Kill(pid, signal)
		}
	}
}

// inject applies one random fault. Most faults hit the host of the command.
func (c *candidates) inject() {
	h, nats := c.hosts[1+c.rnd.IntN(candidateCount)], []int{natsHost}
	if owner := c.owner(); c.rnd.IntN(5) > 0 && owner != nil {
		h = owner
	}
	type fault struct {
		do, undo func()
		short    bool // the fault always ends within the round, because no command can start before
	}
	kill := func() { _ = c.nats.Process.Kill(); _ = c.nats.Wait() }
	faults := map[string]fault{
		"freeze of the host":  {do: func() { c.must(h.freeze(true)) }, undo: func() { c.must(h.freeze(false)) }},
		"cut":                 {do: func() { c.must(c.between(h.i, natsHost)) }, undo: func() { c.must(c.heal()) }},
		"cut of the answers":  {do: func() { c.must(c.cut(nats, []int{h.i})) }, undo: func() { c.must(c.heal()) }},
		"NATS restarts":       {kill, c.startNATS, true},
		"NATS restarts empty": {kill, func() { c.must(os.RemoveAll(filepath.Join(c.dir, "nats"))); c.startNATS() }, true},
		"SIGSTOP of NATS":     {func() { c.must(c.nats.Process.Signal(syscall.SIGSTOP)) }, func() { c.must(c.nats.Process.Signal(syscall.SIGCONT)) }, true},
	}
	for _, roles := range []string{"candidate", "warden", "candidate and warden", "command", "everything"} {
		faults["kill -9 of "+roles] = fault{do: func() { c.signal(h, roles, syscall.SIGKILL) }}
		if roles != "command" { // regent does not notice a command that hangs
			faults["SIGSTOP of "+roles] = fault{do: func() { c.signal(h, roles, syscall.SIGSTOP) }, undo: func() { c.signal(h, "everything", syscall.SIGCONT) }}
		}
	}
	name := slices.Sorted(maps.Keys(faults))[c.rnd.IntN(len(faults))]
	f := faults[name]
	c.counts[name]++
	c.mark(h.name + ": " + name)
	if f.do(); f.short || f.undo != nil && c.rnd.IntN(3) == 0 {
		c.pause(2 * candidateLease)
		f.undo()
		c.mark("end of: " + name)
	}
}

// disabled reports whether the candidate of a host can't renew a lease.
func (c *candidates) disabled(h *host) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.candidate(h)))
	return h.froze || c.cuts[link{natsHost, h.i}] || strings.Contains(string(stat), ") T ")
}

// settle waits until a command runs on a healthy host, and checks the round. Then it ends all faults.
func (c *candidates) settle() {
	last := c.faults[len(c.faults)-1]
	time.Sleep(last.Add(candidateLease + candidateSlack).Sub(trace.Now())) // the old command may still be killed in this time
	wait.For(c.t, "a command on a healthy host", func() bool { h := c.owner(); return h != nil && !c.disabled(h) })
	c.say("== all faults end")
	c.must(c.heal())
	for _, h := range c.hosts[1:natsHost] {
		c.must(h.freeze(false))
		c.signal(h, "everything", syscall.SIGCONT)
	}
	var out strings.Builder
	verify := c.regent(c.t.Context(), "verify", "--timeout", wait.Patience.String())
	verify.Stdout, verify.Stderr = &out, &out
	c.must(c.hosts[0].start(verify))
	if err := verify.Wait(); err != nil || !strings.Contains(out.String(), ": no violation\n") {
		c.t.Errorf("regent verify: %v\n%s", err, &out)
	}
	c.pause(candidateLease)
	c.judge()
}

// judge checks all that the recorder has seen.
func (c *candidates) judge() {
	h := checkers.History{Instances: c.rec.instances(""), Now: trace.Now()}
	for _, o := range h.Together() {
		c.t.Errorf("two commands at %s: %v", clockText(o.Second.Begin()), o)
	}
	for i, in := range h.Instances[1:] {
		if before := h.Instances[i]; in.Epoch <= before.Epoch {
			c.t.Errorf("the epoch has not grown at %s: %v follows %v", clockText(in.Begin()), in, before)
		}
	}
	c.waits = nil
	for _, gap := range h.Gaps("job") {
		begin := gap.After.Begin()
		next, _ := slices.BinarySearch(c.faults, begin)
		fault := c.faults[next-1]
		const limit = candidateLease + candidateSlack
		wait := begin.Sub(fault)
		c.waits = append(c.waits, wait)
		if wait > limit {
			stall := c.lag.between(begin.Add(-limit), begin)
			c.t.Errorf("%v began at %s, %v after the last fault; the machine stood still for %v", gap.After, clockText(begin), wait, stall)
		}
	}
}

func (c *candidates) report() {
	if c.t.Failed() {
		c.mu.Lock()
		c.t.Log("the last events:\n" + strings.Join(c.story[max(0, len(c.story)-150):], "\n"))
		c.mu.Unlock()
	}
	for _, name := range slices.Sorted(maps.Keys(c.counts)) {
		c.t.Logf("%4d %s", c.counts[name], name)
	}
	if len(c.waits) > 0 {
		c.t.Logf("%4d new commands, after the last fault: median %v, longest %v; longest stall of the machine: %v",
			len(c.waits), median(c.waits), slices.Max(c.waits), c.lag.since(0))
	}
}
