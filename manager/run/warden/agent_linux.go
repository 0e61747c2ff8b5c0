package warden

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// agent is the parent process. A pidfd always means the same process, even if the pid is used
// again.
type agent struct{ fd int }

// errAgentEnded: the agent ended before its warden had started.
var errAgentEnded = errors.New("the agent has ended")

func openAgent(pid int) (*agent, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil, fmt.Errorf("open agent %d: %w", pid, err)
	}
	if os.Getppid() != pid { // the agent may be gone, and its pid used by another process
		return nil, errAgentEnded
	}
	return &agent{fd}, nil
}

func (a *agent) stop() { _ = unix.PidfdSendSignal(a.fd, unix.SIGSTOP, nil, 0) }
func (a *agent) kill() { _ = unix.PidfdSendSignal(a.fd, unix.SIGKILL, nil, 0) }

// endsWithin waits until the agent is gone, at most limit, and reports whether it is gone.
func (a *agent) endsWithin(limit time.Duration) bool {
	for until := time.Now().Add(limit); ; {
		fds := []unix.PollFd{{Fd: int32(a.fd), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, int(max(time.Until(until), 0).Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			return err == nil && n == 1 && fds[0].Revents&unix.POLLIN != 0
		}
	}
}
