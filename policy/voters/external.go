package voters

import (
	"time"

	"github.com/regent/regent/policy"
)

// This file decides how a node gets past one bad server of an external NATS.

// MoveTries is how often a node reconnects in one move. A load balancer may choose the bad server each time.
const MoveTries = 8

// ExtraCheck is the interval between two rounds of ExtraProbes.
const ExtraCheck = 2 * time.Second

// ExtraProbes is like MoveProbes, for an extra connection that uses another server than the main one. A ping goes from the
// extra connection to the main one, and so needs both servers. A read shows that the main connection has the better one.
func ExtraProbes(lease policy.Lease) []Probe {
	noPing := Probe{Within: lease.Request / 2}
	read := Probe{Read: true, Within: lease.Request / 2, Answers: true}
	return []Probe{noPing, read, noPing, read}
}

// NeedsSpare reports whether a node sends and receives its pulses through two servers. A short lease ends before
// MoveProbes can. A voter needs no spare, because it has its own server.
func NeedsSpare(external, clustered bool, lease policy.Lease) bool {
	return external && clustered && lease.Short > 0
}
