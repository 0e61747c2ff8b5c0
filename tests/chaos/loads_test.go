//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/kit/wait"
)

// stall freezes some volumes while f runs.
func (c *cluster) stall(volumes []*volume, f func()) {
	c.t.Helper()
	for _, v := range volumes {
		c.must(v.freeze(true))
		defer func() { c.must(v.freeze(false)) }()
	}
	f()
}

// flood writes a large file to the volume of a host, as a backup would, and removes it.
func (c *cluster) flood(h *host, megabytes int) {
	c.t.Helper()
	var room unix.Statfs_t
	c.must(unix.Statfs(c.dir, &room))
	if room.Bavail*uint64(room.Bsize) < 2*volumeSize {
		c.t.Skipf("SKIPPED: needs %d GB of free space in %s", 2*volumeSize>>30, c.dir)
	}
	file := filepath.Join(h.volume.dir, "backup")
	dd := exec.Command("sh", "-c", `dd if=/dev/zero of="$0" bs=1M count=$1 conv=fsync status=none && rm "$0"`, file, strconv.Itoa(megabytes))
	dd.Stderr = os.Stderr
	c.must(h.start(dd))
	c.must(dd.Wait())
}

// spin keeps all processors busy from a host, until stop is called.
func (c *cluster) spin(h *host) (stop func()) {
	c.t.Helper()
	var all []*exec.Cmd
	for range 4 * runtime.NumCPU() {
		cmd := exec.Command("sh", "-c", "while :; do :; done")
		c.must(h.start(cmd))
		all = append(all, cmd)
	}
	return func() {
		for _, cmd := range all {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	}
}

// limits are the files that limit a node's memory and its reads, in cgroups of version 1 or 2.
type limits struct {
	usage, memory, reads string
	noMemory             string // the value of memory for no limit
	slow, fast           string // values of reads, after the number of the device
}

// confine prepares a node for [cluster.starve]. The node gets its own copy of the program, on its volume.
// The kernel charges a page to the cgroup that reads it first, so no page of the copy may be cached.
func confine(c *cluster, m *member) {
	c.t.Helper()
	text, err := os.ReadFile(m.program)
	c.must(err)
	name := "regent-" + m.host.name
	f, err := os.OpenFile(filepath.Join(m.host.volume.root, name), os.O_CREATE|os.O_WRONLY, 0o700)
	c.must(err)
	_, err = f.Write(text)
	c.must(errors.Join(err, f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()))
	m.program = filepath.Join(m.host.volume.dir, name)

	in := filepath.Join
	m.limits = limits{in(m.host.cgroup, "memory.current"), in(m.host.cgroup, "memory.max"), in(m.host.cgroup, "io.max"), "max", "riops=50", "riops=max"}
	_, errMemory := os.Stat(m.limits.memory)
	if _, errReads := os.Stat(m.limits.reads); errMemory == nil && errReads == nil {
		return
	}
	memory, blkio := c.oldCgroup(m, "memory"), c.oldCgroup(m, "blkio")
	m.limits = limits{in(memory, "memory.usage_in_bytes"), in(memory, "memory.limit_in_bytes"), in(blkio, "blkio.throttle.read_iops_device"), "-1", "50", "0"}
	m.prefix = []string{"sh", "-c", `echo 0 >"$0/cgroup.procs" && echo 0 >"$1/cgroup.procs" && shift && exec "$@"`, memory, blkio}
}

// oldCgroup makes a cgroup of version 1. It lies below the test's own cgroup, so the test's limits still apply.
func (c *cluster) oldCgroup(m *member, controller string) string {
	c.t.Helper()
	all, err := os.ReadFile("/proc/self/cgroup")
	c.must(err)
	own := regexp.MustCompile(`(?m)^\d+:` + controller + `:(.*)$`).FindSubmatch(all)
	if own == nil {
		c.t.Skip("SKIPPED: needs cgroups that limit memory and reads")
	}
	dir := filepath.Join("/sys/fs/cgroup", controller, string(own[1]), filepath.Base(m.host.cgroup))
	if _, err := c.keep("cgroup", dir); err != nil {
		c.t.Skipf("SKIPPED: needs cgroups that limit memory and reads: %v", err)
	}
	return dir
}

// command prepares a program to run in the node's cgroups.
func (m *member) command(program string, args ...string) *exec.Cmd {
	all := slices.Concat(m.prefix, []string{program}, args)
	return exec.Command(all[0], all[1:]...)
}

// starve lets another program use up the memory of a confined node, until the OOM killer ends that
// program. Meanwhile the node's disk does only 50 reads per second, like a busy hard disk.
func (c *cluster) starve(m *member) {
	c.t.Helper()
	const spare = 32 << 20
	set := func(file, value string) { c.must(os.WriteFile(file, []byte(value), 0)) }
	text, err := os.ReadFile(m.limits.usage)
	c.must(err)
	used, err := strconv.Atoi(strings.TrimSpace(string(text)))
	c.must(err)
	set(m.limits.memory, strconv.Itoa(used+spare))
	defer set(m.limits.memory, m.limits.noMemory)
	set(m.limits.reads, m.host.volume.number+" "+m.limits.slow)
	defer set(m.limits.reads, m.host.volume.number+" "+m.limits.fast)

	leak := m.command(stagehand(), "leak")
	leak.Stderr = os.Stderr
	c.must(m.host.start(leak))
	// A machine can thrash for a long time before the OOM killer acts.
	defer time.AfterFunc(wait.Patience, func() { _ = leak.Process.Kill() }).Stop()
	_ = leak.Wait()
	if status, _ := leak.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
		c.must(fmt.Errorf("the memory of %s did not run out: %v", m.name, leak.ProcessState))
	}
}
