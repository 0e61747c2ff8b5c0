package doctor

import "golang.org/x/sys/unix"

// drift returns how much faster the kernel lets its clock run, as a fraction. The kernel gives two
// values: Tick in microseconds per tick, and Freq in parts per million with a 16-bit fraction.
func drift() (float64, error) {
	var t unix.Timex
	if _, err := unix.Adjtimex(&t); err != nil {
		return 0, err
	}
	const tickNominal = 10000.0 // 100 Hz, the rate that the kernel reports to programs
	return float64(t.Tick)/tickNominal - 1 + float64(t.Freq)/(1<<16)/1e6, nil
}

func freeSpace(dir string) (uint64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, err
	}
	return s.Bavail * uint64(s.Bsize), nil
}
