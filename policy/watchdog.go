package policy

import "time"

// WatchdogTimeout is the longest timeout that a watchdog may have. Most devices support
// such a short timeout, and a busy host can still feed them in time.
const WatchdogTimeout = 5 * time.Second

// WithWatchdog returns the lease of a node that has a watchdog. The node kills its apps at the same time
// as without a watchdog, and feeds the watchdog until then. Other nodes wait longer, until the reset must
// have come.
//
// They wait for two timeouts, because one feed can come late: the warden may be paused just before its
// write, and Linux feeds a watchdog when its last user is killed. One more second covers an inexact
// device.
func (l Lease) WithWatchdog() Lease {
	l.Reset = 2*WatchdogTimeout + time.Second
	l.TTL += l.Reset
	if l.Short > 0 {
		l.Short += l.Reset
	}
	return l
}
