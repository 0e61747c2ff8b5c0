package warden

import (
	"context"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/manager/run/samehost"
)

// TestLateWardenIsLeftToItsWork: the alarm rings before the agent's own end, and
// the kernel ends the warden long after: one that comes late still has to end
// what the kernel does not reach.
func TestLateWardenIsLeftToItsWork(t *testing.T) {
	const ttl, late, deadline = 3 * time.Second, 100 * time.Millisecond, time.Minute
	c := &Client{opts: Options{Run: AgentRun{TTL: ttl}, Late: late}, deadline: deadline}
	a := c.armFrame().Arm
	if a.At >= deadline || a.At < deadline-late || a.Last < deadline+ttl {
		t.Errorf("alarm %v before and last resort %v after the agent's end", deadline-a.At, a.Last-deadline)
	}
	c.deadline = 0
	if a := c.armFrame().Arm; a.At != 0 || a.Last != 0 {
		t.Errorf("without a deadline: %+v", a)
	}
}

// A warden that dies is replaced, also if it has to be told of more groups than the sockets have room for answers.
func TestWardenOfManyApps(t *testing.T) {
	dir := t.TempDir()
	groups, err := samehost.CreateGroups(filepath.Join(dir, "groups"), "a")
	if err != nil {
		t.Fatal(err)
	}
	pids := make(chan int, 9)
	c, err := Start(Options{
		Run:    AgentRun{Cluster: "c", Node: "n@h", Agent: "a", TTL: 3 * time.Second, Credentials: []byte(`"` + filepath.Join(dir, "certificate") + `"`)},
		Groups: groups, Renew: 500 * time.Millisecond, Late: 100 * time.Millisecond, Log: slog.New(wardens(pids)),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	first := <-pids
	for i := range 1000 {
		// Above pid_max, so there is no such process.
		if err := c.Add(samehost.Group{App: "web", PGID: 5_000_000 + i, StartTime: 7}); err != nil {
			t.Fatal(err)
		}
	}
	if err := syscall.Kill(first, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	select {
	case <-pids:
	case <-time.After(20 * time.Second):
		t.Error("there is no other warden")
	}
}

// wardens gets the process of each warden that knows everything.
type wardens chan<- int

func (w wardens) Enabled(context.Context, slog.Level) bool { return true }
func (w wardens) WithAttrs([]slog.Attr) slog.Handler       { return w }
func (w wardens) WithGroup(string) slog.Handler            { return w }

func (w wardens) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if r.Message == "warden" && a.Key == "pid" {
			w <- int(a.Value.Int64())
		}
		return true
	})
	return nil
}
