package cgroup

import "golang.org/x/sys/unix"

// Meter tells cheaply whether the processes of a cgroup have used the CPU.
type Meter struct {
	dir   Dir
	stat  int // cpu.stat; -1: it is not open
	usage [32]byte
}

// NewMeter returns a Meter for a cgroup that need not exist yet. Close it.
func NewMeter(d Dir) *Meter { return &Meter{dir: d, stat: -1} }

// MayHaveRun compares with the last call. It costs one system call.
func (m *Meter) MayHaveRun() bool {
	if m.stat < 0 {
		m.stat, _ = unix.Open(m.dir.file("cpu.stat"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}
	before := m.usage
	if _, err := unix.Pread(m.stat, m.usage[:], 0); err != nil { // the cgroup is not there, or is a new one
		m.Close()
		return true
	}
	return m.usage != before
}

// Close closes the file. The next MayHaveRun would open it again.
func (m *Meter) Close() {
	if m.stat >= 0 {
		_ = unix.Close(m.stat)
	}
	m.stat = -1
}
