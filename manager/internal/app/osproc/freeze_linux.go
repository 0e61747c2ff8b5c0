package osproc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/regent/regent/internal/host/icebox"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
)

func (programBody) freezer(c *child, hasPauses bool) run.Freezer {
	box := icebox.Box(c.group.Cgroup)
	switch {
	case !box.Works():
		return nil
	case hasPauses: // they freeze and thaw the cgroup itself, so the box must be below it
		return programFreezer{icebox.Slice(box), box, c.group.PGID}
	}
	return programFreezer{box, box, c.group.PGID}
}

// programFreezer freezes the cgroup of a command.
type programFreezer struct {
	run.Freezer
	cgroup icebox.Box
	group  int
}

func (f programFreezer) Processes() []int { return f.cgroup.Processes() }

// Freeze must reach all that a kill would reach.
func (f programFreezer) Freeze(ctx context.Context) error {
	if err := haltWithLogins(ctx, samehost.Cgroup(f.cgroup), func() error { return f.freezeGroup(ctx) }); err != nil {
		return err
	}
	if slice, ok := f.Freezer.(icebox.Slice); ok { // a process that the node has just moved back is not in the box
		return slice.Check()
	}
	return nil
}

func (f programFreezer) Check() error {
	if err := checkLogins(samehost.Cgroup(f.cgroup)); err != nil {
		return err
	}
	return f.Freezer.Check()
}

// Thaw fails for a process in a login, because that one has a pending SIGSTOP.
func (f programFreezer) Thaw() error {
	if err := checkLogins(samehost.Cgroup(f.cgroup)); err != nil {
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
	if b.Kind != DaemonUnit || !systemdHasFreezer() {
		return nil
	}
	return unitFreezer{sliceOf(b.Unit), b.Unit}
}

// systemdHasFreezer asks a slice that always exists. Those of regent appear only with the first start.
func systemdHasFreezer() bool { return icebox.Box(systemd.CgroupRoot + "/system.slice").Works() }

func sliceOf(name string) icebox.Slice {
	return icebox.Slice(systemd.CgroupRoot + "/regent.slice/" + systemd.SliceOf(name))
}

// unitFreezer freezes the processes of a service, and keeps systemd from starting others. The stand-in runs on.
type unitFreezer struct {
	icebox.Slice
	name string
}

func (f unitFreezer) Freeze(ctx context.Context) error {
	if err := unit.Bolt(f.name); err != nil {
		return err
	}
	if err := haltWithLogins(ctx, f.service(), func() error { return f.Slice.Freeze(ctx) }); err != nil {
		return err
	}
	return cmp.Or(f.Check(), icebox.Box(f.Slice).CheckGroups())
}

func (f unitFreezer) service() samehost.Cgroup { return samehost.Unit(f.name).Service() }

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

func (f unitFreezer) Processes() []int { return icebox.Box(f.Slice).Processes() }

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
	return projectFreezer{&icebox.Containers{Dir: string(sliceOf(b.Unit)), Spared: compose.Sentry(b.Unit)}, b.Unit}
}

// projectFreezer freezes the containers of a project. The stand-in and the sentry run on.
type projectFreezer struct {
	*icebox.Containers
	name string
}

func (f projectFreezer) Freeze(ctx context.Context) error {
	return cmp.Or(f.Containers.Freeze(ctx), f.Check(), icebox.Box(f.Dir).CheckGroups())
}

func (f projectFreezer) Check() error {
	return cmp.Or(f.Containers.Check(), compose.NoteFreeze(f.name))
}
