package checkers

import (
	"slices"

	"github.com/regent/regent/tests/chaos/trace"
)

// Claims checks that every instance has a claim in the store, with its node, session and epoch.
func (h *History) Claims() (all []Violation) {
	for _, in := range h.Instances {
		if !slices.ContainsFunc(h.Records, func(r trace.Record) bool { return licenses(r.App, in) }) {
			all = append(all, broken("I2", "no record ever gave session %s the right to start %s", in.Session, in))
		}
	}
	return all
}

func licenses(r *trace.AppRecord, in *trace.Instance) bool {
	if r == nil || r.App != in.App {
		return false
	}
	return r.Owner == in.Node && r.Session == in.Session && r.Epoch == in.Epoch
}

// Epochs checks that each start has a higher epoch than the one before. Only a restart on the same
// node may keep the epoch.
func (h *History) Epochs() (all []Violation) {
	last := map[string]*trace.Instance{}
	for _, in := range h.Instances {
		before := last[in.App]
		switch {
		case before == nil || in.Epoch > before.Epoch:
			last[in.App] = in
		case in.Epoch == before.Epoch && in.Session == before.Session:
		default:
			all = append(all, broken("I3", "%s began after %s", in, before))
		}
	}
	return append(all, h.highs()...)
}

// highs checks that the highest epoch in an app's record never decreases,
// unless the bucket is replaced.
func (h *History) highs() (all []Violation) {
	last := map[string]trace.Record{}
	for _, r := range h.sorted() {
		if r.App == nil {
			continue
		}
		before, ok := last[r.Key]
		if ok && before.Bucket == r.Bucket && r.App.High < before.App.High {
			all = append(all, broken("I3", "the highest epoch of %s falls from %d to %d at revision %d", r.App.App, before.App.High, r.App.High, r.Rev))
		}
		if r.App.Epoch > r.App.High {
			all = append(all, broken("I3", "an epoch of %s is above its highest, %d, at revision %d", r.App.App, r.App.High, r.Rev))
		}
		last[r.Key] = r
	}
	return all
}
