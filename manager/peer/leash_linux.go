package peer

// How does a program die with its node? It reads a pipe that only the node has open, and into which nobody writes.
// While a function runs, the kernel sends SIGKILL to the program when that pipe closes. This needs no work of either process.

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/tripwire"
)

// leash is the program's end of the pipe.
type leash struct{ tripwire.End }

func newLeash() (_ leash, nodesEnd *os.File, _ error) {
	reading, writing, err := tripwire.Pipe()
	if err != nil {
		return leash{}, nil, err
	}
	if err := reading.Aim(os.Getpid()); err != nil {
		reading.Close()
		writing.Close()
		return leash{}, nil, fmt.Errorf("tie the program to its node: %w", err)
	}
	return leash{reading}, os.NewFile(uintptr(writing), "leash"), nil
}

// tighten fails if the node has died already, because the kernel would send no signal then.
func (l leash) tighten() error {
	if err := l.Arm(unix.SIGKILL); err != nil {
		return err
	}
	if l.IsCut() {
		return errors.New("the node has died")
	}
	return nil
}

// sendLeash gives the node's end to the child. A file that the child inherits would also reach each process
// that an init function starts there, and the pipe would then outlive the node.
func sendLeash(socket, nodesEnd *os.File) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var notSent error
	err = raw.Control(func(fd uintptr) {
		notSent = unix.Sendmsg(int(fd), []byte{0}, unix.UnixRights(int(nodesEnd.Fd())), nil, unix.MSG_NOSIGNAL)
	})
	return errors.Join(err, notSent)
}

// receiveLeash needs a socket that blocks.
func receiveLeash(socket int) (fd int, _ error) {
	control := make([]byte, unix.CmsgSpace(4))
	_, size, _, _, err := unix.Recvmsg(socket, make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, err
	}
	if size == 0 {
		return 0, errors.New("the program has sent no file")
	}
	header, data, _, err := unix.ParseOneSocketControlMessage(control[:size])
	if err != nil {
		return 0, err
	}
	fds, err := unix.ParseUnixRights(&unix.SocketControlMessage{Header: header, Data: data})
	if err != nil {
		return 0, err
	}
	return fds[0], nil
}

// keepLeash gives the node's end of the leash to a thread that does nothing else, and has its own table of files. A shared table stays open
// until the last thread of a killed node has ended, and one of them may hang on a disk.
// Call it before the node opens files, because the thread keeps a copy of each.
func keepLeash(leash int) {
	unshared := make(chan error)
	go func() {
		runtime.LockOSThread()
		const beyondAll = 1 << 30 // so the call closes nothing
		unshared <- unix.CloseRange(beyondAll, beyondAll, unix.CLOSE_RANGE_UNSHARE)
		for {
			_ = unix.Pause()
		}
	}()
	if <-unshared == nil { // it needs Linux 5.9
		_ = unix.Close(leash)
	}
}
