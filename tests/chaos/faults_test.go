//go:build linux

package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// apply replaces the whole nft table at once, so a partition is never half applied.
func (w *network) apply() error {
	var b strings.Builder
	b.WriteString("table bridge faults\ndelete table bridge faults\ntable bridge faults { chain f { type filter hook forward priority 0; policy accept;\n")
	for l, cut := range w.cuts {
		if cut {
			fmt.Fprintf(&b, "iifname p%d oifname p%d drop\n", l.from, l.to)
		}
	}
	for l, percent := range w.losses {
		fmt.Fprintf(&b, "iifname p%d oifname p%d numgen random mod 100 < %d drop\n", l.from, l.to, percent)
	}
	b.WriteString("}\n}\n")
	return w.hub.run(b.String(), "nft", "-f", "-")
}

// everybody returns all hosts except the observer's.
func (w *network) everybody() (all []int) {
	for _, h := range w.hosts[1:] {
		all = append(all, h.i)
	}
	return all
}

// cut drops everything that some hosts send to others.
func (w *network) cut(from, to []int) error {
	for _, i := range from {
		for _, j := range to {
			if i != j {
				w.cuts[link{i, j}] = true
			}
		}
	}
	return w.apply()
}

// pause stops the whole network. A node that still reached the observer would kill its frozen apps.
func (w *network) pause() error {
	all := append(w.everybody(), 0)
	return w.cut(all, all)
}

// between cuts two hosts off from each other.
func (w *network) between(i, j int) error {
	w.cuts[link{i, j}], w.cuts[link{j, i}] = true, true
	return w.apply()
}

// isolate cuts hosts off from all others, but not from the observer. The observer carries no data
// between them.
func (w *network) isolate(hosts ...int) error {
	others := slices.DeleteFunc(w.everybody(), func(i int) bool { return slices.Contains(hosts, i) })
	for _, i := range hosts {
		for _, j := range others {
			w.cuts[link{i, j}], w.cuts[link{j, i}] = true, true
		}
	}
	return w.apply()
}

// lose drops this percentage of all frames.
func (w *network) lose(percent int) error {
	for _, i := range w.everybody() {
		for _, j := range w.everybody() {
			if i != j {
				w.losses[link{i, j}] = percent
			}
		}
	}
	return w.apply()
}

// heal ends all faults of the network.
func (w *network) heal() error {
	clear(w.cuts)
	clear(w.losses)
	for _, wire := range w.wires {
		wire.Delay.Store(0)
		wire.Jitter.Store(0)
	}
	return w.apply()
}

// delay delays every frame between a host and the switch. So a frame from host
// to host is delayed twice.
func (w *network) delay(each, jitter time.Duration) {
	for _, wire := range w.wires[1:] {
		wire.Delay.Store(int64(each))
		wire.Jitter.Store(int64(jitter))
	}
}

// freeze stops every process of the host at the same moment, or lets them continue. Frozen
// processes can still be killed.
func (h *host) freeze(on bool) error {
	h.still.Lock()
	defer h.still.Unlock()
	h.froze = on
	state := "0"
	if on {
		state = "1"
	}
	if err := os.WriteFile(filepath.Join(h.cgroup, "cgroup.freeze"), []byte(state), 0); err != nil {
		return fmt.Errorf("freeze %s: %w", h.name, err)
	}
	if !on {
		return nil
	}
	if !wait.Within(5*time.Second, func() bool {
		text, err := os.ReadFile(filepath.Join(h.cgroup, "cgroup.events"))
		return err == nil && strings.Contains(string(text), "frozen 1")
	}) {
		return fmt.Errorf("%s does not freeze", h.name)
	}
	return nil
}

// pids returns the processes in the host's cgroup and its child cgroups, except
// the host's init process.
func (h *host) pids() (pids []int) {
	_ = filepath.WalkDir(h.cgroup, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() != "cgroup.procs" {
			return nil
		}
		text, _ := os.ReadFile(path)
		for f := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(f); err == nil && pid != h.init.Process.Pid {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	return pids
}

// powerOff kills every process of the host, except its init process. It repeats
// this to catch processes that were forked in the meantime.
func (h *host) powerOff() {
	for range 3 {
		for _, pid := range h.pids() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}
