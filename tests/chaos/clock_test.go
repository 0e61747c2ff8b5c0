//go:build linux

package chaos

import (
	"path/filepath"

	"github.com/regent/regent/tests/internal/rig"
)

// shiftVariable names a file that says by how many seconds the process's wall clock is shifted.
const shiftVariable = "REGENT_TEST_SHIFT"

// shiftedClock is an extra file for Go's package time. It shifts the wall clock by an offset that
// it keeps reading from a file. Monotonic clocks stay right, as on a machine whose date is changed.
const shiftedClock = `package time

import (
	"sync/atomic"
	"syscall"
)

var clockShift atomic.Int64

func init() {
	if path, ok := syscall.Getenv("` + shiftVariable + `"); ok {
		go watchShift(path)
	}
}

func watchShift(path string) {
	var buf [32]byte
	for ; ; Sleep(5 * Millisecond) {
		fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		n, _ := syscall.Read(fd, buf[:])
		syscall.Close(fd)
		var sec int64
		for i := 0; i < n; i++ {
			sec = sec*10 + int64(buf[i]-'0')
		}
		clockShift.Store(sec)
	}
}
`

// shiftedProgram gives a node a regent program whose wall clock the test can change.
func shiftedProgram(c *cluster, m *member) {
	if rig.Prebuilt != "" {
		c.t.Skip("SKIPPED: builds its own program, so it can't test another one")
	}
	m.program = rig.RegentWithClock(c.t, "clockShift.Load()", shiftedClock)
	m.env = append(m.env, shiftVariable+"="+filepath.Join(filepath.Dir(m.data), "shift"))
}
