package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/regent/regent/tests/chaos/trace"
)

// noteFreezes asks the kernel about each process that has missed a tick.
func (r *recorder) noteFreezes(now trace.Instant) error {
	for fd, w := range r.by {
		if fd != int32(w.conn) || !w.said || w.frozen || now.Sub(w.tick) < 2*tickEvery || !isFrozen(w.pid) {
			continue
		}
		if err := r.drain(w); err != nil { // so any later message proves that it has run again
			return err
		}
		if w.frozen = isFrozen(w.pid); w.frozen {
			if err := r.write(trace.Line{At: trace.Now(), Proc: w.number, PID: w.pid, Tick: w.tick, Frozen: true}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *recorder) noteThaw(w *watched) error {
	if !w.frozen {
		return nil
	}
	w.frozen = false
	return r.write(trace.Line{At: trace.Now(), Proc: w.number, PID: w.pid, Thawed: true})
}

// isFrozen reports whether a node has frozen the process. The freeze of a whole host does not count.
func isFrozen(pid int) bool {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	_, own, _ := strings.Cut(string(text), "0::")
	if own = strings.TrimSpace(own); !strings.HasPrefix(filepath.Base(filepath.Dir(own)), "regent-") {
		return false
	}
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		asked, _ := os.ReadFile(filepath.Join(root, own, "cgroup.freeze"))
		events, _ := os.ReadFile(filepath.Join(root, own, "cgroup.events"))
		if string(asked) == "1\n" && strings.Contains(string(events), "frozen 1") {
			return true
		}
	}
	return false
}
