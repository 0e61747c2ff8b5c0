package samehost

// How does a process keep its lease on a busy machine? It takes what its rights allow: see Protect and
// LockMemory. Its children inherit most of that, so each command starts inside Unprotected.

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/checkup"
)

const (
	niceGain = 10   // gives nine times the processor time of an app's thread
	oomLast  = -999 // -1000 would forbid the kill, even if this process uses up the memory itself
	oomFile  = "/proc/self/oom_score_adj"

	// ordinaryVariable passes the value of ordinary to the other processes of regent.
	ordinaryVariable = "REGENT_ORDINARY"
)

// standing is what the scheduler and the OOM killer think of a process.
type standing struct{ nice, oom int }

var (
	protecting sync.Mutex
	ordinary   *standing // as before Protect, in this process or its parent; nil: nobody has called Protect
)

func currentStanding() standing {
	priority, _ := unix.Getpriority(unix.PRIO_PROCESS, 0)
	return standing{20 - priority, procinfo.OOMScore(procinfo.Self)}
}

// set changes the calling thread's priority, and the process's OOM score, as far as the rights allow.
func (s standing) set() {
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, s.nice)
	_ = writeValue(oomFile, s.oom)
}

// Protect makes this process the last choice of the OOM killer, and gives it the processor before its commands.
func Protect() {
	protecting.Lock()
	defer protecting.Unlock()
	if ordinary == nil {
		ordinary = new(currentStanding())
	}
	_ = writeValue(oomFile, min(ordinary.oom, oomLast))
	nice := max(min(ordinary.nice, 0)-niceGain, -20)
	eachThread(func(id int) { _ = unix.Setpriority(unix.PRIO_PROCESS, id, nice) })
}

// eachThread is for settings that a thread inherits from its creator. So it repeats until no thread is new.
func eachThread(set func(id int)) {
	for done, count := map[int]bool{}, -1; count < len(done); {
		count = len(done)
		threads, _ := procinfo.Threads(procinfo.Self)
		for _, id := range threads {
			if !done[id] && unix.Tgkill(os.Getpid(), id, 0) == nil { // /proc may belong to another PID namespace
				set(id)
			}
			done[id] = true
		}
	}
}

// ProtectSession raises the priority of this process's session, if the process leads it. The kernel may share the
// processor between sessions first. Call it only if each command gets its own session.
func ProtectSession() {
	if session, _ := unix.Getsid(0); session == os.Getpid() {
		_ = writeValue("/proc/self/autogroup", -niceGain)
	}
}

// LockMemory keeps the whole program in memory, and every other page once it is used. Children don't inherit that.
func LockMemory() {
	forking.Lock() // no child may inherit the limit of 0
	var limit unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit)
	// Go would crash when it reaches a limit. With a limit of 0, the call succeeds only if no limit applies to this process.
	if limit.Cur == unix.RLIM_INFINITY || unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Max: limit.Max}) == nil {
		memoryLocked.Store(unix.Mlockall(unix.MCL_CURRENT|unix.MCL_FUTURE|unix.MCL_ONFAULT) == nil)
		_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &limit)
	}
	forking.Unlock()
	for _, m := range procinfo.Mappings(procinfo.Self) {
		if memoryLocked.Load() && strings.HasPrefix(m.Access, "r") && strings.HasPrefix(m.Path, "/") {
			_, _, _ = unix.Syscall(unix.SYS_MLOCK, m.Begin, m.End-m.Begin, 0) // reads the file
		}
	}
}

var memoryLocked atomic.Bool

// IsProtected reports whether this process or its parent has called Protect.
func IsProtected() bool { return len(ProtectionEnv()) > 0 }

// ProtectionEnv returns the variables for a child that calls StartedAs.
func ProtectionEnv() []string {
	protecting.Lock()
	defer protecting.Unlock()
	if ordinary == nil {
		return nil
	}
	return []string{fmt.Sprint(ordinaryVariable, "=", ordinary.nice, " ", ordinary.oom)}
}

func inheritProtection() {
	var s standing
	if _, err := fmt.Sscan(os.Getenv(ordinaryVariable), &s.nice, &s.oom); err == nil {
		ordinary = &s
	}
	_ = os.Unsetenv(ordinaryVariable)
}

// Unprotected calls start(), which starts a command from this thread. The command gets the priority and the OOM score
// from before Protect, and none of the capabilities that serve the protection.
func Unprotected(start func()) {
	if !IsProtected() {
		start()
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	starting.Lock()
	defer starting.Unlock()
	defer currentStanding().set()
	ordinary.set()

	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var had [2]unix.CapUserData
	if unix.Capget(&header, &had[0]) == nil {
		fewer := had
		for _, right := range []uintptr{unix.CAP_IPC_LOCK, unix.CAP_SYS_NICE, unix.CAP_SYS_RESOURCE} {
			fewer[0].Inheritable &^= 1 << right // that also takes it out of the ambient set
			defer func() { _ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, right, 0, 0) }()
		}
		_ = unix.Capset(&header, &fewer[0])
		defer func() { _ = unix.Capset(&header, &had[0]) }()
	}
	start()
}

var starting sync.Mutex // held during Unprotected, because the OOM score belongs to the whole process

// Protection says what this process has got, or nil if it has not asked.
func Protection() *checkup.Protection {
	protecting.Lock()
	defer protecting.Unlock()
	if ordinary == nil {
		return nil
	}
	now := currentStanding()
	return &checkup.Protection{Memory: memoryLocked.Load(), OOM: now.oom <= oomLast, Processor: now.nice < min(ordinary.nice, 0) || now.nice == -20}
}

// writeValue writes to a file of /proc.
func writeValue(file string, value int) error { return os.WriteFile(file, fmt.Append(nil, value), 0) }
