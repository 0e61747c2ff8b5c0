package procinfo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Stat is one entry of the process table at one moment.
type Stat struct {
	PID, Parent, PGID int
	StartTime         uint64 // in clock ticks after boot
	State             byte   // a letter of proc(5), Z for a zombie
	Threads           int
	ticks             [4]string // the processor time of the process and its children
}

// StatOf returns the entry with this pid. If there is none, not even a zombie, the error wraps
// fs.ErrNotExist.
func StatOf(pid int) (Stat, error) {
	var stat [1024]byte // enough for the command and the first 21 numbers
	var n int
	fd, err := unix.Open(procFile(pid, "stat"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		n, err = unix.Read(fd, stat[:])
		_ = unix.Close(fd)
	}
	if errors.Is(err, unix.ESRCH) { // the process ended between open and read
		err = fs.ErrNotExist
	}
	if err != nil {
		return Stat{}, fmt.Errorf("find process %d: %w", pid, err)
	}
	return parseStat(string(stat[:n]))
}

var errStat = errors.New("not the content of /proc/PID/stat")

// parseStat parses /proc/PID/stat. The command stands in parentheses and may itself contain
// parentheses and blanks, so the last closing parenthesis ends it.
func parseStat(s string) (Stat, error) {
	const state, parent, pgid, ticks, threads, startTime = 0, 1, 2, 11, 17, 19 // fields after the command; proc(5) counts from 3
	open, end := strings.IndexByte(s, '('), strings.LastIndexByte(s, ')')
	f := strings.Fields(s[end+1:])
	if open < 0 || end < open || len(f) <= startTime || len(f[state]) != 1 || f[state] < "A" || f[state] > "z" {
		return Stat{}, fmt.Errorf("%w: %q", errStat, s)
	}
	p := Stat{State: f[state][0], ticks: [4]string(f[ticks:])}
	var errs [5]error
	p.PID, errs[0] = strconv.Atoi(strings.TrimSpace(s[:open]))
	p.PGID, errs[1] = strconv.Atoi(f[pgid])
	p.Threads, errs[2] = strconv.Atoi(f[threads])
	p.StartTime, errs[3] = strconv.ParseUint(f[startTime], 10, 64)
	p.Parent, errs[4] = strconv.Atoi(f[parent])
	if err := errors.Join(errs[:]...); err != nil {
		return Stat{}, fmt.Errorf("%w: %q: %w", errStat, s, err)
	}
	return p, nil
}

// checkNamespace returns an error if /proc has other process IDs than this process uses.
func checkNamespace() error {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return errors.New("/proc belongs to another PID namespace")
	}
	return nil
}

// CheckTable returns an error unless /proc shows all processes of this PID namespace, with their true
// start times.
func CheckTable() error {
	if err := checkNamespace(); err != nil {
		return err
	}
	if _, err := StatOf(1); err != nil {
		return fmt.Errorf("/proc hides processes: %w", err)
	}
	offset, err := BootOffset()
	if offset != 0 {
		return errors.New("this process is in a time namespace")
	}
	return err
}

// BootOffset returns how far a time namespace shifts the time since boot for this process.
func BootOffset() (time.Duration, error) {
	offsets, err := os.ReadFile("/proc/self/timens_offsets")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // old kernels have no time namespaces
		return 0, err
	}
	_, line, _ := strings.Cut(string(offsets), "boottime")
	var seconds, nanoseconds time.Duration
	_, _ = fmt.Sscan(line, &seconds, &nanoseconds)
	return seconds*time.Second + nanoseconds, nil
}
