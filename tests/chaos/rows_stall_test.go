//go:build linux

package chaos

import (
	"cmp"
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/regent/regent/tests/chaos/checkers"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/kit/wait"
)

// stallMax is the longest stall of the store that apps survive with default settings.
const stallMax = 60 * time.Second

// graceMax is how long the manual lets an app outlive the lease of its last renewal during a stall.
const graceMax = 80 * time.Second

// sharedDisk has three voters with their data and their logs on one volume.
var sharedDisk = plan{volumes: [][]int{{1, 2, 3}}}

// stallRows returns the faults of a bad minute, in which no machine dies and the network is perfect.
// The app must keep its process, and no node may end.
func stallRows() []row {
	frozen := func(d time.Duration) func(*run) {
		return func(r *run) {
			r.endOfRest()
			r.survives(func() { r.stall(r.volumes, func() { time.Sleep(d) }) })
		}
	}
	external := plan{external: 1, volumes: [][]int{{4}}}
	brief := external
	brief.yaml, brief.lease = simply(equals+"kv_outage: 1300ms\n"), map[int]string{1: "3s", 2: "3s", 3: "3s"}
	starved := plan{yaml: simply(ranked), volumes: [][]int{{1}}, before: func(c *cluster, m *member) {
		if m.host.i == 1 {
			confine(c, m)
		}
	}}
	return []row{
		{name: "heavy-writes", what: "4 GB are written twice to the disk that the voters share", plan: sharedDisk, do: func(r *run) {
			r.survives(func() {
				r.flood(r.net.hosts[1], 4096)
				r.flood(r.net.hosts[1], 4096)
			})
		}},
		{name: "stall-3s", short: true, what: "the voters' disks stall for 3 s", plan: sharedDisk, do: frozen(3 * time.Second)},
		{name: "stall-30s", what: "the same for 30 s", plan: sharedDisk, do: frozen(30 * time.Second)},
		{name: "stall-60s", what: "the same for 60 s", plan: sharedDisk, do: frozen(stallMax)},
		{name: "stall-external", what: "the disk of an external NATS stalls for 40 s", plan: external, do: frozen(40 * time.Second)},
		{name: "stall-external-5s", short: true, what: "the same for 5 s, with a lease of 3 s", plan: brief, do: frozen(5 * time.Second)},
		{name: "lame-duck", what: "the only external server restarts in lame duck mode", plan: plan{external: 1}, do: func(r *run) {
			r.survives(func() { r.lameDuck(r.servers[0]) })
		}},
		{name: "lame-duck-owner", what: "the same for one of three servers: the owner's", plan: plan{external: 3}, do: func(r *run) {
			r.lameDucks(func(owner int) *server { return r.server(r.serverOf(owner)) })
		}},
		{name: "lame-duck-other", what: "the same: another node's", plan: plan{external: 3}, do: func(r *run) {
			r.lameDucks(func(owner int) *server {
				other := r.serverOf(owner%3 + 1)
				if other == r.serverOf(owner) {
					other = r.serverOf((owner+1)%3 + 1)
				}
				return r.server(other)
			})
		}},
		{name: "lame-duck-leader", what: "the same: the store's leader", plan: plan{external: 3}, do: func(r *run) {
			r.lameDucks(func(int) *server { return r.leadingServer() })
		}},
		{name: "memory", what: "the owner runs out of memory, and its program is on a slow disk", plan: starved, do: func(r *run) {
			r.heal()
			r.rest(1)
			r.survives(func() { r.starve(r.nodes[1]) })
		}},
	}
}

// failedStallRows returns the stalls that the app need not survive. It must run again within a lease after
// the store is back.
func failedStallRows() []row {
	return []row{
		{name: "stall-too-long", what: "the voters' disks stall for 85 s", plan: sharedDisk, do: func(r *run) {
			r.witnessed()
			r.strike(func(*member) {
				r.stall(r.volumes, func() {
					time.Sleep(stallMax)
					r.kept()
					time.Sleep(graceMax - stallMax + 5*time.Second)
					if r.current(r.old).End() == 0 {
						r.fail("I4", "%s still runs after a stall of %v", r.old, trace.Now().Sub(r.hitAt))
					}
				})
			})
			r.recovers()
			r.noNodeEnded()
		}},
		{name: "stall-voter-dies", what: "during a stall, another voter loses power", plan: sharedDisk, do: func(r *run) {
			r.duringStall(func(owner *member) {
				m := r.nodes[r.other()]
				m.away = true
				r.powerOff(m)
			})
		}},
		{name: "stall-cut", what: "during a stall, the owner's machine is cut off", plan: sharedDisk, do: func(r *run) {
			r.duringStall(func(owner *member) {
				r.doom(owner)
				r.must(r.net.isolate(owner.host.i))
			})
		}},
		{name: "stall-kill", what: "during a stall, kill -9: node", plan: sharedDisk, do: func(r *run) {
			r.duringStall(func(owner *member) {
				r.doom(owner)
				owner.away = true
				send(syscall.SIGKILL, owner.pid())
			})
		}},
		{name: "stall-power", what: "during a stall, the owner's machine loses power", plan: sharedDisk, do: func(r *run) {
			r.duringStall(func(owner *member) {
				r.doom(owner)
				owner.away = true
				r.powerOff(owner)
			})
		}},
	}
}

