package foreground

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/candidate"
)

// SignalNamed returns the signal with a name such as "TERM", or 0.
func SignalNamed(name string) syscall.Signal { return unix.SignalNum("SIG" + name) }

// Signals are the signals that a candidate passes on to its command.
var Signals = []os.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGWINCH}

// InheritsInput reports whether the command inherits a file or a pipe that it can read, and so use up.
func InheritsInput() bool {
	open, _ := procinfo.Descriptors(procinfo.Self)
	return slices.ContainsFunc(open, func(fd int) bool {
		var file unix.Stat_t
		if fd == 1 || fd == 2 || unix.Fstat(fd, &file) != nil || file.Mode&unix.S_IFMT == unix.S_IFCHR { // a terminal and /dev/null are devices
			return false
		}
		flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		access, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		return flags&unix.FD_CLOEXEC == 0 && access&unix.O_ACCMODE != unix.O_WRONLY
	})
}

// Command runs in the candidate. It implements campaign.Work. The process must start no other children.
type Command struct {
	Options
	inherited []int // children from before the exec of this program, such as the logger of a shell

	mu       sync.Mutex
	warden   *wardenProcess // nil while the command does not run
	prepared *wardenProcess // waits for the next Start
	running  bool           // from Start until nothing of the command is left
	deadline time.Duration
	stopping bool // a signal has ended the standby, so nothing may start
	last     Result
}

type wardenProcess struct {
	process *os.Process
	socket  *os.File
}

// kill reports whether the warden had ended by itself.
func (w *wardenProcess) kill() (exited bool) {
	_ = w.process.Kill()
	state, err := w.process.Wait()
	_ = w.socket.Close()
	return err != nil || state.Sys().(syscall.WaitStatus).Signal() != unix.SIGKILL
}

// New starts no process. An idle warden would cost each standby 10 MB.
func New(o Options) (*Command, error) {
	c := &Command{Options: o, inherited: samehost.Children(os.Getpid())}
	for _, pid := range c.inherited {
		samehost.OwnChild(func() int { return pid })
	}
	samehost.ReapOrphans()
	samehost.Protect()
	samehost.AdoptOrphans()
	onCtrlZ(c.suspendBoth)
	return c, nil
}

// Prepare implements campaign.Work. The warden needs 10 ms to start, so it starts during the claim.
func (c *Command) Prepare(soon bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if soon {
		_ = c.prepare() // Start tries again, and reports the error
	} else if c.prepared != nil {
		c.prepared.kill()
		c.prepared = nil
	}
}

func (c *Command) prepare() error {
	if c.prepared != nil {
		return nil
	}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("start the warden: %w", err)
	}
	defer func() { _ = unix.Close(fds[1]) }()
	// The socket keeps its number, because each lower number may be a file that the command must inherit.
	_, _ = unix.FcntlInt(uintptr(fds[1]), unix.F_SETFD, 0)
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "REGENT_COOKIE") })
	w := &wardenProcess{socket: os.NewFile(uintptr(fds[0]), wardenName)}
	attr := &syscall.ProcAttr{
		Env:   append(append(env, samehost.ProtectionEnv()...), samehost.ParentVariable+"="+strconv.Itoa(os.Getpid()), socketVariable+"="+strconv.Itoa(fds[1])),
		Files: []uintptr{0, 1, 2},
		Sys:   &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGCONT}, // a stopped warden must wake up
	}
	var pid int
	samehost.OwnChild(func() int {
		pid, err = syscall.ForkExec("/proc/self/exe", []string{wardenName}, attr)
		return pid
	})
	if err != nil {
		_ = w.socket.Close()
		return fmt.Errorf("start the warden: %w", err)
	}
	w.process, _ = os.FindProcess(pid) // never fails on Linux
	c.prepared = w
	return nil
}

// follow waits until a warden and its command are gone, and reports the end. Each warden starts one command.
func (c *Command) follow(w *wardenProcess, tell func(candidate.Input)) {
	var result *Result
	mayHaveStarted := false
	for in := json.NewDecoder(w.socket); result == nil; {
		var r report
		if in.Decode(&r) != nil {
			break
		}
		if result = r.Result; r.Suspended != 0 {
			c.suspend(r.Suspended)
		}
		mayHaveStarted = mayHaveStarted || r.Starts
		if r.StartedAt != 0 {
			tell(candidate.Started{At: r.StartedAt})
			time.AfterFunc(lockAfter, samehost.LockMemory)
		}
	}
	exited := w.kill()
	c.mu.Lock()
	c.warden = nil
	deadline := c.deadline
	c.mu.Unlock()
	if result == nil {
		cause := "its warden has ended"
		if !exited && samehost.Boottime() >= deadline { // after a long pause, the warden's timer has killed it. Before the deadline, anybody may have
			cause = "the lease has ended"
		}
		result = &Result{Ended: candidate.Ended{Outcome: candidate.Killed, Text: "was killed, because " + cause}}
		// This process may have been frozen. The kernel has killed the warden and the process group by that time.
		result.At = min(samehost.Boottime(), deadline+wardenLate)
		if !mayHaveStarted {
			result.Text = "has not started, because " + cause
		}
		if !mayHaveStarted && exited { // another attempt would probably fail too. But after a stall, the warden's own timer kills it
			result.Outcome = ""
		}
		killDescendants(c.inherited, func(pid int, _ unix.WaitStatus) {
			if i := slices.Index(c.inherited, pid); i >= 0 {
				c.inherited[i] = 0 // the kernel may reuse the number
			}
		})
	}
	c.mu.Lock()
	c.running, c.last = false, *result
	c.mu.Unlock()
	tell(result.Ended)
}

// suspend stops this process as the terminal has stopped the command, so that the shell shows its prompt.
func (c *Command) suspend(signal syscall.Signal) {
	stop(0, signal)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.send(message{Resume: true})
}

// suspendBoth stops the command and this process. The terminal has stopped neither: in a pipeline it signals only this process.
func (c *Command) suspendBoth() {
	c.Signal(unix.SIGSTOP)
	stop(os.Getpid(), unix.SIGTSTP)
	c.Signal(unix.SIGCONT)
}

// send needs the lock. Most callers ignore errors: follow notices a warden that is gone.
func (c *Command) send(m message) (sent bool) {
	w := c.warden
	if w == nil {
		return false
	}
	_ = w.process.Signal(unix.SIGCONT) // somebody may have stopped the warden
	_ = w.socket.SetWriteDeadline(time.Now().Add(time.Second))
	return json.NewEncoder(w.socket).Encode(m) == nil
}

// Start implements campaign.Work.
func (c *Command) Start(s candidate.Start, deadline time.Duration, tell func(candidate.Input)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var err error
	if !c.stopping {
		err = c.prepare()
	}
	if c.stopping || err != nil {
		c.last = Result{Ended: candidate.Ended{Text: "has not started: " + fmt.Sprint(cmp.Or[any](err, "regent run was told to stop")), At: samehost.Boottime()}}
		go tell(c.last.Ended)
		return
	}
	c.warden, c.prepared, c.running, c.deadline = c.prepared, nil, true, deadline
	go c.follow(c.warden, tell)
	if !c.send(message{Deadline: deadline, Start: &start{
		Path: []byte(c.Path), Args: convert[[]byte](c.Args), Env: convert[[]byte](c.Env(s)), IsJob: c.IsJob, OnLost: c.OnLost, Warning: c.Warning(), Watched: c.Watched(),
		Checks: c.Checks, StopTimeout: c.StopTimeout,
	}}) {
		_ = c.warden.process.Kill() // it has no timer yet
	}
}

// SetDeadline implements campaign.Work.
func (c *Command) SetDeadline(deadline time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running {
		c.deadline = deadline
		c.send(message{Deadline: deadline})
	}
}

// LoginChanged gives the warden a new result of Options.Watched.
func (c *Command) LoginChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running {
		c.send(message{Watched: c.Watched()})
	}
}

// Signal passes a signal on to the command, and reports whether the command runs. If it does not, a signal that
// ends processes keeps it from starting. Signal 0 only asks.
func (c *Command) Signal(signal syscall.Signal) (running bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running {
		c.send(message{Signal: signal})
	} else if Ends(signal) {
		c.stopping = true
	}
	return c.running
}

// Last returns how the last command has ended.
func (c *Command) Last() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// killDescendants kills the children of this process until only the spared ones are left. It calls reaped() for each child that ends.
func killDescendants(spared []int, reaped func(pid int, status unix.WaitStatus)) {
	defer time.AfterFunc(time.Second, func() {
		fmt.Fprintln(os.Stderr, "regent: a process of the command survives SIGKILL. Does it run as another user? Then kill it by hand")
	}).Stop()
	for pause := 100 * time.Microsecond; !samehost.ReapChildren(0, reaped); pause = min(2*pause, 10*time.Millisecond) {
		doomed := slices.DeleteFunc(samehost.Children(os.Getpid()), func(pid int) bool { return slices.Contains(spared, pid) })
		if len(doomed) == 0 && slices.ContainsFunc(spared, func(pid int) bool { return pid != 0 }) {
			return
		}
		samehost.KillTrees(doomed)
		samehost.Pause(pause)
	}
}

// SetOptions replaces the options. Call it only before the first Prepare or Start.
func (c *Command) SetOptions(o Options) { c.Options = o }
