package policy

import "strconv"

// Limits says how much of its machine an instance may use. 0 means no limit.
type Limits struct {
	Memory Bytes
	CPU    float64 // number of CPUs
	Files  int     // open files of each process
	Tasks  int     // processes and threads together
}

// Bytes is an amount of memory or disk space.
type Bytes int64

// String uses the largest unit that is exact, as in 512M.
func (b Bytes) String() string {
	unit := ""
	for _, larger := range []string{"K", "M", "G", "T"} {
		if b != 0 && b%1024 == 0 {
			b, unit = b/1024, larger
		}
	}
	return strconv.FormatInt(int64(b), 10) + unit
}
