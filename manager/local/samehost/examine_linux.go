package samehost

import "golang.org/x/sys/unix"

// ClockSlew returns how much faster the kernel lets its clock run, in parts per million, or nil if that
// is unknown. The kernel gives three values: Tick in microseconds per tick, Freq in parts per million
// with a 16-bit fraction, and an Offset of which it corrects a share in each second.
func ClockSlew() *float64 {
	var t unix.Timex
	if _, err := unix.Adjtimex(&t); err != nil {
		return nil
	}
	const tickNominal = 10000.0 // 100 Hz, the rate that the kernel reports to programs
	offset := float64(t.Offset) / float64(int64(4)<<t.Constant)
	if t.Status&unix.STA_NANO != 0 {
		offset /= 1000
	}
	return new((float64(t.Tick)/tickNominal-1)*1e6 + float64(t.Freq)/(1<<16) + offset)
}

// diskSpace returns the free and total bytes, or zeros if they are unknown.
func diskSpace(dir string) (free, total uint64) {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return 0, 0
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize)
}
