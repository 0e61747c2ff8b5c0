//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

const (
	slowNodes = 10
	slowWatch = 5 * time.Second // how long to watch after each restart of the node
	slowKills = 10
)

// diskRows returns the test cases in which all voters have slow disks.
func diskRows() []row {
	return []row{
		{name: "slow-disks", what: "ten nodes, 50 ms per fsync; kill -9: owner that leads the store", unprobed: true,
			plan: slowDisks(50 * time.Millisecond), do: func(r *run) { r.holds(50 * time.Millisecond) }},
		{name: "slower-disks", what: "the same with 200 ms, and the lease that the log advises", unprobed: true,
			plan: askedLease(slowDisks(200 * time.Millisecond)), do: func(r *run) { r.holds(200 * time.Millisecond) }},
		{name: "arbiter", what: "the arbiter has 100 ms per fsync and 50 ms of delay each way; each other host loses power", unprobed: true,
			plan: slowArbiter(), do: (*run).losesEachMainHost},
	}
}

// slowDisks plans a cluster with one app on each node, and three voters with slow disks.
func slowDisks(fsync time.Duration) plan {
	p := plan{nodes: slowNodes, apps: []string{"one"}}
	for i := 2; i <= slowNodes; i++ {
		p.apps = append(p.apps, fmt.Sprint("app", i))
	}
	p.yaml = func(app func(string) string) string {
		lists, commands := "distributed:\n", "apps:\n"
		for i, name := range p.apps {
			nodes := nodeName(i + 1)
			if name == "one" {
				nodes += ", " + nodeName(2)
			}
			lists += fmt.Sprintf("  - {app: %s, timeout: 0s, nodes: [%s]}\n", name, nodes)
			commands += fmt.Sprintf("  %s: %s\n", name, app(""))
		}
		return "servers: [node1@h1, node2@h2, node3@h3]\n" + lists + commands
	}
	p.before = func(c *cluster, m *member) {
		if m.host.i > 3 {
			return
		}
		if err := m.host.slowDisk(fsync); err != nil {
			c.t.Skipf("SKIPPED: %v", err)
		}
	}
	return p
}

var leaseHint = regexp.MustCompile(`set lease: (\w+) on all nodes`)

// askedLease first starts node1 alone with the default lease. It then gives all nodes the lease
// that node1 asks for.
func askedLease(p plan) plan {
	before := p.before
	p.lease = map[int]string{}
	var hint []string
	p.before = func(c *cluster, m *member) {
		before(c, m)
		if m.host.i == 1 {
			c.boot(1)
			wait.For(c.t, "node1 asks for a lease", func() bool {
				hint = leaseHint.FindStringSubmatch(tail(m.log, 40))
				return hint != nil
			})
			c.t.Log(m.name, "says:", hint[0])
			send(syscall.SIGTERM, m.pid())
			if err := m.wait(wait.Patience); err != nil {
				c.t.Fatal(err)
			}
		}
		text, err := os.ReadFile(m.config)
		if err != nil {
			c.t.Fatal(err)
		}
		p.lease[m.host.i] = hint[1]
		c.write(filepath.Base(m.config), fmt.Sprintf("%slease: %s\n", text, hint[1]))
	}
	return p
}

// holds kills the node that leads the store and starts it again. Only the app on that node may
// stop.
func (r *run) holds(fsync time.Duration) {
	r.t.Helper()
	begun := time.Now()
	_, err := r.obs.store.Probe(r.t.Context())
	took := time.Since(begun)
	if took < fsync {
		r.t.Fatalf("the disks are not slow: a write took %v (%v)", took, err)
	}
	r.note("a write took %v", took.Round(time.Millisecond))
	home := func() {
		wait.For(r.t, "the app runs on node1", func() bool {
			alive := r.rec.alive("one")
			return len(alive) == 1 && alive[0].Node == nodeName(1)
		})
		r.calm()
		r.strike(func(*member) {})
		r.stays(slowWatch)
	}
	home()
	for range cmp.Or(*times, slowKills) {
		r.led(1, true)
		r.stays(quiet) // moving the store's leader also caused an election
		r.strike(func(m *member) { send(syscall.SIGKILL, m.pid()) })
		r.moves()
		r.must(r.nodes[1].wait(wait.Patience))
		r.boot(1)
		r.heal()
		home()
	}
	for _, app := range r.apps[1:] {
		if all := r.rec.instances(app); len(all) != 1 || all[0].End() != 0 {
			r.fail("moved", "%s has stopped: %v", app, all)
		}
	}
}
