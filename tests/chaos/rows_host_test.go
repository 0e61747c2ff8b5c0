//go:build linux

package chaos

import (
	"math/rand/v2"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/kit/wait"
)

// repeats is how often each loss of a host is measured.
func repeats() int {
	switch {
	case *times > 0:
		return *times
	case *suite == "all":
		return 7
	}
	return 2
}

// hostRows returns the faults that take down the whole host of the app's owner. In some rows, that
// host also leads the store.
func hostRows() []row {
	cutOff := func(r *run, m *member) { r.must(r.net.isolate(m.host.i)) }
	frozen := func(r *run, m *member) { r.must(m.host.freeze(true)) }
	return []row{
		{name: "cut", short: true, what: "the owner's machine is cut off", do: func(r *run) { r.loses(false, cutOff, r.joined) }},
		{name: "cut-leader", short: true, what: "the same, and it is the store's leader", do: func(r *run) { r.loses(true, cutOff, r.joined) }},
		{name: "freeze", short: true, frozen: true, what: "the owner's machine is suspended", do: func(r *run) { r.loses(false, frozen, r.thawed) }},
		{name: "freeze-leader", frozen: true, what: "the same, and it is the store's leader", do: func(r *run) { r.loses(true, frozen, r.thawed) }},
		{name: "power", what: "the owner's machine loses power", do: func(r *run) { r.loses(false, func(r *run, m *member) { r.powerOff(m) }, r.powered) }},
		{name: "power-leader", what: "the same, and it is the store's leader", do: func(r *run) { r.loses(true, func(r *run, m *member) { r.powerOff(m) }, r.powered) }},
	}
}

// loses takes the owner's host down several times and measures each failover.
// back() ends the fault.
func (r *run) loses(led bool, fault func(*run, *member), back func(*member)) {
	r.t.Helper()
	for range repeats() {
		i, _ := r.owner("one")
		r.led(i, led)
		// The replicas need time to catch up. The random part lets the loss happen at any moment
		// between two renewals.
		time.Sleep(quiet + rand.N(lease.Renew))
		r.strike(func(m *member) { fault(r, m) })
		r.moves()
		back(r.nodes[r.victim])
		r.rest()
	}
	r.explain()
}

// explain uses the records to break down the time between the loss of a host and the new start.
func (r *run) explain() {
	h := r.history()
	var renewal, expiry, claim, start []time.Duration
	for _, hit := range r.hits {
		var renewed, expired, claimed trace.Instant
		for _, rec := range h.Records {
			switch {
			case rec.Node != nil && rec.Node.Session == hit.old.Session && rec.Node.State == trace.Live:
				renewed = max(renewed, h.Refreshed(rec, hit.new.Begin()))
			case rec.Node != nil && rec.Node.Session == hit.old.Session:
				expired = rec.At
			case rec.App != nil && rec.App.Session == hit.new.Session && rec.App.Epoch == hit.new.Epoch && (claimed == 0 || rec.At < claimed):
				claimed = rec.At
			}
		}
		renewal, expiry = append(renewal, hit.at.Sub(renewed)), append(expiry, expired.Sub(renewed))
		claim, start = append(claim, claimed.Sub(expired)), append(start, hit.new.Begin().Sub(claimed))
	}
	r.note("medians: last renewal or pulse %v before the loss, expired %v after it, claimed %v later, begun %v later",
		median(renewal).Round(time.Millisecond), median(expiry).Round(time.Millisecond), median(claim).Round(time.Millisecond), median(start).Round(time.Millisecond))
}

// joined makes the host reachable again. Its node has killed its apps but still
// runs, so it needs no restart.
func (r *run) joined(*member) { r.heal() }

// thawed ends a freeze. The kernel has killed the node, so the test starts it again.
func (r *run) thawed(m *member) {
	r.t.Helper()
	r.must(m.host.freeze(false))
	r.must(m.wait(wait.Patience))
	r.boot(m.host.i)
	r.heal()
}

// powerOff simulates a power failure: the host disappears without closing its connections.
func (r *run) powerOff(m *member) {
	r.t.Helper()
	r.must(r.net.isolate(m.host.i))
	m.host.powerOff()
}

func (r *run) powered(m *member) {
	r.t.Helper()
	r.must(m.wait(wait.Patience))
	r.must(r.net.heal())
	r.boot(m.host.i)
	r.heal()
}
