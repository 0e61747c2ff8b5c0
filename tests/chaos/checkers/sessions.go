package checkers

import (
	"math"
	"slices"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// renewals has the last renewal of each session.
type renewals map[string]trace.Record

func (all renewals) add(r trace.Record) {
	if r.At >= all[r.Node.Session].At {
		all[r.Node.Session] = r
	}
}

// Fences checks that an instance is gone within Fence + Kill + Late of its session's last renewal, or of a pulse
// that has replaced one. Grace counts from the renewal, and only until the session is expired. A short lease must hold too.
func (h *History) Fences() (all []Violation) {
	renewed, expired := renewals{}, map[string]trace.Instant{}
	for _, r := range h.Records {
		if r.Node != nil && r.Node.State == trace.Live {
			renewed.add(r)
		} else if r.Node != nil && r.Node.State == "expired" {
			expired[r.Node.Session] = r.At
		}
	}
	for _, in := range h.Instances {
		renewal, ok := renewed[in.Session]
		l := h.Leases[in.Node]
		if !ok {
			all = append(all, broken("I4", "%s: session %s was never stored", in, in.Session))
			continue
		}
		at := h.Refreshed(renewal, math.MaxInt64)
		due := at.Add(l.Fence + l.Kill + l.Late)
		last := max(due, renewal.At.Add(l.Fence+l.Kill+l.Late+l.Grace))
		if end, ok := expired[in.Session]; ok {
			last = min(last, max(due, end))
		}
		if end, ok := h.shortEnd(renewal); ok {
			last = min(last, end)
		}
		late := h.end(in).Sub(last)
		if h.Lag != nil && late > 0 {
			late -= h.Lag(at, h.end(in))
		}
		if late > 0 {
			all = append(all, broken("I4", "%s was there %v after its session's last right to be", in, late))
		}
	}
	return all
}

// Endings checks that no session is declared expired or dead too early, and that an app gets a new
// owner only after the old owner's session has ended.
func (h *History) Endings() (all []Violation) {
	renewed := renewals{}
	nodes := map[string][]trace.Record{} // records of this bucket by node name
	apps := map[string]trace.Record{}
	bucket := 0
	for _, r := range h.sorted() {
		if r.Bucket != bucket { // a new bucket: its earlier records are unknown
			bucket = r.Bucket
			clear(nodes)
			clear(apps)
		}
		switch {
		case r.Node != nil:
			all = append(all, h.ending(r, renewed)...)
			nodes[r.Node.Name] = append(nodes[r.Node.Name], r)
		case r.App != nil:
			if before, ok := apps[r.Key]; ok {
				all = append(all, handOver(before, r, nodes)...)
			}
			apps[r.Key] = r
		}
	}
	return all
}

// ending checks one revision of a node's session record.
func (h *History) ending(r trace.Record, renewed renewals) (all []Violation) {
	s := r.Node.Session
	switch r.Node.State {
	case trace.Live:
		renewed.add(r)
	case "expired":
		if renewal, ok := renewed[s]; ok {
			if waited := r.At.Sub(h.Refreshed(renewal, r.At)); waited < h.Leases[r.Node.Name].fence(renewal) {
				all = append(all, broken("I8", "%s was expired %v after a renewal or a pulse", r.Node.Name, waited))
			}
		}
	case "dead", "closed":
		for _, in := range h.Instances {
			if in.Session == s && h.end(in) > r.At {
				all = append(all, broken("I8", "session %s is %s and %s was there for %v more", s, r.Node.State, in, h.end(in).Sub(r.At)))
			}
		}
	}
	return all
}

// handOver checks that an app gets a new owner only after the session of the old one has ended.
func handOver(before, after trace.Record, nodes map[string][]trace.Record) []Violation {
	was, is := before.App, after.App
	if was.Owner == "" || is.Owner == "" || was.Session == is.Session {
		return nil
	}
	for _, r := range nodes[was.Owner] {
		same := r.Node.Session == was.Session
		if same && r.Node.State != trace.Live || !same && r.Rev > was.SRev {
			return nil
		}
	}
	return []Violation{broken("I8", "%s was taken from %s, whose session had not ended, at revision %d", is.App, was.Owner, after.Rev)}
}

// Killed returns the instances that have ended after an instant, except those that gave way to a takeover.
func (h *History) Killed(after trace.Instant) (all []*trace.Instance) {
	for i, in := range h.Instances {
		later := h.Instances[i+1:]
		next := slices.IndexFunc(later, func(n *trace.Instance) bool { return n.App == in.App })
		if in.End() > after && (next < 0 || later[next].Start != "takeover") {
			all = append(all, in)
		}
	}
	return all
}

// Barrier checks that no instance begins between the two instants.
func (h *History) Barrier(from, until trace.Instant) (all []Violation) {
	for _, in := range h.Instances {
		if begin := in.Begin(); from < begin && begin < until {
			all = append(all, broken("I7", "%s began %v before the barrier was over", in, until.Sub(begin)))
		}
	}
	return all
}

// Settle checks that an app settles after the faults, and returns how long that
// took. From the time healed+bound on, exactly one instance must run, on one of
// the given nodes. An empty list allows any node.
func (h *History) Settle(app string, healed trace.Instant, bound time.Duration, best ...string) (took time.Duration, all []Violation) {
	settled := healed
	var on *trace.Instance
	running := 0
	for _, in := range h.Instances {
		if in.App != app {
			continue
		}
		settled = max(settled, in.Begin(), in.End())
		if in.End() == 0 {
			running, on = running+1, in
		}
	}
	took = settled.Sub(healed)
	switch {
	case running != 1:
		return took, []Violation{broken("I5", "%d instances of %s run %v after everything was healed", running, app, h.Now.Sub(healed))}
	case took > bound:
		all = append(all, broken("I5", "%s came to rest after %v, later than %v", app, took, bound))
	}
	if slices.Contains(best, on.Node) {
		return took, all
	}
	if len(best) > 0 {
		all = append(all, broken("I6", "%s is at rest, and should be on %v", on, best))
	}
	return took, all
}
