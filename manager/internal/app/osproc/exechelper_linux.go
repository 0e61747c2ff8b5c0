package osproc

import (
	"bufio"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// An exec helper is a second process of this program. It waits on a socket until the node has recorded
// the helper's process group and sends a command. Then the helper replaces itself with that command. If
// the node dies first, the helper kills the node's apps and ends.
const (
	helperName     = "regent-exec"
	groupsVariable = "REGENT_EXEC_GROUPS" // path of the node's groups file

	// The helper answers with its last step, and with the error number if that step has failed.
	stepLimits  = 'l'
	stepUser    = 'u'
	stepDir     = 'd'
	stepExec    = 'x'
	stepStandIn = 's' // followed by the main process of the unit, and the error if there is one

	wardenFirst = 10 * time.Millisecond // after the node's death, the helper leaves the CPU to the warden for this long
)

// ErrNoMain means that this program has not called Main. An exec helper would then run the whole
// program again instead of the command.
var ErrNoMain = errors.New("osproc.Main was not called at the start of this program")

var mainCalled atomic.Bool

// Main must be the first call in main, or in TestMain, of every program that uses a Runner. In the
// helper processes that the node starts (regent-exec and regent-cleanup), it never returns.
func Main() {
	if _, ok := samehost.StartedAs(samehost.CleanupProcess); ok {
		cleanupMain()
	}
	parent, ok := samehost.StartedAs(helperName)
	if !ok {
		mainCalled.Store(true)
		return
	}
	runtime.LockOSThread() // DieWithParent and exec must run on the same thread
	idle := time.AfterFunc(100*time.Millisecond, samehost.ReleaseProgramPages)
	unix.CloseOnExec(samehost.SocketFD)
	socket := os.NewFile(samehost.SocketFD, "node")
	if call, err := readCall(socket); err == nil {
		idle.Reset(10 * time.Second) // a stand-in needs its pages until the start is over
		samehost.Unprotected(func() { becomeCommand(call, parent, socket) })
	} else {
		const limit = 5 * time.Second // killing the apps normally takes milliseconds
		timer, _ := leaseclock.NewKill()
		_ = timer.Arm(samehost.Boottime() + 2*limit) // in case something hangs
		time.Sleep(wardenFirst)
		var cleanups sync.WaitGroup
		cleanups.Go(func() { samehost.CleanUpWithoutWarden(os.Getenv(groupsVariable), limit) })
		_ = samehost.KillAppsOfDeadParent(os.Getenv(groupsVariable), limit) // nobody is left to read an error
		_ = timer.Arm(0)                                                    // cleanups have their own limits
		cleanups.Wait()
	}
	os.Exit(1)
}

// writeCall uses gob, because JSON would lose bytes that are not UTF-8. The format may change with each version:
// samehost.Reexec starts the node's own program, also after an upgrade has replaced the file.
func writeCall(socket io.Writer, call execCall) error { return gob.NewEncoder(socket).Encode(call) }

func readCall(socket io.Reader) (call execCall, _ error) {
	err := gob.NewDecoder(socket).Decode(&call)
	return call, err
}

// becomeCommand sets the limits, user and directory, and replaces this process with the command. It
// returns only after a failure.
func becomeCommand(call execCall, parent int, socket io.Writer) {
	if err := call.Limits.set(); err != nil {
		_, _ = fmt.Fprintf(socket, "%c%d", stepLimits, err)
		return
	}
	if err := changeUser(call.IDs); err != nil {
		_, _ = fmt.Fprintf(socket, "%c%d", stepUser, err)
		return
	}
	if !samehost.DieWithParent(parent) { // must follow the change of user, which clears this setting
		return
	}
	if call.Dir != "" {
		if err := unix.Chdir(call.Dir); err != nil {
			_, _ = fmt.Fprintf(socket, "%c%d", stepDir, err)
			return
		}
	}
	closeFilesOnExec()
	if call.StandIn != nil {
		started := func(pid int, failure string) {
			_, _ = fmt.Fprintf(socket, "%c%d %s%c", stepStandIn, pid, failure, endOfAnswer)
		}
		changed := func(p policy.Presence) {
			_, _ = fmt.Fprintf(socket, presenceFormat+"%c", p.Outage, p.PID, p.Restarts, endOfAnswer)
		}
		call.StandIn.Run(call.Env, started, changed, func(why string) {
			fmt.Fprintln(os.Stderr, why) // for the app's log
			_, _ = io.WriteString(socket, why)
		})
	}
	call.Mark.Set()
	_, _ = fmt.Fprintf(socket, "%c", stepExec)
	err := syscall.Exec(call.Path, call.Args, call.Mark.Label(call.Env))
	_, _ = fmt.Fprintf(socket, "%d", err)
}

// closeFilesOnExec keeps commands from inheriting files, also those that the node got from its own parent.
func closeFilesOnExec() {
	if unix.CloseRange(samehost.SocketFD, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) == nil { // Linux 5.11
		return
	}
	open, _ := procinfo.Descriptors(procinfo.Self)
	for _, fd := range open {
		if fd >= samehost.SocketFD {
			unix.CloseOnExec(fd)
		}
	}
}

// changeUser changes the user of this process. It also gives the user the output pipes, because
// programs may open /dev/stdout again.
func changeUser(ids []int) error {
	if len(ids) == 0 {
		return nil
	}
	uid, gid := ids[0], ids[1]
	for _, out := range []int{1, 2} {
		if err := unix.Fchown(out, uid, gid); err != nil {
			return err
		}
	}
	if err := syscall.Setgroups(ids[2:]); err != nil {
		return err
	}
	if err := syscall.Setgid(gid); err != nil {
		return err
	}
	return syscall.Setuid(uid)
}

// The rest of this file runs in the node.

// startHelper starts an exec helper inside a cgroup. Moving it there later would take milliseconds.
func startHelper(groupsFile string, target cgroup.Dir) (*child, error) {
	if !mainCalled.Load() {
		return nil, ErrNoMain
	}
	sys := &syscall.SysProcAttr{Pdeathsig: syscall.SIGCONT} // a stopped helper must wake up to kill the apps
	if target != "" {
		dir, err := os.Open(string(target))
		if err != nil {
			return nil, err
		}
		defer closeAll(dir)
		sys.UseCgroupFD, sys.CgroupFD = true, int(dir.Fd())
	}
	return startChild(func(c *child, stdio []*os.File) (err error) {
		attr := os.ProcAttr{Env: []string{groupsVariable + "=" + groupsFile, "GOMAXPROCS=1"}, Files: stdio, Sys: sys}
		c.process, c.group, c.socket, err = samehost.Reexec(helperName, attr)
		if err != nil && sys.UseCgroupFD { // Linux before 5.7 can't, and a seccomp filter may forbid clone3
			sys.UseCgroupFD = false
			if c.process, c.group, c.socket, err = samehost.Reexec(helperName, attr); err == nil {
				if err = target.Add(c.process.Pid); err != nil {
					_ = c.process.Kill()
					_, _ = c.process.Wait()
					closeAll(c.socket)
				}
			}
		}
		c.group.Cgroup = target
		return err
	})
}

// execute makes an exec helper become the command.
func (c *child) execute(call execCall) error {
	if c.socket == nil {
		return nil // the command runs already
	}
	_ = c.process.Signal(syscall.SIGCONT) // somebody may have stopped the idle helper
	// If the helper is dead, both calls fail and the answer is empty.
	_ = writeCall(c.socket, call)
	fromHelper := bufio.NewReader(c.socket)
	answer, _ := fromHelper.ReadString(endOfAnswer)
	if _, err := fmt.Sscanf(answer, string(stepStandIn)+"%d", &c.mainPID); err != nil {
		closeAll(c.socket)
		return parseAnswer(answer, call)
	}
	c.awaitVerdict(fromHelper)
	if _, failure, _ := strings.Cut(strings.TrimSuffix(answer, string(endOfAnswer)), " "); failure != "" {
		return errors.New(failure)
	}
	return nil
}

// endOfAnswer ends what a stand-in says about the start, and each later policy.Presence. Why the app has ended follows on the same socket, and
// not only in the output: a reason may quote those words, because they are regent's own.
const endOfAnswer = '\x00'

const presenceFormat = "%d %d %d"

// awaitVerdict takes the socket from the child, which would close it before the last words are read.
func (c *child) awaitVerdict(fromStandIn *bufio.Reader) {
	socket, verdict := c.socket, make(chan string, 1)
	c.socket, c.verdict = nil, verdict
	go func() {
		defer closeAll(socket)
		for {
			text, err := fromStandIn.ReadString(endOfAnswer)
			if err != nil { // the end of the socket; keep what was read
				verdict <- text
				return
			}
			var p policy.Presence
			if _, err := fmt.Sscanf(text, presenceFormat, &p.Outage, &p.PID, &p.Restarts); err == nil && c.onPresence != nil {
				c.onPresence(p)
			}
		}
	}()
}

// parseAnswer turns the exec helper's answer into an error, or nil if the command is running. The socket
// closes after a successful exec, but also when the helper dies. To tell these apart, the helper sends
// stepExec just before the exec.
func parseAnswer(answer string, call execCall) error {
	var step rune
	var errno syscall.Errno
	switch _, err := fmt.Sscanf(answer, "%c%d", &step, &errno); {
	case answer == string(stepExec):
		return nil
	case err != nil:
		return errHelperDied
	case step == stepLimits:
		return fmt.Errorf("can't enforce limits.files or limits.tasks: %w", errno)
	case step == stepUser:
		return fmt.Errorf("change to user %d: %w", call.IDs[0], errno)
	case step == stepDir:
		return fmt.Errorf("change to directory %q: %w", call.Dir, errno)
	case errno == syscall.ENOENT: // resolve() has checked that the file itself exists
		return fmt.Errorf("execute %q: its interpreter is missing: %w", call.Path, errno)
	}
	return fmt.Errorf("execute %q: %w", call.Path, errno)
}

// awaitLeader waits until the group's first process has ended. It leaves that process a zombie, so that
// the kernel can't reuse the group's number.
func (c *child) awaitLeader() {
	for unix.Waitid(unix.P_PID, c.group.PGID, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
}

// groupAlive reports whether a process of the group is alive. If that can't be checked, the answer
// is true.
func (c *child) groupAlive() bool {
	members, err := samehost.Members(c.group.PGID)
	return err != nil || len(members) > 0
}

func setDeathSignal(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }
