package proof

import "time"

// MayFeed reports whether a node or its warden may feed the watchdog, which postpones the machine's
// reset. The deadline is when the node's distributed apps must be gone; 0 means that none runs. Feeding
// stops at the deadline, so that the reset comes before the lease ends (see policy.Lease.WithWatchdog).
func MayFeed(now, deadline time.Duration) bool { return deadline == 0 || now < deadline }

// Select returns the groups that may be alive and pass the filter. The second result is false if the
// node may have more groups.
func (v *Warden[G]) Select(filter func(G) bool) (groups []G, complete bool) {
	for _, g := range v.groups {
		if filter(g) {
			groups = append(groups, g)
		}
	}
	return groups, v.complete
}
