package workload

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/standby"
)

// Endpoints returns each of the app's floating addresses with the port of each of these checks. A node connects to nothing else.
func (w Workload) Endpoints(checks ...policy.Check) (all []netip.AddrPort) {
	for _, ip := range w.def.FloatingIPs {
		for _, check := range checks {
			if to := netip.AddrPortFrom(ip.Address.Addr(), portOf(check)); to.Port() != 0 && !slices.Contains(all, to) && len(all) < standby.ListMax {
				all = append(all, to)
			}
		}
	}
	return all
}

// portOf returns 0 for a check that uses no port.
func portOf(c policy.Check) uint16 {
	_, port, _ := net.SplitHostPort(c.TCP)
	if u, err := url.Parse(c.HTTP); err == nil && c.HTTP != "" {
		port = cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(n)
}

// MayBeCopies returns the directories of which each node may have its own copy. Those on a disk move with the app,
// and so do those whose copies regent keeps.
func (w Workload) MayBeCopies() []storage.Dir {
	return slices.DeleteFunc(w.VisibleData(), func(d storage.Dir) bool { return d.Kept || w.def.onDisk(d.Name) })
}

// StampDisks is for the owner. Package storage explains it.
func (w Workload) StampDisks(ctx context.Context, st *storage.Stamper) error {
	w.def.Runs = true
	return st.StampDisks(ctx, w.def.Name, w.def.stamped())
}
