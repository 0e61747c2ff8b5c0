package dircopy

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
)

// process is a child with its process group.
type process struct {
	pid  int
	done chan struct{}
	err  error // valid after done

	mu    sync.Mutex
	ended bool // the pid may be another's
}

// searchPath leaves out the relative entries of $PATH, because the standby's rsync starts programs among the app's files.
func searchPath() string {
	all := filepath.SplitList(os.Getenv("PATH"))
	all = slices.DeleteFunc(all, func(path string) bool { return !filepath.IsAbs(path) })
	return strings.Join(append(all, "/usr/bin", "/bin"), ":")
}

// start runs a command that dies with ctx and with the node.
func start(ctx context.Context, cmd *exec.Cmd) (*process, error) {
	cmd.Env = append(cmd.Env, "PATH="+searchPath(), "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}
	cmd.WaitDelay = 5 * time.Second
	p := &process{done: make(chan struct{})}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the end of this thread would kill the child
		defer runtime.UnlockOSThread()
		var err error
		samehost.OwnChild(func() int {
			if err = cmd.Start(); err == nil {
				p.pid = cmd.Process.Pid
			}
			return p.pid
		})
		started <- err
		if err == nil {
			p.await(ctx, cmd)
		}
	}()
	return p, <-started
}

func (p *process) await(ctx context.Context, cmd *exec.Cmd) {
	stop := context.AfterFunc(ctx, func() { p.signal(unix.SIGKILL) })
	defer stop()
	for unix.Waitid(unix.P_PID, p.pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
	p.signal(unix.SIGKILL) // its children
	p.mu.Lock()
	p.ended = true
	p.mu.Unlock()
	p.err = cmd.Wait()
	close(p.done)
}

func run(ctx context.Context, cmd *exec.Cmd) error {
	p, err := start(ctx, cmd)
	if err != nil {
		return err
	}
	<-p.done
	return p.err
}

func (p *process) signal(s unix.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		_ = unix.Kill(-p.pid, s)
	}
}

// family returns the process and its descendants.
func (p *process) family() []int { return procinfo.Descendants(p.pid, math.MaxInt) }

// demote takes the node's privileges from the processes. Errors mean that they have ended, or are low already.
func (p *process) demote(urgent bool) {
	const ioGroup, lowestBestEffort = 2, 2<<13 | 7 // the idle class could wait for ever
	for _, pid := range p.family() {
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte("500"), 0)
	}
	if urgent {
		_ = unix.Setpriority(unix.PRIO_PGRP, p.pid, 0)
		return
	}
	_ = unix.Setpriority(unix.PRIO_PGRP, p.pid, 19)
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, ioGroup, uintptr(p.pid), lowestBestEffort)
}

// activity returns a text that changes while the processes work.
func (p *process) activity() string {
	var all []string
	for _, pid := range p.family() {
		all = append(all, procinfo.Activity(pid))
	}
	return strings.Join(all, "")
}

// shortLine makes a text fit for a status. It keeps the end, where the cause is.
func shortLine(text string) string {
	line := []rune(strings.Join(strings.FieldsFunc(text, unicode.IsControl), " "))
	if len(line) > 300 {
		return string(line[:140]) + "..." + string(line[len(line)-140:])
	}
	return string(line)
}
