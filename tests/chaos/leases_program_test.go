//go:build linux

package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The limits of a Go program that calls regent.Main.
const (
	programLostMax  = 7 * time.Second
	programCrashMax = time.Second
)

// programLab runs tests/internal/ticker on three hosts. Its function prefers the first, and needs 1 s to return.
type programLab struct {
	t     *testing.T
	dir   string
	net   *network
	obs   *observer
	ended [4]chan struct{} // from index 1, like the hosts
	pids  [4]int
}

// tick is one sign of life of the function.
type tick struct {
	at    time.Time
	peer  string
	epoch int
}

func newProgramLab(t *testing.T) *programLab {
	rig.Build(t, "./tests/internal/ticker")
	dir, err := os.MkdirTemp(built.dir, "")
	rig.Check(t, err)
	l := &programLab{t: t, dir: dir}
	l.net, err = newNetwork(dir, 3, false)
	rig.Check(t, err)
	t.Cleanup(func() {
		l.net.close()
		l.checkOrder()
		for i := 1; i <= 3 && t.Failed(); i++ {
			t.Logf("log of peer %d:\n%s", i, tail(l.log(i), 40))
		}
	})
	var urls []string
	for i := 1; i <= 3; i++ {
		l.boot(i)
		urls = append(urls, "tls://"+addressOf(i)+":4222")
	}
	l.obs = newObserver(t, l.net.hosts[0], urls)
	t.Cleanup(l.obs.close)
	l.atHome()
	return l
}

func peerName(i int) string { return "regent@" + addressOf(i) }

func (l *programLab) log(i int) string { return filepath.Join(l.dir, fmt.Sprint("peer", i, ".log")) }

