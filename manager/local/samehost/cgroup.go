package samehost

// Which cgroups has a node? Each run of a node has one, with a numbered child for each instance.

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/policy"
)

const cgroupPrefix = "regent-"

// CreateCgroup creates the cgroup for a run of a node. It lies below the cgroup in which the node was started.
func CreateCgroup(id policy.Nonce) (cgroup.Dir, error) {
	const none = "no cgroups to put apps in"
	c := cgroup.Home().Child(cgroupPrefix + string(id))
	if c == "" {
		return "", errors.New(none + ": cgroups of version 2 are not mounted")
	}
	if err := c.Create(0o700); err != nil {
		return "", fmt.Errorf(none+": %w", err)
	}
	if !c.IsOwn() {
		c.Remove()
		return "", fmt.Errorf(none+": %s is not a cgroup of this user", c)
	}
	return c, nil
}

var cgroupCount atomic.Uint64

func nextCgroupName() string { return fmt.Sprint(cgroupCount.Add(1)) }

// CreateInstanceCgroup creates the cgroup for one instance, if the run of the node has one.
func CreateInstanceCgroup(run cgroup.Dir) (cgroup.Dir, error) {
	if run == "" {
		return "", nil
	}
	c := run.Child(nextCgroupName())
	if err := c.Create(0o700); err != nil {
		return "", err
	}
	return c, nil
}

// isCgroupOf reports whether c is empty or was made by CreateInstanceCgroup for this run of a node.
func isCgroupOf(id policy.Nonce, c cgroup.Dir) bool {
	if c == "" {
		return true
	}
	parent := c.Parent()
	_, err := strconv.ParseUint(c.Name(), 10, 64)
	return err == nil && filepath.IsAbs(string(parent)) && parent.Child(c.Name()) == c &&
		parent.Name() == cgroupPrefix+string(id) && parent.IsOwn()
}

// RemoveCgroups removes the empty cgroups of a run of a node from all trees, and frees their marks.
func RemoveCgroups(id policy.Nonce) {
	logins.ReleaseMarksBelow(cgroupPrefix + string(id))
	cgroup.RemoveFromAllTrees(cgroupPrefix + string(id))
}

func cgroupLimits(l policy.Limits) cgroup.Limits {
	return cgroup.Limits{Memory: int64(l.Memory), CPU: l.CPU, Tasks: l.Tasks}
}

// MakeRoomForLimits must be called before the node starts other processes: see cgroup.MakeRoomFor.
func MakeRoomForLimits(l policy.Limits) { cgroup.MakeRoomFor(cgroupLimits(l)) }

// MakeRoomForRestart undoes MakeRoomForLimits when a dead node's apps are gone, but its warden still runs. systemd can start no
// process in a cgroup that limits its children (219/CGROUP). The kernel refuses this while another node has limits there.
func MakeRoomForRestart(id policy.Nonce) {
	if cgroup.IsInLeaf() {
		RemoveCgroups(id)
		cgroup.Home().DisableControllers()
	}
}

// NewLimiter chooses the name of an instance's cgroups; Create makes them. The Nonce identifies this run
// of the node. The instance's cgroup may be empty.
func NewLimiter(l policy.Limits, id policy.Nonce, instance cgroup.Dir) cgroup.Limiter {
	name := instance.LimiterName()
	if instance == "" {
		name = filepath.Join(cgroupPrefix+string(id), nextCgroupName())
	}
	isProtected := func() bool { return Protection() != nil }
	return cgroup.Limiter{Limits: cgroupLimits(l), Name: name, FavorsLeaf: isProtected, Explain: explainLimit}
}

// limitKeys has the configuration key that each controller enforces.
var limitKeys = map[cgroup.Controller]string{cgroup.Memory: "limits.memory", cgroup.CPU: "limits.cpu", cgroup.Tasks: "limits.tasks"}

func explainLimit(c cgroup.Controller, err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok { // status has no room for the whole path
		path.Path = "cgroup " + filepath.Base(path.Path)
	}
	return fmt.Errorf("can't enforce %s: %w. Give the node a cgroup of its own (systemd: Delegate=yes)", limitKeys[c], err)
}
