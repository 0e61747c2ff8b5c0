package integration

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// The kinds of journal entries.
const (
	started = "start"
	stopped = "stop"
)

// journal records the actions of the test apps on all nodes, in order.
type journal struct {
	mu      sync.Mutex
	entries []entry
	alive   map[instanceOf]int
	most    int // the highest number of instances of one distributed app at the same time
}

type instanceOf struct {
	app  policy.App
	node string
}

type entry struct {
	at   time.Time
	node string
	what string
	s    manager.Start
}

func (j *journal) add(e entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.at = time.Now()
	j.entries = append(j.entries, e)
	if j.alive == nil {
		j.alive = map[instanceOf]int{}
	}
	switch of := (instanceOf{e.s.App, e.node}); e.what {
	case started:
		j.alive[of]++
	case stopped:
		j.alive[of]--
	}
	n := 0
	for of, k := range j.alive {
		if of.app == e.s.App {
			n += k
		}
	}
	if e.s.Epoch != 0 { // a local app has none, and runs on several nodes
		j.most = max(j.most, n)
	}
}

// running returns the nodes that run the given apps. Without arguments it
// considers all apps.
func (j *journal) running(apps ...policy.App) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var on []string
	for of, k := range j.alive {
		if len(apps) == 0 || slices.Contains(apps, of.app) {
			on = append(on, slices.Repeat([]string{of.node}, k)...)
		}
	}
	slices.Sort(on)
	return on
}

// of returns the entries of one app.
func (j *journal) of(app policy.App) []entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.entries), func(e entry) bool { return e.s.App != app })
}

func (j *journal) mostAtOnce() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.most
}

func (j *journal) last() entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.entries) == 0 {
		return entry{}
	}
	return j.entries[len(j.entries)-1]
}

// testApp writes what it does into the journal.
type testApp struct {
	j    *journal
	node string
	fail error         // the error that Start returns
	deaf chan struct{} // if set, the app ignores its context and ends when this is closed
	s    manager.Start
}

func (a *testApp) Start(_ context.Context, s manager.Start) error {
	a.s = s
	if a.fail != nil {
		return a.fail
	}
	a.j.add(entry{node: a.node, what: started, s: s})
	return nil
}

func (a *testApp) Run(ctx context.Context) error {
	if a.fail != nil {
		return nil
	}
	if a.deaf != nil {
		<-a.deaf
	} else {
		<-ctx.Done()
	}
	a.j.add(entry{node: a.node, what: stopped, s: a.s})
	return nil
}

// cluster is a cluster inside this process whose apps write into a journal.
type cluster struct {
	*rig.Cluster
	j *journal
}

// newCluster makes the three-node example cluster, with a long lease.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	return leasedCluster(t, 20*time.Second)
}

// leasedCluster is newCluster with another lease.
func leasedCluster(t *testing.T, lease time.Duration) *cluster {
	t.Helper()
	return configuredCluster(t, fmt.Sprintf(`lease: %v
sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 90s}
distributed:
  - {app: myapp, timeout: 2s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
`, lease))
}

// configuredCluster makes a cluster from YAML. Each node has the Go app myapp.
func configuredCluster(t *testing.T, yaml string) *cluster {
	t.Helper()
	c := &cluster{rig.NewCluster(t, yaml), &journal{}}
	t.Cleanup(func() {
		if most := c.j.mostAtOnce(); most > 1 {
			promise.Broken(t, "%d instances at once", most)
		}
	})
	c.Apps = func(node string) map[string]func() manager.Application {
		return map[string]func() manager.Application{"myapp": func() manager.Application { return &testApp{j: c.j, node: node} }}
	}
	return c
}

func (c *cluster) eventually(what string, ok func() bool) {
	c.T.Helper()
	wait.Seeing(c.T, what, func() (string, bool) { return fmt.Sprint("running: ", c.j.running()), ok() })
}