func (l *programLab) boot(i int) {
	log, err := os.OpenFile(l.log(i), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	rig.Check(l.t, err)
	defer func() { _ = log.Close() }()
	cmd := exec.Command(rig.Build(l.t, "./tests/internal/ticker"))
	cmd.Dir, cmd.Stderr = l.dir, log
	cmd.Env = []string{
		"SELF=" + addressOf(i), "PEERS=" + strings.Join([]string{addressOf(1), addressOf(2), addressOf(3)}, ","),
		"COOKIE=" + strings.TrimSpace(cookieText), fmt.Sprint("DIR=data", i), "TICKS=ticks", "LINGER=1s", "MAIN=yes", "BUSY=600", "BUSY_FOR=6s",
	}
	rig.Check(l.t, l.net.hosts[i].start(cmd))
	ended := make(chan struct{})
	l.ended[i], l.pids[i] = ended, cmd.Process.Pid
	go func() {
		_ = cmd.Wait() // the log shows why
		close(ended)
	}()
}

func (l *programLab) hasEnded(i int) bool {
	select {
	case <-l.ended[i]:
		return true
	default:
		return false
	}
}

func (l *programLab) ticks() (all []tick) {
	text, _ := os.ReadFile(filepath.Join(l.dir, "ticks"))
	for line := range strings.Lines(string(text)) {
		var k tick
		var at int64
		if _, err := fmt.Sscan(line, &at, &k.peer, &k.epoch); err == nil {
			k.at = time.Unix(0, at)
			all = append(all, k)
		}
	}
	return all
}

func (l *programLab) checkOrder() {
	if !slices.IsSortedFunc(l.ticks(), func(a, b tick) int { return a.epoch - b.epoch }) {
		l.t.Error("an instance has worked after its successor")
	}
}

// awaitTick returns the first tick of a peer after a time.
func (l *programLab) awaitTick(i int, after time.Time) (found tick) {
	l.t.Helper()
	wait.For(l.t, "the function runs on "+addressOf(i), func() bool {
		time.Sleep(100 * time.Millisecond) // the file is long
		all := l.ticks()
		at := slices.IndexFunc(all, func(k tick) bool { return k.peer == addressOf(i) && k.at.After(after) })
		if at >= 0 {
			found = all[at]
		}
		return at >= 0
	})
	return found
}

// atHome waits until all peers are well, and the function runs on the first.
func (l *programLab) atHome() tick {
	l.t.Helper()
	for i := 1; i <= 3; i++ {
		wait.For(l.t, peerName(i)+" is well", func() bool {
			d, err := l.obs.status(l.t.Context(), peerName(i))
			up := d.NodesWhere(func(n status.Node) bool { return n.State == status.NodeUp && n.Session != "" })
			return err == nil && d.Quorum.OK && d.Quorum.Behind == "" && len(up) == 3
		})
	}
	l.awaitTick(1, time.Now())
	time.Sleep(quiet + rand.N(time.Second))
	return l.awaitTick(1, time.Now())
}

func (l *programLab) lead(i int) {
	l.t.Helper()
	store := l.obs.others[2].store
	wait.For(l.t, peerName(i)+" leads", func() bool {
		ctx, cancel := context.WithTimeout(l.t.Context(), time.Second)
		defer cancel()
		q, err := store.Quorum(ctx)
		if err == nil && q.Leader != peerName(i) {
			_ = store.StepDown(ctx, peerName(i)) // the next look shows the result
		}
		return q.Leader == peerName(i)
	})
}

func (l *programLab) powerOff(i int) time.Time {
	at := time.Now()
	rig.Check(l.t, l.net.isolate(i))
	l.net.hosts[i].powerOff()
	<-l.ended[i]
	return at
}

func (l *programLab) powerOn(i int) {
	rig.Check(l.t, l.net.heal())
	l.boot(i)
	l.atHome()
}

// lostRow returns a row of lostTable.
func (l *programLab) lostRow() []string {
	starts := map[bool][]time.Duration{}
	for trial := range max(cmp.Or(*times, 10), 2) {
		led := trial%2 == 1
		if led {
			l.lead(1)
		} else {
			l.lead(3)
		}
		lost := l.powerOff(1)
		took := l.awaitTick(2, lost).at.Sub(lost)
		starts[led] = append(starts[led], took)
		if took > programLostMax {
			l.t.Errorf("loss %d: the function began after %v", trial+1, took)
		}
		if l.hasEnded(2) || l.hasEnded(3) {
			l.t.Fatalf("loss %d has ended a healthy program", trial+1)
		}
		l.powerOn(1)
	}
	return []string{"a Go program with `regent.Main`", spread(starts[false]), spread(starts[true]), "0"} // one would have ended the test
}

func TestLeaseOfAProgram(t *testing.T) {
	needLeases(t)
	l := newProgramLab(t)
	signal := func(s syscall.Signal) { rig.Check(t, syscall.Kill(l.pids[1], s)) }
	survives := func(what string, fault func()) {
		before := l.atHome()
		fault()
		if after := l.atHome(); l.hasEnded(1) || after.epoch != before.epoch {
			t.Fatalf("%s: the epoch was %d, and is %d", what, before.epoch, after.epoch)
		}
	}
	survives("it stands still", func() {
		signal(syscall.SIGSTOP)
		time.Sleep(6 * time.Second)
		signal(syscall.SIGCONT)
	})
	survives("busy goroutines", func() {
		signal(syscall.SIGUSR1)
		time.Sleep(8 * time.Second)
	})
	survives("the leading peer is lost", func() {
		l.lead(3)
		l.powerOff(3)
		time.Sleep(programLostMax)
		l.powerOn(3)
	})
	for _, pause := range []time.Duration{6 * time.Second, 15 * time.Second} {
		rig.Check(t, l.net.isolate(1, 2, 3))
		time.Sleep(pause)
		rig.Check(t, l.net.heal())
		l.atHome() // the function has returned in time, so the program goes on
	}

	rig.Check(t, l.net.isolate(1))
	signal(syscall.SIGSTOP) // so the function can't return
	l.awaitTick(2, time.Now())
	_ = syscall.Kill(l.pids[1], syscall.SIGCONT) // this must not wake it; it is gone already
	wait.For(t, "the late program is killed", func() bool { return l.hasEnded(1) })
	l.powerOn(1)

	var crashes []time.Duration
	for range 5 {
		crashed := time.Now()
		signal(syscall.SIGKILL)
		crashes = append(crashes, l.awaitTick(2, crashed).at.Sub(crashed))
		l.powerOn(1)
	}
	if t.Logf("after a crash: %s s", spread(crashes)); slices.Max(crashes) > programCrashMax {
		t.Errorf("after a crash, the function began after %v", crashes)
	}
}
