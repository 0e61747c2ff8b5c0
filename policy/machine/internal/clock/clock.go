// Package clock has the type for times that the machine and its parts share. It reads no clock.
package clock

import "time"

// Instant is a time on this host's clock since boot. The clock also counts while the host is
// suspended. No time service changes its speed. Never compare instants of two hosts.
type Instant time.Duration

// Add returns the instant d after i.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

// Sub returns the duration from j to i.
func (i Instant) Sub(j Instant) time.Duration { return time.Duration(i - j) }

// Never is later than every real Instant.
const Never = Instant(1<<63 - 1)
