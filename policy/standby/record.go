package standby

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Record is the value of the key standby.APP. Its methods leave the maps of their receiver as they are.
type Record struct {
	V       policy.VersionField    `json:"v"`
	App     policy.App             `json:"app"`
	Results map[node.Name]Result   `json:"results,omitempty"` // only for the first app of a group
	Reached map[string][]node.Name `json:"reached,omitempty"` // ADDRESS:PORT → some nodes that have connected to it, under any owner
	Bound   Bound                  `json:"bound,omitzero"`
	Extra   policy.Extra           `json:"-"`
}

// Result is how the last rehearsal on a node has ended.
type Result struct {
	At      policy.Time `json:"at"`
	Failure string      `json:"failure,omitempty"` // empty: it has passed
	Closed  bool        `json:"closed,omitempty"`  // the app ran well, but no other node could connect. A failover would end there
}

// Failed reports whether there is a result, and it is a failure.
func (r *Result) Failed() bool { return r != nil && r.Failure != "" }

// These limits keep the record small.
const (
	resultsMax   = 64
	failureMax   = 1000 // bytes
	witnessesMax = 8
)

// WithResult replaces the result of node n, and drops those of nodes that have left the app's list.
func (r Record) WithResult(n node.Name, result Result, listed []node.Name) Record {
	policy.ShortenTexts([]*string{&result.Failure}, failureMax)
	results := map[node.Name]Result{n: result}
	for _, other := range listed {
		if old, has := r.Results[other]; has && other != n && (old.Failed() || len(results) < resultsMax) {
			results[other] = old
		}
	}
	r.Results = results
	return r
}

// WithoutFailure forgets the result of node n, if that is a failure.
func (r Record) WithoutFailure(n node.Name) Record {
	if r.Results[n].Failure != "" {
		r.Results = maps.Clone(r.Results)
		delete(r.Results, n)
	}
	return r
}

// WithReached notes the endpoints to which node n has connected. In a full record, the others make room.
func (r Record) WithReached(n node.Name, found []Port) Record {
	for _, p := range found {
		by := r.Reached[p.Address]
		if p.Error != "" || slices.Contains(by, n) || len(by) >= witnessesMax {
			continue
		}
		next := map[string][]node.Name{p.Address: append(slices.Clip(by), n)}
		for _, address := range slices.Sorted(maps.Keys(r.Reached)) {
			if address != p.Address && (len(r.Reached) < 2*ListMax || slices.ContainsFunc(found, func(o Port) bool { return o.Address == address })) {
				next[address] = r.Reached[address]
			}
		}
		r.Reached = next
	}
	return r
}

// Equal reports whether two records say the same.
func (r Record) Equal(other Record) bool {
	return maps.Equal(r.Results, other.Results) && maps.EqualFunc(r.Reached, other.Reached, slices.Equal) && r.Bound.equal(other.Bound)
}
