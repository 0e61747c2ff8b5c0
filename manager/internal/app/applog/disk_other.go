//go:build !linux && !darwin && !freebsd

package applog

import "math"

// diskSpace can't measure the disk on this OS, and reports it as unlimited. So only the settings
// logs.size and logs.files limit the logs.
func diskSpace(string) (free, total int64) { return math.MaxInt64, math.MaxInt64 }
