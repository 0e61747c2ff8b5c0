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
	"github.com/regent/regent/tests/kit/natstest"
)

// TestRunCosts measures the start and the standby of "regent run".
func TestRunCosts(t *testing.T) {
	measures(t)
	b := newLab(t, "cmd/regent", "tests/bench/stamp")
	tab := &table{name: "run", head: []string{"what", "unit", "on three nodes", "on one NATS server"}}
	c := b.regent(processApp)
	c.calm(false)
	starts, nodes := b.job(c.command().Env).costs(*runs)
	c.end()
	natsStarts, nats := b.jobOnNATS().costs(*runs)
	row := func(what, unit string, nodes, nats series) {
		tab.add(t, what, unit, nodes.String(), nats.String())
	}
	row("start of `regent run`, until its command starts", "ms", starts, natsStarts)
	row("standby, resident memory", "MB", nodes.resident, nats.resident)
	row("standby, private memory", "MB", nodes.private, nats.private)
	row("standby, CPU", "% of a core", nodes.cpu, nats.cpu)
	tab.write(t)
}

func runFailovers(b *lab, n int) (ours, theirs []series) {
	c := b.regent(processApp)
	theirs = []series{inMS(c.measure(n, false, syscall.SIGKILL))}
	c.calm(false)
	ours = []series{b.job(c.command().Env).failovers(n)}
	c.end()
	if !*quick {
		b.noteDowntime("kill -9 of `regent run` on one NATS server, until a standby's command starts", b.jobOnNATS().failovers(n))
	}
	return ours, theirs
}

// job is the candidates of "regent run" for one name.
type job struct {
	*lab
	env    []string
	stamps stampFile
}

func (b *lab) job(env []string) job {
	return job{b, env, stampFile{b.t, filepath.Join(b.tempDir("run"), "stamps")}}
}

func (b *lab) jobOnNATS() job { return b.job([]string{"HOME=" + b.dir, "NATS_URL=" + b.nats()}) }

func (j job) start(more ...string) *node {
	return j.background(filepath.Dir(j.stamps.path), j.env, append([]string{j.path("regent"), "run", "job", "--", j.path("stamp"), j.stamps.path, "-"}, more...)...)
}

// costs measures n starts, and then three standbys.
func (j job) costs(n int) (starts series, standby cost) {
	for i := range 1 + n {
		begin := time.Now()
		once := j.start("once")
		if took := j.stamps.after(i).at.Sub(begin); i > 0 { // the first start waits until the records are old
			starts = append(starts, millis(took))
		}
		_ = once.cmd.Wait()
	}
	defer j.start().kill()
	j.stamps.after(1 + n)
	standbys := []*node{j.start(), j.start(), j.start()}
	for _, n := range standbys {
		defer n.kill()
	}
	return starts, idleCosts(j.t, idle, pidsOf(standbys))[0]
}

func (j job) failovers(n int) (times series) {
	all := []*node{j.start()}
	j.stamps.after(0)
	all = append(all, j.start(), j.start())
	for i := range n {
		time.Sleep(settle)
		owner := slices.IndexFunc(all, func(n *node) bool { return n.name == j.stamps.last().node })
		begin := time.Now()
		_ = all[owner].cmd.Process.Kill()
		times = append(times, millis(j.stamps.after(i+1).at.Sub(begin)))
		all[owner] = j.start()
	}
	for _, n := range all {
		n.kill()
	}
	return times
}

// nats starts a server with JetStream, and returns its URL.
func (b *lab) nats() string {
	return natstest.Start(b.t, &server.Options{JetStream: true}).ClientURL()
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
	for _, pid := range append(childrenOf(n.cmd.Process.Pid), n.cmd.Process.Pid) {
		_ = syscall.Kill(-pid, syscall.SIGKILL)
	}
	_ = n.cmd.Wait()
}
