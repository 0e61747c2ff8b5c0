package appdata

import (
	"errors"
	"time"
)

// May a copy change the files of a standby while dpkg or rpm works there?

// PackagesGrace is how long any copy waits, because the scripts of a package may touch any data. Most upgrades end in that time.
const PackagesGrace = 30 * time.Second

// ErrPackages ends an attempt that must wait for longer.
var ErrPackages = errors.New("dpkg or rpm is at work there, and the data may have files of its packages")

// PackagesWait is the part of one standby. The zero value has seen no package manager.
type PackagesWait struct {
	graceEnds time.Duration // 0: none was at work at the last look
}

// Note takes the result of a look.
func (w *PackagesWait) Note(now time.Duration, works bool) {
	if !works {
		w.graceEnds = 0
	} else if w.graceEnds == 0 {
		w.graceEnds = now + PackagesGrace
	}
}

// Works reports whether data with files of a package must stay as it is.
func (w *PackagesWait) Works() bool { return w.graceEnds != 0 }

// HoldsAll reports whether all other data waits too. It does so once in a long upgrade, and never during a move.
func (w *PackagesWait) HoldsAll(now time.Duration, r Round) bool {
	return w.Works() && now < w.graceEnds && r.ID == 0
}
