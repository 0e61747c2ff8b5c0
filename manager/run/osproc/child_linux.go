package osproc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/run/samehost"
)

// child is a process that waits to become a command, and later the command's group. The group's
// number can't be used again until reap.
type child struct {
	proc     *os.Process
	group    samehost.Group
	specPipe pipe // this process writes the start spec: the command to execute
	report   pipe // the child writes its last step, and the error if that step failed
	reported chan childReport
}

// childReport is everything that the child has reported. It arrives when the child has become the
// command or has ended.
type childReport struct {
	text string
	err  error
}

// spawn starts this program again, in a new process group; Main says what happens there. cgroupDir
// is the open directory of the child's cgroup, or nil. groups is the path of this process's groups
// file, or empty.
func spawn(stdio []*os.File, cgroupDir *os.File, groups string) (*child, error) {
	if !mainCalled.Load() {
		return nil, ErrNoMain
	}
	c := &child{reported: make(chan childReport, 1)}
	if err := c.open(); err != nil {
		return nil, err
	}
	err := c.start(stdio, cgroupDir, groups)
	// Close our copies of the child's ends, so that the pipe ends when the child ends.
	closeAll(c.specPipe.r, c.report.w)
	if err != nil {
		c.close()
		return nil, err
	}
	go func() {
		text, err := c.report.message()
		c.reported <- childReport{text, err}
	}()
	return c, nil
}

func (c *child) open() (err error) {
	if c.specPipe, err = newPipe(); err != nil {
		return err
	}
	if c.report, err = newPipe(); err != nil {
		c.specPipe.close()
	}
	return err
}

func (c *child) close() { c.specPipe.close(); c.report.close() }

func (c *child) start(stdio []*os.File, cgroupDir *os.File, groups string) (err error) {
	// Until the child becomes a command, it must survive this process, to kill the apps that are
	// left: see killAppsOfDeadParent. If the child was stopped, SIGCONT wakes it up for that.
	sys := &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGCONT}
	if cgroupDir != nil {
		sys.UseCgroupFD, sys.CgroupFD = true, int(cgroupDir.Fd())
	}
	// Not the program's path: its file may have been replaced by another version.
	c.proc, err = os.StartProcess("/proc/self/exe", []string{helperName}, &os.ProcAttr{
		Env:   []string{helperParent + "=" + strconv.Itoa(os.Getpid()), helperGroups + "=" + groups},
		Files: append(stdio, c.specPipe.r, c.report.w),
		Sys:   sys,
	})
	if err != nil {
		if e, ok := errors.AsType[*fs.PathError](err); ok {
			err = e.Err
		}
		return fmt.Errorf("start a process: %w", err)
	}
	c.group.PGID = c.proc.Pid
	leader, err := samehost.Find(c.proc.Pid)
	if err != nil {
		c.kill()
		c.reap()
		return err
	}
	c.group.StartTime = leader.StartTime
	return nil
}

// release makes the child execute the command. It returns nil when the child has done so.
func (c *child) release(spec startSpec) error {
	_, _ = c.specPipe.w.Write(spec.pack()) // a dead child can't read this, and then the report is empty
	s := <-c.reported
	c.close()
	if s.err != nil {
		return s.err
	}
	return parseReport(s.text, spec)
}

// awaitLeader waits until the first process of the group has ended. It leaves that process a
// zombie.
func (c *child) awaitLeader() {
	for unix.Waitid(unix.P_PID, c.group.PGID, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
}

// signal sends sig to the group, then SIGCONT, so that a stopped group gets the signal too.
func (c *child) signal(sig syscall.Signal) {
	_ = unix.Kill(-c.group.PGID, sig)
	_ = unix.Kill(-c.group.PGID, unix.SIGCONT)
}

func (c *child) kill() { _ = unix.Kill(-c.group.PGID, unix.SIGKILL) }

// othersAlive reports whether a process of the group is alive. If that can't be checked, the answer
// is true.
func (c *child) othersAlive() bool {
	members, err := samehost.Members(c.group.PGID)
	return err != nil || len(members) > 0
}

func (c *child) reap() *os.ProcessState {
	state, err := c.proc.Wait()
	if err != nil {
		panic(fmt.Sprintf("reap child %d: %v", c.group.PGID, err)) // another part of this program has reaped it
	}
	c.close()
	return state
}
