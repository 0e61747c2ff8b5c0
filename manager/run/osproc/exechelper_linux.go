package osproc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/run/lastresort"
	"github.com/regent/regent/manager/run/samehost"
)

// mainCalled is set by Main in a program that is not an exec helper.
var mainCalled atomic.Bool

// An exec helper is this program, started with helperName as the only argument and two variables.
// It gets the command to execute through a pipe.
const (
	helperName   = "regent-exec"
	helperParent = "REGENT_EXEC_PARENT" // the pid of its parent
	helperGroups = "REGENT_EXEC_GROUPS" // path of its parent's groups file; empty: none
)

// The descriptors of an exec helper beside the standard ones.
const (
	fdSpec   = 3
	fdReport = 4
)

// The steps that an exec helper reports. It writes the step that it is about to take, then the
// error number if the step has failed.
const (
	stepUser = 'u'
	stepDir  = 'd'
	stepExec = 'x'
)

// Main must be the first call in main, or in TestMain, of every program that uses a Runner. In a
// child that is to become an app's command, Main executes the command and never returns. Otherwise
// it does nothing but remember the call.
func Main() {
	parent, ok := os.LookupEnv(helperParent)
	if !ok {
		mainCalled.Store(true)
		return
	}
	becomeCommand(parent)
	os.Exit(1)
}

// becomeCommand executes the command. It returns only if that fails.
func becomeCommand(parent string) {
	// The death signal belongs to one thread, and exec ends all other threads. So the thread that
	// asks for the signal must also call exec.
	runtime.LockOSThread()
	unix.CloseOnExec(fdSpec)
	unix.CloseOnExec(fdReport)
	spec, ok := readSpec()
	if !ok {
		killAppsOfDeadParent(os.Getenv(helperGroups))
		return
	}
	// The kernel forgets the death signal when a process changes its user.
	if err := changeUser(spec.ids); err != nil {
		report(stepUser, err)
		return
	}
	if !bindToParent(parent) {
		return
	}
	if spec.dir != "" {
		if err := os.Chdir(spec.dir); err != nil {
			report(stepDir, err)
			return
		}
	}
	// Apps must not inherit files that the node got from its own parent. Kernels before 5.11 can't
	// set this flag.
	_ = unix.CloseRange(fdReport+1, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC)
	report(stepExec, nil)
	report(0, syscall.Exec(spec.path, spec.args, spec.env))
}

// killAppsMax limits how long an exec helper runs after its parent has died. Normally it takes
// milliseconds.
const killAppsMax = 5 * time.Second

// killAppsOfDeadParent kills the apps that the dead parent has left. The warden does the same,
// unless it was killed too.
func killAppsOfDeadParent(groups string) {
	if last, err := lastresort.New(); err == nil {
		_ = last.Arm(samehost.Boottime() + 2*killAppsMax) // in case something hangs
	}
	if groups != "" {
		_ = samehost.KillAppsOfDeadParent(groups, killAppsMax) // nobody can read an error any more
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

// readSpec waits for the start spec. The start spec comes only after the ledger has this group. If
// the pipe ends before the start spec is complete, the parent has died.
func readSpec() (startSpec, bool) {
	pipe := os.NewFile(fdSpec, "start spec")
	size := make([]byte, sizeBytes)
	if _, err := io.ReadFull(pipe, size); err != nil {
		return startSpec{}, false
	}
	text := make([]byte, binary.BigEndian.Uint32(size))
	if _, err := io.ReadFull(pipe, text); err != nil {
		return startSpec{}, false
	}
	return unpack(string(text))
}

// Format of a start spec in the pipe: its size, then its strings, separated by zero bytes. No
// string can contain a zero byte.
const (
	sizeBytes = 4
	zero      = "\x00"
)

func (spec startSpec) pack() []byte {
	ids := strings.Trim(fmt.Sprint(spec.ids), "[]")
	fields := append([]string{ids, spec.dir, spec.path, strconv.Itoa(len(spec.args))}, spec.args...)
	text := strings.Join(append(fields, spec.env...), zero)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...)
}

func unpack(text string) (startSpec, bool) {
	f := strings.Split(text, zero)
	if len(f) < 4 {
		return startSpec{}, false
	}
	spec := startSpec{dir: f[1], path: f[2]}
	for id := range strings.FieldsSeq(f[0]) {
		n, err := strconv.Atoi(id)
		if err != nil {
			return startSpec{}, false
		}
		spec.ids = append(spec.ids, n)
	}
	n, err := strconv.Atoi(f[3])
	rest := f[4:]
	if err != nil || n < 0 || n > len(rest) {
		return startSpec{}, false
	}
	spec.args, spec.env = rest[:n], rest[n:]
	return spec, true
}

// bindToParent makes the kernel kill this process when the thread that started it ends. It returns
// false if the parent has ended already; then this process has another parent.
func bindToParent(parent string) bool {
	err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0)
	return err == nil && strconv.Itoa(os.Getppid()) == parent
}

// report writes a step (0: none) and the error number of a system call.
func report(step byte, err error) {
	var text []byte
	if step != 0 {
		text = append(text, step)
	}
	if err != nil {
		errno, _ := errors.AsType[syscall.Errno](err)
		text = strconv.AppendInt(text, int64(errno), 10)
	}
	_, _ = unix.Write(fdReport, text)
}

// parseReport reads an exec helper's report after its end of the pipe has closed. The pipe closes
// both after a successful exec and when the exec helper dies. So exec has succeeded only if the
// exec helper announced that step and reported no error.
func parseReport(text string, spec startSpec) error {
	if text == string(stepExec) {
		return nil
	}
	if text == "" {
		return errNoCommandYet
	}
	n, err := strconv.Atoi(text[1:])
	if err != nil {
		return fmt.Errorf("%w: it reported %q", errNoCommandYet, text)
	}
	return stepError(text[0], syscall.Errno(n), spec)
}

func stepError(step byte, errno syscall.Errno, spec startSpec) error {
	switch {
	case step == stepUser:
		return fmt.Errorf("change to user %d: %w", spec.ids[0], errno)
	case step == stepDir:
		return fmt.Errorf("change to directory %q: %w", spec.dir, errno)
	case errno == syscall.ENOENT: // newStartSpec has checked that the file itself exists
		return fmt.Errorf("execute %q: its interpreter is missing: %w", spec.path, errno)
	}
	return fmt.Errorf("execute %q: %w", spec.path, errno)
}
