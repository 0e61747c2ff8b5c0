package samehost

import (
	"os"
	"os/signal"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

var (
	forking     sync.RWMutex // has a reader while a child may exist that is not in ownChildren yet
	ownChildren sync.Map     // the keys are pids
)

// OwnChild calls start(), which returns the pid of a new child. ReapOrphans leaves that child to the caller.
func OwnChild(start func() (pid int)) {
	forking.RLock()
	defer forking.RUnlock()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	setThreadSlack(0) // the child inherits it
	defer func() { setThreadSlack(wantedSlack.Load()) }()
	if pid := start(); os.Getpid() == 1 {
		ownChildren.Store(pid, nil)
	}
}

// StartProcess is os.StartProcess inside OwnChild.
func StartProcess(path string, args []string, attr *os.ProcAttr) (p *os.Process, err error) {
	OwnChild(func() int {
		if p, err = os.StartProcess(path, args, attr); err != nil {
			return 0
		}
		return p.Pid
	})
	return p, err
}

// ReapOrphans removes the zombies of orphans from now on, if this is the first process of a container. The
// program must start all its children inside OwnChild.
func ReapOrphans() {
	if os.Getpid() != 1 {
		return
	}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	go func() {
		for ; ; <-ended {
			time.Sleep(50 * time.Millisecond) // one search serves many orphans
			for !forking.TryLock() {          // Lock would hold up all starts while one hangs
				time.Sleep(time.Millisecond)
			}
			for pid := range ownChildren.Range {
				if unix.Waitid(unix.P_PID, pid.(int), nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) != nil {
					ownChildren.Delete(pid)
				}
			}
			for _, pid := range Children(1) {
				if _, own := ownChildren.Load(pid); !own {
					_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
				}
			}
			forking.Unlock()
		}
	}()
}
