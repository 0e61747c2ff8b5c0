// Package cgroup creates, limits, freezes and kills the kernel's control groups. No other package names their files.
package cgroup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Dir is the directory of a cgroup. It is of version 2, except in a Limiter. A process can leave its process
// group (setsid), but not its cgroup. The empty Dir means that there is none, and acts like a missing one.
type Dir string

// Root is where systemd mounts the cgroups.
const Root Dir = "/sys/fs/cgroup"

// Child returns a cgroup below d. It need not exist.
func (d Dir) Child(path string) Dir {
	if d == "" {
		return ""
	}
	return Dir(filepath.Join(string(d), path))
}

// Parent returns the cgroup above d.
func (d Dir) Parent() Dir { return Dir(filepath.Dir(string(d))) }

// Name returns the last part of the path.
func (d Dir) Name() string { return filepath.Base(string(d)) }

// Create makes the cgroup. Its parent must exist.
func (d Dir) Create(mode fs.FileMode) error { return os.Mkdir(string(d), mode) }

// Remove removes the cgroup and its children, if they are empty.
func (d Dir) Remove() {
	if d == "" || d.RemoveLeaf() == nil {
		return
	}
	for _, child := range d.Children() {
		child.Remove()
	}
	for range 20 { // the kernel may need a moment to notice that the last process has ended
		if err := d.RemoveLeaf(); err == nil || errors.Is(err, fs.ErrNotExist) {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// RemoveLeaf tries once to remove a cgroup that has no children. It does not wait.
func (d Dir) RemoveLeaf() error { return os.Remove(string(d)) }

// Children returns the cgroups directly below d.
func (d Dir) Children() (all []Dir) {
	entries, _ := os.ReadDir(string(d))
	for _, e := range entries {
		if e.IsDir() {
			all = append(all, d.Child(e.Name()))
		}
	}
	return all
}

// Descendants returns all cgroups below d, parents first.
func (d Dir) Descendants() []Dir {
	return slices.DeleteFunc(d.tree(), func(c Dir) bool { return c == d })
}

// tree returns the cgroup and those below it, parents first. It is empty if the cgroup is missing.
func (d Dir) tree() (all []Dir) {
	_ = filepath.WalkDir(string(d), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			all = append(all, Dir(path))
		}
		return nil
	})
	return all
}

// CountDescendants is cheaper than Descendants, and tells a failure from an empty result.
func (d Dir) CountDescendants() (n int, _ error) {
	stat, err := d.readFile("cgroup.stat")
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscanf(stat, "nr_descendants %d\n", &n)
	return n, err
}

// depthFile is how a freeze of Containers forbids new cgroups. ForbidChildren uses another file, so no thaw can undo it.
const depthFile = "cgroup.max.depth"

// ForbidChildren keeps everybody from creating a cgroup below d.
func (d Dir) ForbidChildren() { _ = d.write("cgroup.max.descendants", 0) }

// AllowChildren undoes ForbidChildren, and the ban that a freeze of Containers may have left.
func (d Dir) AllowChildren() {
	_ = d.write("cgroup.max.descendants", "max")
	_ = d.write(depthFile, "max")
}

// Add moves a process into the cgroup.
func (d Dir) Add(pid int) error { return d.write("cgroup.procs", pid) }

// Members returns the processes that are directly in the cgroup.
func (d Dir) Members() []int { return d.ids("cgroup.procs") }

// Processes returns the processes in the cgroup and below it. Process 1 is never among them.
func (d Dir) Processes() []int { return d.idsInTree("cgroup.procs") }

// Empty reports whether the cgroup has no living process. Zombies don't count. A missing cgroup is
// empty.
func (d Dir) Empty() bool {
	events, err := d.events()
	return errors.Is(err, fs.ErrNotExist) || err == nil && strings.Contains(events, "populated 0")
}

// Kill sends SIGKILL to everything in the cgroup and in its children.
func (d Dir) Kill() {
	if d == "" {
		return
	}
	// In another mount namespace the path may be an ordinary directory.
	if err := d.write("cgroup.kill", 1); err != nil && d.IsOwn() {
		d.killEach()
	}
	liftCPULimit(d.LimiterName())
}

// killEach stands in for cgroup.kill, which came with Linux 5.14. The freezer (Linux 5.2) keeps the processes from forking
// meanwhile. A process may still escape one call, so callers repeat the kill until Empty().
func (d Dir) killEach() {
	_ = d.freeze()
	for _, c := range d.tree() {
		for _, pid := range c.Members() {
			if p, err := os.FindProcess(pid); err == nil {
				_ = p.Kill()
				_ = p.Release()
			}
		}
	}
	_ = d.thaw()
}

// CanFreeze reports whether the cgroup exists, and the kernel can freeze it. Box, Slice, Containers and Lid do that.
func (d Dir) CanFreeze() bool { return d.freezeOrder() != "" }

// freezeOrder is "1" after freeze(), "0" after thaw(), and empty if that is unknown. The processes follow a moment later.
func (d Dir) freezeOrder() string { return d.read("cgroup.freeze") }

func (d Dir) freeze() error { return d.write("cgroup.freeze", 1) }

func (d Dir) thaw() error { return d.write("cgroup.freeze", 0) }

func (d Dir) events() (string, error) { return d.readFile("cgroup.events") }

// reports is false after an error.
func (d Dir) reports(event string) bool {
	events, _ := d.events()
	return strings.Contains(events, event)
}

func (d Dir) ids(file string) (ids []int) {
	for word := range strings.FieldsSeq(d.read(file)) {
		if id, _ := strconv.Atoi(word); id > 0 { // 0: the process is in another PID namespace
			ids = append(ids, id)
		}
	}
	return ids
}

func (d Dir) idsInTree(file string) (ids []int) {
	for _, c := range d.tree() {
		ids = append(ids, c.ids(file)...)
	}
	return withoutInit(ids)
}

func withoutInit(ids []int) []int {
	return slices.DeleteFunc(ids, func(id int) bool { return id == 1 })
}

// file returns the path of a file of the cgroup. For the empty Dir that is the empty path, which never exists.
func (d Dir) file(name string) string { return string(d.Child(name)) }

func (d Dir) readFile(name string) (string, error) {
	text, err := os.ReadFile(d.file(name))
	return string(text), err
}

// read returns the content of a file without the space around it, or "" after an error.
func (d Dir) read(name string) string {
	text, _ := d.readFile(name)
	return strings.TrimSpace(text)
}

// write writes to an existing file, and never creates one.
func (d Dir) write(name string, value any) error {
	f, err := os.OpenFile(d.file(name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	closeErr := f.Close()
	return cmp.Or(err, closeErr)
}
