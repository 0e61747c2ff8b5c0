package cutoff

import (
	"context"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/port"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// holder starts a process that has only these files.
func holder(t *testing.T, output *os.File, files ...*os.File) []int {
	cmd := exec.CommandContext(t.Context(), "sleep", "3600")
	cmd.ExtraFiles = files
	if output != nil {
		cmd.Stdout = output
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return []int{cmd.Process.Pid}
}

func socket(t *testing.T, family, kind int) *os.File {
	f := os.NewFile(uintptr(must(syscall.Socket(family, kind|syscall.SOCK_CLOEXEC, 0))), "socket")
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func file(t *testing.T, lock int) *os.File {
	f := must(os.Create(filepath.Join(t.TempDir(), "file")))
	t.Cleanup(func() { _ = f.Close() })
	if err := syscall.Flock(int(f.Fd()), lock); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestWhatASuccessorCouldMiss(t *testing.T) {
	for name, c := range map[string]struct {
		pids   []int
		matter bool
	}{
		"a file":        {holder(t, nil, file(t, syscall.LOCK_UN)), false},
		"logs":          {holder(t, socket(t, syscall.AF_UNIX, syscall.SOCK_STREAM), socket(t, syscall.AF_UNIX, syscall.SOCK_DGRAM)), false},
		"a lock":        {holder(t, nil, file(t, syscall.LOCK_EX)), true},
		"TCP":           {holder(t, nil, socket(t, syscall.AF_INET, syscall.SOCK_STREAM)), true},
		"TCP as output": {holder(t, socket(t, syscall.AF_INET, syscall.SOCK_STREAM)), true},
		"UDP":           {holder(t, nil, socket(t, syscall.AF_INET, syscall.SOCK_DGRAM)), true},
		"Unix packets":  {holder(t, nil, socket(t, syscall.AF_UNIX, syscall.SOCK_SEQPACKET)), true},
		"a Unix stream": {holder(t, nil, socket(t, syscall.AF_UNIX, syscall.SOCK_STREAM)), true},
	} {
		if got := holdingsOf(c.pids).matter; got != c.matter {
			t.Errorf("%s: matters: %v", name, got)
		}
	}
}

func TestThisMachineIsNeverAsked(t *testing.T) {
	own := []netip.AddrPort{{}, endpoint(net.IPv4zero, 0, 0), endpoint(net.IPv6linklocalallnodes, 9, 1), endpoint(net.IPv4(169, 254, 0, 1), 9, 1)}
	for _, link := range must(net.Interfaces()) {
		for _, a := range must(link.Addrs()) {
			if link.Flags&net.FlagRunning != 0 {
				own = append(own, endpoint(a.(*net.IPNet).IP, 9, link.Index))
			}
		}
	}
	if picked := findInnerBridges().sample(own); len(picked) > 0 {
		t.Errorf("it would ask %v", picked)
	}
}

func TestThePeersRefusalIsAnAnswer(t *testing.T) {
	closed := endpoint(net.IPv4(127, 0, 0, 1), uint16(port.Free(t, 1)[0]), 0)
	if !answersConnect(t.Context(), closed) {
		t.Error("the refusal does not count")
	}
}

// localServers keeps the watcher from asking any machine.
type localServers struct{ silent atomic.Bool }

func (*localServers) AllOnThisMachine() bool { return true }

func (s *localServers) EnoughAnswer(ctx context.Context) bool {
	if s.silent.Load() {
		<-ctx.Done()
	}
	return ctx.Err() == nil
}

func TestEachAppThatMattersLearnsOfACutInTime(t *testing.T) {
	apps := [][]int{holder(t, nil), holder(t, nil, file(t, syscall.LOCK_EX)), holder(t, nil, file(t, syscall.LOCK_SH))}
	bubble.Test(t, func(t *testing.T) {
		var servers localServers
		var reports atomic.Int32
		w := New(&servers)
		for _, pids := range apps {
			go w.Watch(t.Context(), pids, func() { reports.Add(1) })
		}
		time.Sleep(time.Minute)
		if n := reports.Load(); n != 0 {
			t.Errorf("%d reports while the servers answer", n)
		}
		servers.silent.Store(true)
		time.Sleep(3 * time.Second)
		if n := reports.Load(); n != 2 {
			t.Errorf("%d reports, want 2", n)
		}
	})
}
