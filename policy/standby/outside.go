package standby

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Can other nodes connect to an app? The checks of the owner can't see a firewall.

// Port is what a node has found at one endpoint.
type Port struct {
	Address string `json:"address"`         // with the port
	Error   string `json:"error,omitempty"` // empty: the node has connected
}

// Outside is what a node that does not own an app has found on the port of the health check.
type Outside struct {
	Epoch policy.Epoch `json:"epoch"`
	Ports []Port       `json:"ports"` // without those that have no result yet
}

// Times of the attempts to connect.
const (
	ConnectMax = 2 * time.Second
	Attempts   = 3 // failures in a row that count

	watchEvery = 5 * time.Second
	retryAfter = time.Second
)

// Watch adds up one node's attempts under one owner. The zero value has seen none.
type Watch struct {
	failures map[string]int
	results  map[string]string
}

// Add takes one attempt for each endpoint. It returns the results that count, and the pause until the next attempt.
func (w *Watch) Add(attempt []Port) (results []Port, pause time.Duration) {
	if pause = watchEvery; w.results == nil {
		w.failures, w.results = map[string]int{}, map[string]string{}
	}
	for _, p := range attempt {
		if w.failures[p.Address]++; p.Error == "" {
			w.failures[p.Address] = 0
		}
		if n := w.failures[p.Address]; n == 0 || n == Attempts {
			w.results[p.Address] = p.Error
		} else if n < Attempts {
			pause = retryAfter
		}
		if result, counts := w.results[p.Address]; counts {
			results = append(results, Port{p.Address, result})
		}
	}
	return results, pause
}

// Sight has what each node has found.
type Sight map[node.Name][]Port

// Merge returns each endpoint once, sorted. It has no error if any node has connected.
func (s Sight) Merge() (all []Port) {
	for _, n := range slices.Sorted(maps.Keys(s)) {
		for _, p := range s[n] {
			if i := slices.IndexFunc(all, func(o Port) bool { return o.Address == p.Address }); i < 0 {
				all = append(all, p)
			} else if p.Error == "" {
				all[i] = p
			}
		}
	}
	slices.SortFunc(all, func(a, b Port) int { return cmp.Compare(a.Address, b.Address) })
	return all
}

// Lost returns the endpoints that some node has reached before, and that none reaches now. The failure of a node counts only if
// it has reached the endpoint itself, because a firewall may admit only some nodes. If the present owner has reached it, and no
// other such node tries now, the nodes of the app's list count instead.
func (r Record) Lost(now Sight, owner node.Name, listed []node.Name) []Port {
	return slices.DeleteFunc(now.Merge(), func(p Port) bool {
		tried := func(n node.Name) bool {
			return slices.ContainsFunc(now[n], func(o Port) bool { return o.Address == p.Address })
		}
		earlier := r.Reached[p.Address]
		if slices.Contains(earlier, owner) && !slices.ContainsFunc(earlier, tried) {
			earlier = listed
		}
		return p.Error == "" || !slices.ContainsFunc(earlier, tried)
	})
}