// survives runs a fault from its beginning to its end. The app must keep its process, and no node may end.
func (r *run) survives(fault func()) {
	r.t.Helper()
	r.witnessed()
	r.strike(func(*member) { fault() })
	r.note("the fault lasted %s s", seconds(trace.Now().Sub(r.hitAt)))
	r.storeIsBack()
	r.renewed()
	r.rest()
	r.kept()
	r.noNodeEnded()
}

// lameDucks restarts the server that pick returns, several times.
func (r *run) lameDucks(pick func(owner int) *server) {
	r.t.Helper()
	for range cmp.Or(*times, 3) {
		r.leadingServer() // the previous restart must be over
		owner, _ := r.owner("one")
		r.survives(func() { r.lameDuck(pick(owner)) })
	}
}

// duringStall applies a second fault when the app already runs without the store. That fault lasts
// until the app runs again.
func (r *run) duringStall(fault func(owner *member)) {
	r.t.Helper()
	r.endOfRest()
	r.strike(func(owner *member) {
		r.stall(r.volumes, func() {
			time.Sleep(2 * lease.TTL)
			r.kept()
			fault(owner)
			time.Sleep(2 * lease.TTL)
		})
	})
	r.recovers()
}

// recovers demands that the app runs within a lease after the store is back, plus 1 s to claim and start it.
// Its failover timeout is 0. Then all other faults end, and the cluster must settle.
func (r *run) recovers() {
	r.t.Helper()
	r.storeIsBack()
	r.settles(r.lease.FailoverMax())
	for i, m := range r.nodes[1:] {
		if m.away {
			r.must(m.wait(wait.Patience))
			r.boot(i + 1)
		}
	}
	r.heal()
	r.rest()
}

// storeIsBack waits until the store takes a write, and notes that time as the end of the faults.
func (r *run) storeIsBack() {
	r.t.Helper()
	begun := trace.Now()
	wait.For(r.t, "the store takes a write", func() bool {
		r.revive() // a killed node ends only when its disk is thawed
		return slices.ContainsFunc(r.obs.others, func(c *client) bool {
			ctx, cancel := context.WithTimeout(r.t.Context(), lease.Request)
			defer cancel()
			_, err := c.store.Probe(ctx)
			return err == nil
		})
	})
	r.healed = trace.Now()
	r.note("the store was back %s s later", seconds(r.healed.Sub(begun)))
}

// renewed waits until each node has renewed its lease since the store is back.
func (r *run) renewed() {
	r.t.Helper()
	wait.For(r.t, "each node renews its lease", func() bool {
		r.revive()
		return r.eachRenewal(func(rec trace.Record) bool { return rec.At > r.healed })
	})
	r.witnessed()
}

// witnessed waits until each of three nodes has the others as its witnesses, and its short lease if there is one.
func (c *cluster) witnessed() {
	c.t.Helper()
	wait.For(c.t, "each node has its witnesses", func() bool {
		return c.eachRenewal(func(rec trace.Record) bool {
			return len(rec.Node.OtherWitnesses()) >= 2 && (c.short == 0 || rec.Node.Pair != "")
		})
	})
}

func (c *cluster) eachRenewal(ok func(trace.Record) bool) bool {
	last := c.obs.lastRenewals()
	return !slices.ContainsFunc(c.nodes[1:], func(m *member) bool { return last[m.name].Node == nil || !ok(last[m.name]) })
}

// endOfRest waits for the worst moment for a stall: the owner's last renewal is old, and the next is due soon.
func (r *run) endOfRest() {
	r.t.Helper()
	r.witnessed()
	owner, _ := r.owner("one")
	wait.Within(checkers.RestMax+time.Second, func() bool { // on a busy machine, no rest may last that long
		return trace.Now().Sub(r.obs.lastRenewals()[nodeName(owner)].At) > checkers.RestMax-lease.Renew
	})
}

// kept demands that the instance from before the fault still runs.
func (r *run) kept() {
	if end := r.current(r.old).End(); end != 0 {
		r.fail("healthy apps killed", "%s was gone %v after the fault began", r.old, end.Sub(r.hitAt))
	}
}

func (r *run) noNodeEnded() {
	r.revive()
	if len(r.ended) > 0 {
		r.fail("exit", "these nodes have ended: %v", r.ended)
	}
	r.ended = nil
}
