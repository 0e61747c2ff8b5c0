package pace

import (
	"testing"
	"time"
)

// The writer could write 100 MB/s for a minute.
func TestDiskLeavesTimeForTheStore(t *testing.T) {
	for _, disk := range []struct{ rate, atLeast int64 }{{5e6, 3e6}, {20e6, 12e6}, {200e6, 99e6}} {
		var d Disk
		var written, cached int64
		var syncEnds, busy, longest time.Duration
		for now := ms; now < time.Minute; now += ms {
			if !d.Pauses() {
				d.Wrote(100e3)
				cached += 100e3
			}
			if now == syncEnds {
				d.Synced(now)
			}
			if d.BeginsSync(now) {
				took := time.Duration(cached*1000/disk.rate) * ms
				syncEnds, busy, longest = now+took, busy+took, max(longest, took)
				written, cached = written+cached, 0
			}
		}
		if longest > 300*ms || busy > 42*time.Second || written/60 < disk.atLeast {
			t.Errorf("a disk of %d B/s gets %d B/s, and is busy for %v, up to %v in a row", disk.rate, written/60, busy, longest)
		}
	}
}

func TestOneQuickSyncMakesNoFastDisk(t *testing.T) {
	var d Disk
	d.Wrote(portionMin)
	d.BeginsSync(0)
	d.Synced(15 * ms)
	d.Wrote(2 * portionMin)
	if !d.Pauses() {
		t.Errorf("the writer may go on until it has written %d bytes", d.portion())
	}
}

func TestThePortionDoublesWithEachQuickSync(t *testing.T) {
	var d Disk
	for _, want := range []int64{2 << 20, 4 << 20, 8 << 20, 8 << 20} {
		d.Wrote(d.portion())
		if !d.BeginsSync(d.restsUntil) {
			t.Fatalf("a portion of %d bytes begins no sync", d.portion())
		}
		d.Synced(d.began + ms)
		if d.portion() != want {
			t.Fatalf("the portion is %d bytes, want %d", d.portion(), want)
		}
	}
}

func TestAnotherWriterDoesNotProlongAPause(t *testing.T) {
	var d Disk
	d.Wrote(portionMin)
	d.BeginsSync(0)
	d.Wrote(5 * portionMin)
	d.Synced(time.Second)
	if d.Pauses() {
		t.Error("the writer is still paused after the sync")
	}
}
