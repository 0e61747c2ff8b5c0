package samehost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

// Cgroup is the directory of a cgroup (version 2). Each run of a node has one, with a numbered child
// for each instance. A process can leave its process group (setsid), but not its cgroup. The empty
// Cgroup means that there is none, and its methods do nothing.
type Cgroup string

const cgroupPrefix = "regent-"

// CreateCgroup creates the cgroup for a run of a node. It lies below the cgroup in which the node was started.
func CreateCgroup(id policy.Nonce) (Cgroup, error) {
	const none = "no cgroups to put apps in"
	if version2.home() == "" {
		return "", errors.New(none + ": cgroups of version 2 are not mounted")
	}
	c := Cgroup(filepath.Join(version2.home(), cgroupPrefix+string(id)))
	if err := os.Mkdir(string(c), 0o700); err != nil {
		return "", fmt.Errorf(none+": %w", err)
	}
	if !isOwnCgroup(string(c)) {
		c.Remove()
		return "", fmt.Errorf(none+": %s is not a cgroup of this user", c)
	}
	return c, nil
}

// readText returns the content of a file without the space around it, or "" after an error.
func readText(path string) string {
	content, _ := os.ReadFile(path)
	return strings.TrimSpace(string(content))
}

var cgroupCount atomic.Uint64

// NewChild creates the cgroup for one instance.
func (c Cgroup) NewChild() (Cgroup, error) {
	if c == "" {
		return "", nil
	}
	dir := filepath.Join(string(c), fmt.Sprint(cgroupCount.Add(1)))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	return Cgroup(dir), nil
}

// belongsTo reports whether c is empty or was made by NewChild for this run of a node.
func (c Cgroup) belongsTo(id policy.Nonce) bool {
	if c == "" {
		return true
	}
	parent, name := filepath.Dir(string(c)), filepath.Base(string(c))
	_, err := strconv.ParseUint(name, 10, 64)
	return err == nil && filepath.IsAbs(parent) && filepath.Join(parent, name) == string(c) &&
		filepath.Base(parent) == cgroupPrefix+string(id) && isOwnCgroup(parent)
}

// Kill sends SIGKILL to everything in the cgroup and in its children.
func (c Cgroup) Kill() {
	if c != "" {
		// In another mount namespace the path may be an ordinary directory.
		if err := writeValue(c.file("cgroup.kill"), 1); err != nil && isOwnCgroup(string(c)) {
			c.killEach()
		}
		liftCPULimit(c.name())
	}
}

// killEach stands in for cgroup.kill, which came with Linux 5.14. The freezer (Linux 5.2) keeps the processes from forking
// meanwhile. A process may still escape one call, so callers repeat the kill until Empty().
func (c Cgroup) killEach() {
	_ = writeValue(c.file("cgroup.freeze"), 1)
	_ = filepath.WalkDir(string(c), func(path string, _ fs.DirEntry, _ error) error {
		if filepath.Base(path) == "cgroup.procs" {
			for _, pid := range procinfo.PIDsIn(path) {
				if p, err := os.FindProcess(pid); err == nil {
					_, _ = p.Kill(), p.Release()
				}
			}
		}
		return nil
	})
	_ = writeValue(c.file("cgroup.freeze"), 0)
}

// Add moves a process into the cgroup.
func (c Cgroup) Add(pid int) error { return writeValue(c.file("cgroup.procs"), pid) }

func (c Cgroup) file(name string) string { return filepath.Join(string(c), name) }

// Empty reports whether the cgroup has no living process. Zombies don't count. A missing cgroup is
// empty.
func (c Cgroup) Empty() bool {
	if c == "" {
		return true
	}
	text, err := os.ReadFile(c.file("cgroup.events"))
	return errors.Is(err, fs.ErrNotExist) || err == nil && strings.Contains(string(text), "populated 0")
}

// Remove removes the cgroup and its children, if they are empty.
func (c Cgroup) Remove() {
	if c == "" || os.Remove(string(c)) == nil {
		return
	}
	entries, _ := os.ReadDir(string(c))
	for _, e := range entries {
		if e.IsDir() {
			Cgroup(filepath.Join(string(c), e.Name())).Remove()
		}
	}
	for range 20 { // the kernel may need a moment to notice that the last process has ended
		if err := os.Remove(string(c)); err == nil || errors.Is(err, fs.ErrNotExist) {
			return
		}
		time.Sleep(time.Millisecond)
	}
}
