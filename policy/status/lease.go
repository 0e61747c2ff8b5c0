package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// LeaseLines says where a short lease is set but does not hold, which time holds instead, and why.
// The apps are safe under either lease, so this does not change the verdict.
func (d *Document) LeaseLines() (lines []string) {
	ms := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	var short time.Duration
	for _, n := range d.Nodes {
		if short = cmp.Or(short, ms(n.ShortLeaseMS)); n.LeaseReason == "" {
			continue
		}
		alike := d.NodesWhere(func(o Node) bool {
			return o.LeaseReason == n.LeaseReason && o.LeaseMS == n.LeaseMS && o.ShortLeaseMS == n.ShortLeaseMS
		})
		if cmp.Or(alike...) == n.Name {
			lines = append(lines, OneLine(fmt.Sprintf("the lease of %s is %v, not %v: %s", Join(alike, ", "), d.lease(n.Name), ms(n.ShortLeaseMS), n.LeaseReason)))
		}
	}
	if short > 0 && slices.ContainsFunc(slices.Concat(d.Singletons, d.Apps), func(a App) bool { return a.Singleton && a.State == AppRunning }) {
		lines = append(lines, fmt.Sprintf("the lease of %v does not apply to regent run, which has no witnesses: its own --lease holds, %v unless it sets another", short, d.lease("")))
	}
	return lines
}
