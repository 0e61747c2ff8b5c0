package tripwire

import (
	"errors"

	"golang.org/x/sys/unix"
)

// End is one end of a pipe into which nobody writes. It sends its signal when the other end closes.
type End int

// Arm chooses the signal. It goes to nobody until Aim.
func (e End) Arm(signal unix.Signal) error {
	if err := e.set(unix.F_SETSIG, int(signal)); err != nil {
		return err // the flag alone would send SIGIO
	}
	return e.set(unix.F_SETFL, unix.O_ASYNC|unix.O_NONBLOCK)
}

// Disarm undoes Arm.
func (e End) Disarm() {
	_ = e.set(unix.F_SETFL, unix.O_NONBLOCK) // can't fail on an open pipe
}

// Aim names the process that gets the signal, or a process group if the number is negative. 0 means nobody.
// The kernel remembers the process itself, so a later one with the same number is safe.
func (e End) Aim(pid int) error { return e.set(unix.F_SETOWN, pid) }

// IsCut reports whether the other end has closed. If it had closed before Arm, no signal comes.
func (e End) IsCut() bool {
	_, err := unix.Read(int(e), make([]byte, 1))
	return !errors.Is(err, unix.EAGAIN)
}

// Close closes this end, which trips the other one.
func (e End) Close() {
	_ = unix.Close(int(e)) // Linux frees the descriptor in any case
}

func (e End) set(command, value int) error {
	_, err := unix.FcntlInt(uintptr(e), command, value)
	return err
}

// Pipe returns a pipe whose ends are not armed. No program that this process starts inherits them.
func Pipe() (reading, writing End, _ error) {
	var ends [2]int
	err := unix.Pipe2(ends[:], unix.O_CLOEXEC)
	return End(ends[0]), End(ends[1]), err
}

// Wire is a pipe that only this process has, so its signal goes out when this process ends.
// Both ends are armed, because the kernel may close either one first.
type Wire struct{ reading, writing End }

// New returns a wire that aims at nobody.
func New(signal unix.Signal) (Wire, error) {
	reading, writing, err := Pipe()
	if err != nil {
		return Wire{}, err
	}
	w := Wire{reading, writing}
	if err := errors.Join(reading.Arm(signal), writing.Arm(signal)); err != nil {
		w.Trip()
		return Wire{}, err
	}
	return w, nil
}

// Aim is End.Aim.
func (w Wire) Aim(pid int) error { return errors.Join(w.reading.Aim(pid), w.writing.Aim(pid)) }

// Trip sends the signal now, and closes the pipe.
func (w Wire) Trip() {
	w.writing.Close()
	w.reading.Close()
}
