package osproc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
)

func (programBody) freezer(c *child, hasPauses bool) run.Freezer {
	dir := c.group.Cgroup
	switch {
	case !dir.CanFreeze():
		return nil
	case hasPauses: // they freeze and thaw the cgroup itself, so the box must be below it
		return programFreezer{cgroup.Slice(dir), dir, c.group.PGID}
	}
	return programFreezer{cgroup.Box(dir), dir, c.group.PGID}
}

// programFreezer freezes the cgroup of a command.
type programFreezer struct {
	run.Freezer
	cgroup cgroup.Dir
	group  int
}

func (f programFreezer) Processes() []int { return f.cgroup.Processes() }

// Freeze must reach all that a kill would reach.
func (f programFreezer) Freeze(ctx context.Context) error {
	if err := haltWithLogins(ctx, f.cgroup, func() error { return f.freezeGroup(ctx) }); err != nil {
		return err
	}
	if slice, ok := f.Freezer.(cgroup.Slice); ok { // a process that the node has just moved back is not in the box
		return slice.Check()
	}
	return nil
}

func (f programFreezer) Check() error {
	if err := checkLogins(f.cgroup); err != nil {
		return err
	}
	return f.Freezer.Check()
}

// Thaw fails for a process in a login, because that one has a pending SIGSTOP.
func (f programFreezer) Thaw() error {
	if err := checkLogins(f.cgroup); err != nil {
		return err
	}
	return f.Freezer.Thaw()
}

func (f programFreezer) freezeGroup(ctx context.Context) error {
	if err := f.Freezer.Freeze(ctx); err != nil {
		return err
	}
	members, err := samehost.Members(f.group)
	frozen := f.Processes()
	for _, p := range members {
		if !slices.Contains(frozen, p.PID) {
			return fmt.Errorf("process %d has left the app's cgroup", p.PID)
		}
	}
	return err
}

func (b unitBody) freezer(*child, bool) run.Freezer {
	if b.Kind != service.Daemon || !systemdHasFreezer() {
		return nil
	}
	return unitFreezer{cgroup.Slice(samehost.Unit(b.Unit).Cgroup()), b.Unit}
}

// systemdHasFreezer asks a slice that always exists. Those of regent appear only with the first start.
func systemdHasFreezer() bool { return cgroup.Root.Child("system.slice").CanFreeze() }

// unitFreezer freezes the processes of a service, and keeps systemd from starting others. The stand-in runs on.
type unitFreezer struct {
	cgroup.Slice
	name string
}

func (f unitFreezer) Freeze(ctx context.Context) error {
	if err := unit.Bolt(f.name); err != nil {
		return err
	}
	if err := haltWithLogins(ctx, f.service(), func() error { return f.Slice.Freeze(ctx) }); err != nil {
		return err
	}
	if err := f.Check(); err != nil {
		return err
	}
	return cgroup.Dir(f.Slice).CheckGroups()
}

func (f unitFreezer) service() cgroup.Dir { return samehost.Unit(f.name).Service() }

// Check gives the unit up at a stop or a restart through systemd. A restart may have passed the gate before the bolt.
func (f unitFreezer) Check() error {
	if unit.Interruption(f.name) != "" {
		return errors.New("its unit was stopped through systemd while the node had no lease")
	}
	if err := checkLogins(f.service()); err != nil {
		return err
	}
	return f.Slice.Check()
}

func (f unitFreezer) Processes() []int { return cgroup.Dir(f.Slice).Processes() }

func (f unitFreezer) Deputize(ctx context.Context) error { return unit.Deputize(ctx, f.name) }

func (f unitFreezer) Thaw() error {
	if err := checkLogins(f.service()); err != nil { // see programFreezer.Thaw
		return err
	}
	unit.Unbolt(f.name)
	return f.Slice.Thaw()
}

func (b projectBody) freezer(*child, bool) run.Freezer {
	if !systemdHasFreezer() {
		return nil
	}
	return projectFreezer{&cgroup.Containers{Dir: samehost.Unit(b.Unit).Cgroup(), Spared: compose.Sentry(b.Unit)}, b.Unit}
}

// projectFreezer freezes the containers of a project. The stand-in and the sentry run on.
type projectFreezer struct {
	*cgroup.Containers
	name string
}

func (f projectFreezer) Freeze(ctx context.Context) error {
	freezing := f.Containers.Freeze(ctx)
	checking := f.Check() // also after an error, because it notes the freeze
	if err := cmp.Or(freezing, checking); err != nil {
		return err
	}
	return f.Dir.CheckGroups()
}

func (f projectFreezer) Check() error {
	checking := f.Containers.Check()
	noting := compose.NoteFreeze(f.name) // also after an error: the containers have been frozen
	return cmp.Or(checking, noting)
}
