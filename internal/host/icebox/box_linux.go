package icebox

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
)

// Box is the directory of a cgroup (version 2) that only regent manages. It includes the cgroups below it.
type Box string

// Works reports whether the cgroup exists, and the kernel can freeze it.
func (b Box) Works() bool { return b != "" && b.read("cgroup.freeze") != "" }

// Freeze returns when no process of the cgroup runs or is inside a system call.
func (b Box) Freeze(ctx context.Context) error {
	if err := b.write("cgroup.freeze", "1"); err != nil {
		return err
	}
	for pause := 200 * time.Microsecond; !strings.Contains(b.read("cgroup.events"), "frozen 1"); pause = min(2*pause, 4*time.Millisecond) {
		if !async.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
	return b.Check()
}

// Check fails if the cgroup is not frozen. It sends SIGSTOP again, because anybody's SIGCONT removes that signal.
func (b Box) Check() error {
	if b.read("cgroup.freeze") != "1" {
		return errors.New("somebody else has thawed its cgroup")
	}
	for _, thread := range b.list("cgroup.threads") { // a signal to the process would let its other threads run for a moment
		_, _, _ = unix.Syscall(unix.SYS_TKILL, uintptr(thread), uintptr(unix.SIGSTOP), 0)
	}
	return nil
}

// Thaw lets the processes run again. They have never stopped, so their parents notice nothing.
func (b Box) Thaw() error {
	for _, pid := range b.Processes() {
		_ = unix.Kill(pid, unix.SIGCONT)
	}
	return b.write("cgroup.freeze", "0")
}

// Processes returns the processes in the box.
func (b Box) Processes() []int { return b.list("cgroup.procs") }

func (b Box) list(file string) (ids []int) {
	for _, c := range b.tree() {
		ids = append(ids, c.ids(file)...)
	}
	return ids
}

// tree returns the cgroup and those below it, parents first.
func (b Box) tree() (all []Box) {
	_ = filepath.WalkDir(string(b), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			all = append(all, Box(path))
		}
		return nil
	})
	return all
}

func (b Box) ids(file string) []int {
	return slices.DeleteFunc(procinfo.PIDsIn(filepath.Join(string(b), file)), func(id int) bool { return id == 1 })
}

func (b Box) read(file string) string {
	text, _ := os.ReadFile(filepath.Join(string(b), file))
	return strings.TrimSpace(string(text))
}

func (b Box) write(file, value string) error {
	f, err := os.OpenFile(filepath.Join(string(b), file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return cmp.Or(err, f.Close())
}
