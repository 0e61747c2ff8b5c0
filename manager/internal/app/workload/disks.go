package workload

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// disks are the key "mount".
type disks struct{ Definition }

func disksOf(d Definition) []Resource {
	if len(d.Mounts) == 0 {
		return nil
	}
	return []Resource{disks{d}}
}

func (disks) Refusal() error { return mount.Refusal() }

func (d disks) Problems() (all Problems) {
	needs := mount.Needs{ForUnit: d.Unit != "" && d.NodeRun != "", ComesLater: d.groupMayAttach(), Hurry: d.Hurry}
	for _, m := range d.Mounts {
		all = append(all, unusableIf(mount.Check(m, needs), "mount", m.Path)...)
	}
	return all
}

// groupMayAttach reports whether an earlier app of the group may provide a device. Such an app must also take it away again.
func (d disks) groupMayAttach() bool {
	group := d.Config.Together(d.Name)
	return slices.ContainsFunc(group[:max(slices.Index(group, d.Name), 0)], func(name policy.App) bool {
		earlier, ok := d.Config.App(name)
		return ok && (earlier.IsOneshot() || len(earlier.Cleanup.Command) > 0)
	})
}

func (d disks) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	return d.on(h).Take(i, s)
}

func (d disks) on(h Host) mount.Disks {
	return mount.Disks{
		App: d.App, GroupsFile: h.Guard.Groups.Path(), Deadline: h.Deadline, Log: h.Log,
		Remark: func(t trouble.Trouble) {
			h.Remark(t.About(d.Name))
		},
	}
}

// UnguardedDisks returns the devices that nothing protects if all processes of the node die together.
func (w Workload) UnguardedDisks() (devices []string) {
	for _, m := range w.def.Mounts {
		if w.def.Config.Watchdog == "" && mount.LacksMMP(m) {
			devices = append(devices, m.Device)
		}
	}
	return devices
}

// withUnmount makes a failed unmount a failed cleanup, which "regent reset" repeats.
type withUnmount struct {
	command run.Cleanup // may be nil
	disks   mount.Disks
}

func (c withUnmount) Arrange(i *run.Instance, s run.Start) (func() error, error) {
	if c.command == nil {
		return nil, nil
	}
	return c.command.Arrange(i, s)
}

func (c withUnmount) Retry() (err error) {
	if c.command != nil {
		err = c.command.Retry()
	}
	unmountErr := c.disks.Retry() // also after a failed command
	return cmp.Or(err, unmountErr)
}

// buildCleanup is newCleanup, with the unmount. A disk that has left the configuration may still be mounted.
func (s *site) buildCleanup(earlier run.Cleanup) (_ run.Cleanup, failure error) {
	c, needed := earlier.(withUnmount)
	if !needed {
		c.command = earlier
	}
	c.disks = disks{s.def}.on(s.Host)
	var why string
	c.command, why = newCleanup(s.def.offDisks(), c.command, s.Guard.Groups.Path(), s.cleanupOutput, s.excerptsOf(s.def))
	if why != "" {
		failure = errors.New(why)
	}
	if err := c.disks.Leftover(); err != nil && !needed {
		return c, cmp.Or(failure, err)
	}
	if needed || len(s.def.Mounts) > 0 {
		return c, failure
	}
	return c.command, failure
}

// disksAtStart returns the disks of the app, and of the apps that start earlier in its group.
func (d Definition) disksAtStart() []config.Mount {
	mounts, group := d.Mounts, d.Config.Together(d.Name)
	for _, name := range group[:max(slices.Index(group, d.Name), 0)] {
		if earlier, ok := d.Config.App(name); ok {
			mounts = slices.Concat(mounts, earlier.Mounts)
		}
	}
	return mounts
}

// onDisk reports whether a file lies on one of disksAtStart.
func (d Definition) onDisk(file string) bool {
	return slices.ContainsFunc(d.disksAtStart(), func(m config.Mount) bool { return m.Contains(file) })
}

// offDisks returns the definition for the cleanup and the check "eligible", which must work without the disks.
func (d Definition) offDisks() Definition {
	if d.Dir != "" && d.onDisk(d.Dir) {
		d.Dir = "/"
	}
	return d
}

// unlessOnDisks leaves out the files that only the owner can see.
func (d Definition) unlessOnDisks(all Problems) Problems {
	return slices.DeleteFunc(all, func(p Problem) bool {
		file, hasPath := errors.AsType[*fs.PathError](p.Err)
		return hasPath && d.onDisk(file.Path) && !(d.Runs && mount.Holds(file.Path))
	})
}
