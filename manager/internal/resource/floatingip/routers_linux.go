package floatingip

import "net/netip"

// routers knows whether a default router of one interface answers. Nodes behind one blocked uplink still hear each
// other, so only the router shows which side has the way out. It does no I/O.
type routers struct {
	ips      [2]netip.Addr // IPv4 and IPv6. They outlast their routes, which may expire because of the fault
	misses   int           // rounds with a question since the last answer
	answered bool          // ever
	guest    bool          // the router runs on this machine, so its answer proves nothing
}

type routerState int

const (
	routerUnknown routerState = iota
	routerAnswers
	routerSilent
)

func (r *routers) set(ip netip.Addr) {
	if ip.Is4() {
		r.ips[0] = ip
	} else {
		r.ips[1] = ip
	}
}

// toAsk leaves out every second round while a router answers.
func (r *routers) toAsk(round int) (ips []netip.Addr) {
	for _, ip := range r.ips {
		if ip.IsValid() && (r.misses > 0 || round%2 == 1) {
			ips = append(ips, ip)
		}
	}
	if len(ips) > 0 {
		r.misses++
	}
	return ips
}

func (r *routers) awaits(ip netip.Addr) bool {
	return r.misses > 0 && ip.IsValid() && (ip == r.ips[0] || ip == r.ips[1])
}

func (r *routers) heard(guest bool) { r.misses, r.answered, r.guest = 0, true, guest }

// state is unknown for a round before silence, because the nodes notice a router's death at different moments.
func (r *routers) state() routerState {
	switch {
	case r.misses > silentRounds, r.misses > 1 && !r.answered:
		return routerSilent
	case r.misses < silentRounds && r.answered && !r.guest:
		return routerAnswers
	}
	return routerUnknown
}
