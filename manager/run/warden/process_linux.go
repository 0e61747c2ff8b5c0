package warden

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/run/samehost"
)

// process is a warden's process, as the agent sees it.
type process struct {
	proc  *os.Process
	start uint64 // start time, in clock ticks after boot
	conn  net.Conn
	seq   uint64
}

// spawn starts this program as a warden. The warden's environment has nothing but the agent's pid.
func spawn() (*process, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("socket for the warden: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "warden"), os.NewFile(uintptr(fds[1]), "agent")
	defer func() { _ = ours.Close(); _ = theirs.Close() }()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = null.Close() }()
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, fmt.Errorf("socket for the warden: %w", err)
	}
	p := &process{conn: conn}
	// Not the program's path: its file may have been replaced by another version.
	p.proc, err = os.StartProcess("/proc/self/exe", []string{processName}, &os.ProcAttr{
		Dir: "/", Env: []string{agentEnv + "=" + strconv.Itoa(os.Getpid())},
		Files: []*os.File{null, null, os.Stderr, theirs},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("start the warden: %w", err)
	}
	self, err := samehost.Find(p.proc.Pid)
	if err != nil {
		p.end(0)
		return nil, err
	}
	p.start = self.StartTime
	return p, nil
}

func (p *process) write(f frame, limit time.Duration) (uint64, error) {
	p.seq++
	f.Seq = p.seq
	text, err := encode(f)
	if err != nil {
		return 0, err
	}
	_ = p.conn.SetWriteDeadline(time.Now().Add(limit))
	if _, err := p.conn.Write(text); err != nil {
		return 0, fmt.Errorf("%w: %w", errSilent, err)
	}
	return p.seq, nil
}

// read passes on the latest acknowledgement, which includes all earlier ones, until the socket
// ends. acks has room for one value, and read replaces an unread one. So the warden never blocks
// while the agent sends it many messages.
func (p *process) read(acks chan uint64) {
	defer close(acks)
	for lines := frames(p.conn); lines.Scan(); {
		f, err := decode(lines.Bytes())
		if err != nil || f.Ack == 0 {
			return
		}
		select {
		case <-acks:
		default:
		}
		acks <- f.Ack
	}
}

// end waits until the warden has ended, and kills it after limit. It closes the socket last.
func (p *process) end(limit time.Duration) {
	kill := time.AfterFunc(limit, func() { _ = p.proc.Kill() })
	_, _ = p.proc.Wait()
	kill.Stop()
	_ = p.conn.Close()
}
