package listener

import "math"

// MaxOpenFiles returns how many files and connections this process may have open.
func MaxOpenFiles() uint64 { return math.MaxUint64 }
