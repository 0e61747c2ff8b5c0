//go:build linux

package chaos

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/chaos/trace"
)

// recorder runs the process that observes the apps, and collects its
// observations.
type recorder struct {
	socket string
	cmd    *exec.Cmd
	stdin  io.Closer
	birth  *thread
	done   chan struct{}

	mu   sync.Mutex
	cast trace.Cast
}

// newRecorder starts the recorder with real-time priority. On a busy machine it would otherwise see
// the end of a process too late.
func newRecorder(dir string) (*recorder, error) {
	r := &recorder{socket: filepath.Join(dir, "recorder"), done: make(chan struct{})}
	var err error
	if r.birth, err = newThread(0); err != nil {
		return nil, err
	}
	r.cmd = exec.Command(stagehand(), "recorder", r.socket)
	r.cmd.Stderr = os.Stderr
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if r.stdin, err = r.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := r.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	r.birth.do(func() {
		err = unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 50}, 0)
		if err == nil {
			err = r.cmd.Start()
		}
	})
	if err != nil {
		return nil, fmt.Errorf("start the recorder: %w", err)
	}
	lines := bufio.NewScanner(out)
	if !lines.Scan() {
		return nil, fmt.Errorf("the recorder says nothing: %w", lines.Err())
	}
	go r.read(lines)
	return r, nil
}

func (r *recorder) read(lines *bufio.Scanner) {
	defer close(r.done)
	for lines.Scan() {
		var l trace.Line
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			panic(fmt.Sprintf("line of the recorder %q: %v", lines.Text(), err)) // our own program wrote the line, so this is a bug
		}
		r.mu.Lock()
		r.cast.Add(l)
		r.mu.Unlock()
	}
}

// instances returns copies of all instances of an app, or of all apps, in the order in which they
// began.
func (r *recorder) instances(app string) (all []*trace.Instance) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, in := range r.cast.All() {
		if app == "" || in.App == app {
			c := *in
			c.Procs = slices.Clone(in.Procs)
			all = append(all, &c)
		}
	}
	return all
}

// alive returns the instances with a living process.
func (r *recorder) alive(app string) []*trace.Instance { return living(r.instances(app)) }

func living(all []*trace.Instance) []*trace.Instance {
	return slices.DeleteFunc(slices.Clone(all), func(in *trace.Instance) bool { return in.End() != 0 })
}

// close must be called when no app runs any more.
func (r *recorder) close() {
	_ = r.stdin.Close()
	<-r.done
	_ = r.cmd.Wait()
	r.birth.close()
	_ = os.Remove(r.socket)
}
