//go:build linux

package chaos

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// arbiterLease is the lease of the recipe for two machines.
const arbiterLease = "10s"

// slowArbiter plans two main hosts, and a third one with a slow disk and a slow link.
func slowArbiter() plan {
	return plan{
		wired: true,
		lease: map[int]string{1: arbiterLease, 2: arbiterLease, 3: arbiterLease},
		yaml:  simply("servers: [node1@h1, node2@h2]\narbiter: node3@h3\ndistributed: [{app: one, timeout: 0s, nodes: [node1@h1, node2@h2]}]\n"),
		before: func(c *cluster, m *member) {
			if m.host.i != 3 {
				return
			}
			c.net.wires[3].Delay.Store(int64(50 * time.Millisecond))
			if err := m.host.slowDisk(100 * time.Millisecond); err != nil {
				c.t.Skipf("SKIPPED: %v", err)
			}
		},
	}
}

// losesEachMainHost takes away the host without the app, and then the one with it. Meanwhile each write waits for the arbiter.
func (r *run) losesEachMainHost() {
	const watch = 20 * time.Second // two leases
	leads := func(i int) {
		wait.For(r.t, nodeName(i)+" leads the store", func() bool {
			d, err := r.status()
			return err == nil && d.Quorum.Leader == nodeName(i)
		})
	}
	back := func(i int) {
		r.must(r.nodes[i].wait(wait.Patience))
		r.must(r.net.heal())
		r.net.wires[3].Delay.Store(int64(50 * time.Millisecond))
		r.boot(i)
		r.healed = r.nodes[i].born
		r.rest(1)
	}
	r.lease.TTL, _ = time.ParseDuration(arbiterLease)
	r.healed = r.begun
	r.rest(1)
	r.namesLease()
	r.strike(func(*member) { r.arbiterLeads() })
	leads(2)
	r.stays(quiet)

	r.strikeAt(2, r.powerOff)
	r.stays(watch)
	leads(1)
	begun := time.Now()
	_, err := r.obs.store.Probe(r.t.Context())
	if took := time.Since(begun); err == nil && took < 200*time.Millisecond { // a round trip and an fsync
		r.t.Fatalf("the arbiter is not slow: a write took %v", took)
	} else {
		r.note("a write took %v", took.Round(time.Millisecond))
	}
	back(2)

	r.strike(r.powerOff)
	r.moves()
	r.strike(func(*member) {})
	r.stays(watch)
	leads(2)
	back(1)
}

// namesLease checks that "regent doctor" finds the slow arbiter while no write waits for it.
func (r *run) namesLease() {
	m := r.nodes[1]
	needs := regexp.MustCompile(`lease: voter node3@h3 needs a lease of (9|1\d)s: .*`)
	wait.Seeing(r.t, "doctor names the lease", func() (string, bool) {
		var out strings.Builder
		cmd := exec.Command(m.program, "doctor", "--cookie-file", filepath.Join(r.dir, "cookie"))
		cmd.Env, cmd.Stdout, cmd.Stderr = m.env, &out, &out
		r.must(m.host.start(cmd))
		_ = cmd.Wait() // other checks may fail
		r.t.Log(needs.FindString(out.String()))
		return out.String(), needs.MatchString(out.String())
	})
}

// arbiterLeads asks more rarely than cluster.led, which would interrupt the arbiter's slow election. The arbiter's disk is fast until it
// leads. Otherwise the third voter usually wins: nats-server lets it stand too if the chosen successor is slow.
func (r *run) arbiterLeads() {
	disk := &r.nodes[3].host.diskDelay
	defer disk.Store(disk.Swap(0))
	var asked time.Time
	wait.For(r.t, "the arbiter leads the store", func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		q, err := r.obs.store.Quorum(ctx)
		if err == nil && q.Leader != nodeName(3) && time.Since(asked) > 5*time.Second {
			asked = time.Now()
			_ = r.obs.store.StepDown(ctx, nodeName(3))
		}
		return q.Leader == nodeName(3)
	})
}
