package pace

import "time"

const (
	portionMin = 1 << 20 // bytes
	portionMax = 8 << 20
	syncAim    = 250 * time.Millisecond
	restMax    = 2 * time.Second
)

// Disk paces a writer whose disk may also have a voter's store. Each write of the store waits behind all bytes that are
// being synced. So a slow disk gets small portions, and a rest after each. The zero value is ready, and expects a slow disk.
type Disk struct {
	extra             int64 // the portion, above portionMin
	unsynced, syncing int64 // bytes
	began, restsUntil time.Duration
}

// Wrote counts bytes that are only in the cache. During a pause they come from other programs, which must not make it last for ever.
func (d *Disk) Wrote(bytes int64) {
	if !d.Pauses() {
		d.unsynced += bytes
	}
}

// BeginsSync reports whether the caller must begin a sync now, and call Synced at its end.
func (d *Disk) BeginsSync(now time.Duration) bool {
	if d.syncing > 0 || d.unsynced < d.portion() || now < d.restsUntil {
		return false
	}
	d.syncing, d.unsynced, d.began = d.unsynced, 0, now
	return true
}

// Synced fits the portion to the time that the sync has taken.
func (d *Disk) Synced(now time.Duration) {
	took := max(now-d.began, time.Millisecond)
	fits := d.syncing * syncAim.Milliseconds() / took.Milliseconds()
	fits = min(fits, 2*d.portion()) // a throttled disk allows short bursts, so one quick sync proves little
	d.extra = min(max(fits, portionMin), portionMax) - portionMin
	d.syncing = 0
	if d.isSlow() {
		d.restsUntil = now + min(took/2, restMax)
	}
}

// Pauses reports whether the writer must wait.
func (d *Disk) Pauses() bool {
	if d.isSlow() { // a sync would also take what is written meanwhile
		return d.syncing > 0 || d.unsynced >= d.portion()
	}
	return d.unsynced >= 2*portionMax
}

func (d *Disk) portion() int64 { return portionMin + d.extra }

func (d *Disk) isSlow() bool { return d.portion() < portionMax }
