package dircopy

// Who reads and hashes while the app runs? A child with the lowest priority. A thread of the node would not do: on a busy
// machine, the garbage collector would wait for it, and with that the renewal of the lease.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/local/samehost"
)

const (
	readerName = "regent-reader"
	// The node itself reads so many bytes for one copy, because the start of a child costs more. It also does each tiny task.
	ownShare = 8 << 20
	tinyTask = 64 << 10
)

// canStartReader is false in a Go program that does not call Main. Its node has no higher priority than its app.
var canStartReader atomic.Bool

// Main must be called at the start of main. In a reader it never returns.
func Main() {
	if _, ok := samehost.StartedAs(readerName); !ok {
		canStartReader.Store(true)
		return
	}
	runtime.LockOSThread() // for its usage
	buffer := make([]byte, piece)
	for result := (outcome{}); sendMessage(samehost.SocketFD, result) == nil; {
		var t task
		files, err := receiveMessage(samehost.SocketFD, &t)
		if err != nil {
			break
		}
		result = carryOut(t, files, buffer)
	}
	os.Exit(0)
}

// outcome answers a task. The first one only says that the reader is ready.
type outcome struct {
	Sums    page
	Busy    time.Duration // see effort
	IsShort bool
	Errno   uint32
}

// carryOut gets the input, and the output if there is one.
func carryOut(t task, files []*os.File, buffer []byte) (result outcome) {
	for _, file := range files {
		defer release(file)
	}
	var out io.WriterAt
	if len(files) > 1 {
		out = files[1]
	}
	began := time.Now()
	before := threadUsage()
	err := t.run(files[0], out, buffer, func() error { return nil })
	after := threadUsage()
	result.Sums = t.Sums
	result.Busy = after.processor - before.processor
	if after.diskReads > before.diskReads {
		result.Busy = time.Since(began)
	}
	result.IsShort = err == io.EOF
	if err != nil && err != io.EOF {
		code := unix.EIO
		errors.As(err, &code)
		result.Errno = uint32(code)
	}
	return result
}

type usage struct {
	processor time.Duration
	diskReads int64
}

func threadUsage() usage {
	var clock unix.Timespec
	var counts unix.Rusage
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &clock) // neither can fail
	_ = unix.Getrusage(unix.RUSAGE_THREAD, &counts)
	return usage{time.Duration(clock.Nano()), int64(counts.Inblock)}
}

func sendMessage[M task | outcome](socket int, m M, files ...*os.File) error {
	text, err := binary.Append(nil, binary.NativeEndian, m)
	if err != nil {
		return err
	}
	var fds []int
	for _, file := range files {
		fds = append(fds, int(file.Fd()))
	}
	defer runtime.KeepAlive(files)
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Sendmsg(socket, text, unix.UnixRights(fds...), nil, unix.MSG_NOSIGNAL)
	}
	return err
}

func receiveMessage[M task | outcome](socket int, m *M) (files []*os.File, err error) {
	text := make([]byte, binary.Size(m))
	control := make([]byte, unix.CmsgSpace(2*4))
	var length, controlLength int
	for err = unix.EINTR; err == unix.EINTR; {
		length, controlLength, _, _, err = unix.Recvmsg(socket, text, control, unix.MSG_CMSG_CLOEXEC)
	}
	if err != nil {
		return nil, err
	}
	messages, _ := unix.ParseSocketControlMessage(control[:controlLength]) // the kernel has written them
	for _, message := range messages {
		fds, _ := unix.ParseUnixRights(&message)
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "a file"))
		}
	}
	_, err = binary.Decode(text[:length], binary.NativeEndian, m)
	return files, err
}

// reader carries out the tasks of one talk. The zero value is ready. Call close.
type reader struct {
	isLast bool // an app waits, so the child has the usual priority
	own    int64
	buffer []byte

	socket int
	stop   context.CancelFunc // nil: there is no child
}

func (r *reader) close() {
	if r.stop != nil {
		r.stop()
		_ = unix.Close(r.socket)
		r.stop = nil
	}
}

// run leaves the sums of what was done in the task, also after an error.
func (r *reader) run(t *task, c content, how *reading) (effort, error) {
	began := time.Now()
	cost := effort{bytes: t.To - t.From}
	var err error
	if files := r.filesForChild(t, c, how); files != nil {
		cost.busy, err = r.runInChild(t, files)
		cost.took = time.Since(began)
		if err != nil {
			return cost, err
		}
		return cost, how.advance()
	}
	if r.buffer == nil {
		r.buffer = make([]byte, piece)
	}
	err = t.run(c, how.out, r.buffer, how.advance)
	cost.took = time.Since(began)
	cost.busy = cost.took
	return cost, err
}

// filesForChild returns nil for a task that this process does itself.
func (r *reader) filesForChild(t *task, c content, how *reading) []*os.File {
	in, isFile := c.(ownContent)
	if how.urgent || !isFile || !canStartReader.Load() || t.To-t.From <= tinyTask {
		return nil
	}
	r.own += t.To - t.From
	if r.own <= ownShare {
		return nil
	}
	if out, isFile := how.out.(*os.File); isFile {
		return []*os.File{in.File, out}
	}
	return []*os.File{in.File}
}

func (r *reader) runInChild(t *task, files []*os.File) (busy time.Duration, err error) {
	var result outcome
	if r.stop == nil {
		err = r.startChild()
	}
	if err == nil {
		err = sendMessage(r.socket, *t, files...)
	}
	if err == nil {
		_, err = receiveMessage(r.socket, &result)
	}
	if err != nil {
		r.close()
		return 0, fmt.Errorf("the process %s has failed: %w", readerName, err)
	}
	t.Sums = result.Sums
	switch {
	case result.IsShort:
		return 0, io.EOF
	case result.Errno != 0:
		return 0, orFull(unix.Errno(result.Errno))
	}
	return result.Busy, nil
}

// startChild does not tie the child to the talk. One that is killed in a task leaves a shadow whose content nobody knows.
func (r *reader) startChild() error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	far := os.NewFile(uintptr(pair[1]), readerName)
	cmd := exec.Command("/proc/self/exe") // an upgrade may have put another version at the program's path
	cmd.Args = []string{readerName}
	cmd.Env = []string{samehost.ParentVariable + "=" + strconv.Itoa(os.Getpid())}
	cmd.ExtraFiles = []*os.File{far}
	ctx, stop := context.WithCancel(context.Background())
	r.socket = pair[0]
	r.stop = stop
	p, err := start(ctx, cmd)
	release(far)
	if err != nil {
		return err
	}
	if _, err := receiveMessage(r.socket, &outcome{}); err != nil {
		return err
	}
	p.demote(r.isLast) // only now, because a thread that is just being made would keep its priority
	return nil
}
