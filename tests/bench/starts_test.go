//go:build linux

package bench

import (
	"os"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
)

func TestMain(m *testing.M) {
	manager.Main() // the node runs this binary as a helper to start commands
	os.Exit(m.Run())
}

// refilled is the pause between two starts. It lets the node prepare a spare process for the next
// command.
const refilled = 500 * time.Millisecond

// commandStarts measures the time from a node's decision to start a command until the command is
// executed. If ready is true, a spare process is already waiting to run the command.
func commandStarts(t *testing.T, n int, ready bool) (times []time.Duration) {
	t.Helper()
	groups, err := samehost.CreateGroups(t.TempDir()+"/groups", "run")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = groups.Close() }()
	size := 0
	if ready {
		size = 1
	}
	pool := osproc.NewPool(size, groups.Path(), func() samehost.Cgroup { return "" })
	defer pool.Close()
	r := osproc.Runner{Command: osproc.Command{Args: []string{"/bin/true"}}, Groups: groups, Pool: pool}
	for range n {
		time.Sleep(refilled)
		begin := time.Now()
		i := r.Start(run.Start{App: "a"})
		select {
		case <-i.Started():
			times = append(times, time.Since(begin))
		case <-i.Done():
			t.Fatal(i.Result().Reason)
		}
		<-i.Done()
	}
	return times
}
