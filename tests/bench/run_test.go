//go:build linux

package bench

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/tests/internal/rig"
)

// TestRunCosts measures the start, the failover and the standby of "regent run".
func TestRunCosts(t *testing.T) {
	measures(t)
	b := newLab(t, "cmd/regent", "tests/bench/stamp")
	tab := &table{name: "run", head: []string{"what", "unit", "on three nodes", "on one NATS server"}}
	c := b.regent(processApp)
	c.calm(false)
	nodes := b.runCosts(append(c.env, "REGENT_COOKIE="+cookieText))
	c.end()
	nats := b.runCosts([]string{"HOME=" + b.dir, "NATS_URL=" + b.nats()})
	row := func(what, unit string, nodes, nats series) {
		tab.add(t, what, unit, nodes.String(), nats.String())
	}
	row("start of `regent run`, until its command starts", "ms", nodes.starts, nats.starts)
	row("kill -9 of `regent run`, until a standby's command starts", "ms", nodes.failovers, nats.failovers)
	row("standby, resident memory", "MB", nodes.resident, nats.resident)
	row("standby, private memory", "MB", nodes.private, nats.private)
	row("standby, CPU", "% of a core", nodes.cpu, nats.cpu)
	tab.write(t)
}

type runCost struct {
	starts, failovers series
	cost              // of a standby
}

func (b *lab) runCosts(env []string) (r runCost) {
	dir := b.tempDir("run")
	stamps := stampFile{b.t, filepath.Join(dir, "stamps")}
	start := func(more ...string) *node {
		return b.background(dir, env, append([]string{b.path("regent"), "run", "job", "--", b.path("stamp"), stamps.path, "-"}, more...)...)
	}
	for i := range 1 + *runs {
		begin := time.Now()
		n := start("once")
		if took := stamps.after(i).at.Sub(begin); i > 0 { // the first start waits until the records are old
			r.starts = append(r.starts, millis(took))
		}
		_ = n.cmd.Wait()
	}
	all := []*node{start()}
	stamps.after(1 + *runs)
	all = append(all, start(), start())
	for range *runs {
		time.Sleep(settle)
		before := len(stamps.all())
		owner := slices.IndexFunc(all, func(n *node) bool { return n.name == stamps.last().node })
		begin := time.Now()
		_ = all[owner].cmd.Process.Kill()
		r.failovers = append(r.failovers, millis(stamps.after(before).at.Sub(begin)))
		all[owner] = start()
	}
	standbys := slices.DeleteFunc(append(slices.Clone(all), start()), func(n *node) bool { return n.name == stamps.last().node })
	pids := pidsOf(standbys)
	r.cost = idleCosts(b.t, pids)[0]
	if wardens := wardensOf(pids[0][0]); len(wardens) > 0 {
		b.t.Errorf("the figures leave out the warden of a standby: %v", wardens)
	}
	for _, n := range append(standbys, all...) {
		n.kill()
	}
	return r
}

// nats starts a server with JetStream, and returns its URL.
func (b *lab) nats() string {
	return rig.NATS(b.t, &server.Options{JetStream: true}).ClientURL()
}

// background starts a program that ends with the test. A failed test prints the program's messages.
func (b *lab) background(dir string, env []string, args ...string) *node {
	log, err := os.CreateTemp(dir, "log")
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	n := &node{cmd: exec.Command(args[0], args[1:]...), dir: dir}
	n.cmd.Dir, n.cmd.Env, n.cmd.Stderr, n.cmd.SysProcAttr = dir, env, log, &syscall.SysProcAttr{Setpgid: true}
	if err := rig.Spawn(n.cmd); err != nil {
		b.t.Fatal(err)
	}
	host, _ := os.Hostname()
	n.name = string(candidate.NameOf(n.cmd.Process.Pid, host))
	b.t.Cleanup(func() {
		n.kill()
		if text, _ := os.ReadFile(log.Name()); b.t.Failed() && len(text) > 0 {
			b.t.Logf("%v:\n%s", args, text[max(0, len(text)-1000):])
		}
	})
	return n
}

// kill kills the process group and the warden, which has a group of its own.
func (n *node) kill() {
	if n.cmd.ProcessState != nil {
		return
	}
	for _, pid := range append(wardensOf(n.cmd.Process.Pid), n.cmd.Process.Pid) {
		_ = syscall.Kill(-pid, syscall.SIGKILL)
	}
	_ = n.cmd.Wait()
}
