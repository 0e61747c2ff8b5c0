package link

import (
	"context"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// This file keeps a short loss of a link's carrier short.
//
// When a link loses its carrier, Linux forgets the hardware addresses of its neighbours. It then asks for them once a
// second, and no sooner when the carrier is back. So a loss of 1.1 s stops all traffic for 2 s, and can use up a lease.

// A switch may forward frames only a moment after the carrier is back, so the question is repeated.
const (
	askTimes = 4
	askEvery = 100 * time.Millisecond
)

// WatchCarrier makes the kernel ask for its missing neighbours whenever a link gets its carrier back, until ctx ends.
// It has no effect without CAP_NET_ADMIN.
func WatchCarrier(ctx context.Context) {
	for watchLinks(ctx) == nil && async.Sleep(ctx, time.Second) { // a flood of updates ends a subscription
	}
}

func watchLinks(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	updates := make(chan netlink.LinkUpdate)
	if err := netlink.LinkSubscribe(updates, ctx.Done()); err != nil {
		return err
	}
	down, asksLeft := map[int]bool{}, map[int]int{} // by the index of the link
	var due <-chan time.Time
	for {
		select {
		case u, open := <-updates:
			switch link := int(u.Index); {
			case !open:
				return nil
			case u.Header.Type == unix.RTM_DELLINK:
				delete(down, link)
			case u.Flags&unix.IFF_RUNNING == 0:
				down[link] = true
			case down[link]:
				delete(down, link)
				asksLeft[link], due = askTimes, time.After(0)
			}
		case <-due:
			for link := range asksLeft {
				if asksLeft[link]--; !askAgain(link) || asksLeft[link] == 0 {
					delete(asksLeft, link)
				} else {
					due = time.After(askEvery)
				}
			}
		}
	}
}

// askAgain restarts each open search for a neighbour, by ARP or NDP. It reports whether there was one.
// Deleting the entry would also do that, but would drop the waiting packets, and fail the connects of other programs.
func askAgain(link int) (asked bool) {
	all, _ := netlink.NeighList(link, netlink.FAMILY_ALL)
	for _, n := range all {
		if n.State != netlink.NUD_INCOMPLETE || n.Flags&^netlink.NTF_ROUTER != 0 || n.FlagsExt != 0 { // entries with flags belong to another program
			continue
		}
		const addressMax = 32 // the kernel demands a hardware address, and ignores it
		entry := &netlink.Neigh{LinkIndex: link, IP: n.IP, State: netlink.NUD_NONE, HardwareAddr: make([]byte, addressMax)}
		if netlink.NeighSet(entry) == nil {
			entry.Flags = netlink.NTF_USE
			asked = netlink.NeighSet(entry) == nil || asked
		}
	}
	return asked
}
