package instants

// Which files does a pass list and read?

import "time"

const (
	// SmallTree is the number of files that a pause can list twice in about 25 ms.
	SmallTree = 4000
	// FloodMin is the number of newly busy files that is worth a wait of two seconds.
	FloodMin = 1000
	// scatteredFor is how long the passes list all directories after a pause has missed a change.
	scatteredFor = time.Minute
)

// Tree is what the walks have found out about the data.
type Tree struct {
	Files    int // 0: no walk has counted them yet
	WalkTime time.Duration

	Misses        int           // how many walks of this take have found a change outside their pass
	SinceScatters time.Duration // since a change last escaped a pause
}

// ListsAll reports whether a pass lists all directories, and not only the busy ones. It then misses nothing, but takes longer.
func (t Tree) ListsAll(pauseMax time.Duration) bool {
	if 0 < t.Files && t.Files <= SmallTree {
		return true
	}
	// The first walk may only have found the busy directories. Each further miss shows that the app writes all over the tree.
	isScattered := t.Misses >= 2 || t.SinceScatters < scatteredFor
	// A pause lists twice, and must have time left to read.
	fitsInPause := 3*t.WalkTime < pauseMax
	return isScattered && fitsInPause
}

// AwaitsEbb reports whether the take lets newly busy files become quiet, so that they need no shadow. Very many come from an
// unpacked archive or chown -R, and are done. It waits only once, because an app may keep them all busy.
func AwaitsEbb(newlyBusy int, hasWaited bool) bool { return newlyBusy > FloodMin && !hasWaited }

// Outlook is what a pass knows about the pause that may follow. The last take has needed a pause, or has failed.
type Outlook struct {
	IsWritten bool // a busy file has a very recent ctime
	IsMapped  bool // a file that has changed in its last reading is still mapped for writing
	CanPause  bool
	IsResting bool // see HopeRest
}

// Defers reports whether a pass leaves the large files to the pause, and so saves one reading of them.
func (o Outlook) Defers() bool {
	if o.CanPause {
		return o.IsWritten || o.IsMapped // the pass would not be still anyway
	}
	// Without a pause, only a reading can find a quiet moment. So it is left out only while it is surely in vain, and
	// a mapping alone does not show that.
	return o.IsWritten && o.IsResting
}

// Retention is how long a file counts as busy after its last change. A file that changes in every other interval keeps its shadow.
func Retention(every time.Duration) time.Duration { return max(3*every, 30*time.Second) }
