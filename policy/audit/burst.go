package audit

import "time"

// A failover causes a burst of events. The history needs the same disks and processors as that failover, so a node
// sends the events only when the burst is over.
const (
	BurstGap = 15 * time.Millisecond  // the time between two calls of Burst.IsOver
	BurstMax = 500 * time.Millisecond // the longest wait for the end of a burst
)

// Burst watches how many events wait for the store.
type Burst struct {
	Waiting int // at the last look

	calm int // looks in a row without a new event
}

// IsOver reports whether the node should send its events now. The end of an instance can't wait: if the machine
// dies, nothing else shows that the next instance began later.
func (b *Burst) IsOver(age time.Duration, waiting int, hasEnd bool) bool {
	const eventsPerLook, moreLooksMax = 10, 3 // with many apps, the events of one burst are further apart
	if b.calm++; waiting != b.Waiting {
		b.Waiting, b.calm = waiting, 0
	}
	return hasEnd || age >= BurstMax || b.calm > min(waiting/eventsPerLook, moreLooksMax)
}
