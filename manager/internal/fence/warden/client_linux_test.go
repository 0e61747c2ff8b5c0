package warden

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/fence/proof"
)

// The warden's deadline comes before the kernel timer that kills the node. The timer that kills the
// warden fires much later, so that a delayed warden can still kill the apps.
func TestWardenActsBeforeTheKernelTimers(t *testing.T) {
	const ttl, late, deadline = 3 * time.Second, 100 * time.Millisecond, time.Minute
	c := &Client{opts: Options{Node: Node{NodeRun: proof.NodeRun{TTL: ttl}}, Late: late}, deadline: deadline}
	a := c.nextUpdate()
	if a.KillNodeAt >= deadline || a.KillNodeAt < deadline-late || a.KillWardenAt < deadline+ttl {
		t.Errorf("alarm %v before and last resort %v after the node's end", deadline-a.KillNodeAt, a.KillWardenAt-deadline)
	}
	c.deadline = 0
	if a := c.nextUpdate(); a.KillNodeAt != 0 || a.KillWardenAt != 0 {
		t.Errorf("without a deadline: %+v", a)
	}
}

// A warden that dies or hangs is replaced, even if the list of process groups exceeds the socket
// buffer.
func TestWardenWithManyGroupsIsReplaced(t *testing.T) {
	dir := t.TempDir()
	groups, err := samehost.CreateGroups(filepath.Join(dir, "groups"), "a")
	if err != nil {
		t.Fatal(err)
	}
	pids := make(chan int, 99)
	c, err := Start(Options{
		Node:   Node{Cluster: "c", NodeRun: proof.NodeRun{Node: "n@h", Process: testID(os.Getpid()), TTL: 3 * time.Second}, Credentials: []byte(`"` + filepath.Join(dir, "proof") + `"`)},
		Groups: groups, Renew: 2 * time.Second, Late: 100 * time.Millisecond, Log: slog.New(wardens(pids)),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	pid := <-pids
	for i := range 5000 {
		// The group IDs are above pid_max, so they match no real process.
		if err := c.Add(samehost.Group{App: "web", PGID: 5_000_000 + i, StartTime: 7}); err != nil {
			t.Fatal(err)
		}
	}
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		for len(pids) > 0 || syscall.Kill(pid, sig) != nil { // on a busy machine the client may have replaced a slow warden
			pid = <-pids
		}
		for old, begin := pid, time.Now(); pid == old; {
			select {
			case pid = <-pids:
			case <-time.After(100 * time.Millisecond):
				c.Arm(samehost.Boottime() + time.Hour) // as after a renewal of the lease
			}
			if time.Since(begin) > time.Minute {
				t.Fatalf("there is no other warden after the signal %q", sig)
			}
		}
	}
}

// wardens receives the pid of each warden that has become ready.
type wardens chan<- int

func (w wardens) Enabled(context.Context, slog.Level) bool { return true }
func (w wardens) WithAttrs([]slog.Attr) slog.Handler       { return w }
func (w wardens) WithGroup(string) slog.Handler            { return w }

func (w wardens) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if r.Message == "the warden is ready" && a.Key == "pid" {
			w <- int(a.Value.Int64())
		}
		return true
	})
	return nil
}
