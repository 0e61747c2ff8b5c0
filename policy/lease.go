package policy

import (
	"fmt"
	"time"
)

// Lease holds the durations that belong to one node's lease. They depend on each other: see
// Validate.
type Lease struct {
	TTL       time.Duration // other nodes may end a session that was not renewed for this long
	Renew     time.Duration // between two renewals
	Request   time.Duration // how long one request to the store may take
	Kill      time.Duration // longest time from the decision to kill the apps until their processes are gone
	Late      time.Duration // how late a timer may fire
	Heartbeat time.Duration // between two heartbeats
	KVOutage  time.Duration // longest outage of the store during which apps must keep running where they are
}

// TTLMax is the longest lease. After a loss of records, nodes wait for the longest lease that they
// have ever read. So a damaged record must not be able to state any lease.
const TTLMax = 10 * time.Minute

// Defaults of the lease. Embedded servers elect a new leader in 0.3 to 0.6 s. An external NATS
// cluster accepts no KV writes for 4 to 10 s when a stream leader dies.
const (
	EmbeddedTTL      = 3 * time.Second
	EmbeddedKVOutage = 1300 * time.Millisecond
	ExternalTTL      = 20 * time.Second
	ExternalKVOutage = 10 * time.Second
)

// NewLease derives all other durations from ttl.
func NewLease(ttl, kvOutage time.Duration) Lease {
	return Lease{
		TTL:       ttl,
		Renew:     ttl / 6,
		Request:   ttl * 2 / 15,
		Kill:      200 * time.Millisecond,
		Late:      100 * time.Millisecond,
		Heartbeat: min(ttl/12, 250*time.Millisecond),
		KVOutage:  kvOutage,
	}
}

// LeaseFor returns the shortest lease, in whole seconds, that works if one renewal takes this long.
func LeaseFor(renewal time.Duration) time.Duration {
	return (15*renewal + time.Second - 1).Truncate(time.Second)
}

// driftPerMille is the largest allowed difference in speed between two clocks: one in a thousand.
const driftPerMille = 1

// Fence is how long a node may run its apps after it sent its last acknowledged renewal. Then it
// kills them.
//
// The formula is TTL·(1−ρ)/(1+ρ) − Kill − Late, where ρ is the clock drift. So the processes are
// gone before any other node can have counted a full TTL, even if that node reads old data.
func (l Lease) Fence() time.Duration {
	return l.TTL*(1000-driftPerMille)/(1000+driftPerMille) - l.Kill - l.Late
}

// Suspicion is how long a node may be silent before others suspect it: three heartbeats.
func (l Lease) Suspicion() time.Duration { return 3 * l.Heartbeat }

// TRes is how long other nodes keep a free app for the node that asked for it. Then any node may
// claim the app.
func (l Lease) TRes() time.Duration { return l.TTL }

// FailoverMax is the longest time from the loss of a machine until another node claims its apps. It
// assumes a Timeout of 0 and no proof of death other than the end of the lease.
func (l Lease) FailoverMax() time.Duration { return l.TTL + time.Second }

// Validate checks that apps survive an outage of the store of up to KVOutage: Fence ≥ Renew +
// 2·Request + KVOutage.
func (l Lease) Validate() error {
	if l.TTL > TTLMax {
		return fmt.Errorf("lease %v is too long, at most %v", l.TTL, TTLMax)
	}
	need := l.Renew + 2*l.Request + l.KVOutage
	if fence := l.Fence(); fence <= 0 || fence < need {
		return fmt.Errorf("lease %v is too short: %v are left before the fence, but renewal (%v), two requests (%v each) and kv_outage (%v) need %v; raise lease or lower kv_outage",
			l.TTL, max(fence, 0), l.Renew, l.Request, l.KVOutage, need)
	}
	return nil
}
