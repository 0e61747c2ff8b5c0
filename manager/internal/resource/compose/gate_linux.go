package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
)

const (
	inputDir systemd.File    = ".d" // see Input
	sentry   systemd.AuxUnit = "sentry.service"

	freeCommand = "docker compose up --detach" // it replaces the containers, and the new ones have no gate

	// A blocked start logs the comments.
	// With default dependencies, a shutdown would stop the slices, and send SIGTERM to all processes of the containers.
	parentFormat = `# regent lets the containers of %s start only as an app, because they must run on one machine at a time.
# To run them without regent, remove their app from the cluster, and choose the one machine with the current data.
# Only there, run in the project's directory: ` + freeCommand + `
[Unit]
DefaultDependencies=no
`
	sliceFormat = parentFormat + "StopWhenUnneeded=yes\nAssertPathExists=%s\n"

	// The paths are in variables, so that "pkill -f regent" spares the sentry. cgroup.kill came with Linux 5.14.
	sentryScript = `cd "$SLICE" || exit; ` + systemd.Flock + ` --shared 0 <"$GATE"; echo 0 >cgroup.max.descendants; ` +
		`echo 1 >cgroup.kill || find *.scope -name cgroup.procs -exec cat {} + | while read pid; do kill -9 "$pid"; done`
)

func sliceFileOf(name string) string { return filepath.Join(systemd.UnitsDir, systemd.SliceOf(name)) }

func parentDropInOf(name string) string { return systemd.ParentDropInOf(name) }

// Kept returns the projects of this machine that have a gate.
func Kept() []string {
	names, _ := filepath.Glob(parentDropInOf("*" + suffix))
	for i, path := range names {
		names[i] = strings.TrimSuffix(filepath.Base(path), ".conf")
	}
	return names
}

// cgroup returns the cgroup of a unit in the project's slice.
func (p App) cgroup(unit string) cgroup.Dir {
	return samehost.UnitSlices.Child(p.spec.Slice).Child(unit)
}

func (p App) hasProcesses() bool { return !p.cgroup("").Empty() }

// isTaken reports whether a node has ever taken the project on this machine.
func (p App) isTaken() bool { return !disk.Missing(parentDropInOf(p.name)) }

// installGate writes the files of the slice, and makes systemd read them.
func (p App) installGate(ctx context.Context) error {
	changed, err := writeGate(p.name)
	if err != nil || !changed {
		return err
	}
	return systemd.With(ctx, p.spec.Slice, systemd.WorkMax, systemd.Conn.Reload)
}

func writeGate(name string) (changed bool, _ error) {
	changed, _ = systemd.InstallExplainer() // the gate matters more, and works without it
	for path, text := range map[string]string{
		parentDropInOf(name): fmt.Sprintf(parentFormat, name),
		sliceFileOf(name):    fmt.Sprintf(sliceFormat, name, systemd.Condition.Of(name)) + systemd.WantExplainer(name),
	} {
		isNew, err := systemd.InstallFile(path, text)
		if err != nil {
			return changed, err
		}
		changed = changed || isNew
	}
	return changed, nil
}

// KeepBlocked brings the gate of an earlier version up to date. It returns the command that runs the project without regent.
func KeepBlocked(name string) (free string, changed bool, _ error) {
	changed, err := writeGate(name)
	return freeCommand, changed, err
}

// closeGate kills what is left in the slice, and stops the slice.
func closeGate(ctx context.Context, name string) error {
	_ = os.Remove(systemd.Condition.Of(name)) // both may be missing
	_ = os.Remove(lastFrozen.Of(name))
	samehost.Unit(name).Seal()
	return systemd.With(ctx, systemd.SliceOf(name), systemd.WorkMax, func(s systemd.Conn) error {
		_ = s.Other(sentry.Of(name)).Dismiss() // fails if systemd has forgotten it
		return s.Dismiss()
	})
}

// openGate starts the slice with its sentry. The caller has the exclusive locks of gate and variables.
func (p App) openGate(ctx context.Context) error {
	delay := append(systemd.DisksDelayOf(p.name), dbus.PropAfter("docker.service", "docker.socket", "containerd.service"))
	guard := systemd.AuxProperties(
		dbus.PropDescription("regent's sentry for "+p.name), dbus.PropSlice(p.spec.Slice), dbus.PropType("exec"),
		dbus.PropExecStart([]string{"/bin/sh", "-c", sentryScript}, true),
		systemd.Set("Environment", []string{"SLICE=" + string(p.cgroup("")), "GATE=" + systemd.Gate.Of(p.name)}),
		systemd.Set("DefaultDependencies", false), systemd.Set("OOMScoreAdjust", int32(-1000)),
		// A seal can remove the cgroup before systemd has seen it empty, so systemd must not wait for that.
		systemd.Set("KillMode", "process"), systemd.Set("TimeoutStopUSec", uint64(time.Second/time.Microsecond)),
	)
	if err := systemd.MeetCondition(p.name); err != nil {
		return err
	}
	samehost.Unit(p.name).Unseal()
	return systemd.With(ctx, sentry.Of(p.name), systemd.WorkMax, func(s systemd.Conn) error {
		if all, _ := s.Other(p.spec.Slice).Properties(); !strings.Contains(fmt.Sprint(all["Asserts"]), systemd.Condition.Of(p.name)) {
			return errors.Join(fmt.Errorf("systemd does not apply %s. Remove its drop-ins", sliceFileOf(p.name)), s.Reload())
		}
		_ = s.Other(systemd.DisksDelay.Of(p.name)).StartTransient(systemd.Alone, delay) // it may run already
		refused := s.StartTransient(systemd.Replace, guard)
		if active, err := s.Settle(); !active {
			return cmp.Or(err, refused, fmt.Errorf("%s has not started. Run: journalctl -u '%[1]s'", s.Name))
		}
		return nil
	})
}

// Release removes the gate. It leaves the containers and their volumes alone. They have no restart policy, so Docker does not
// start them. The next "compose up" replaces them.
func Release(ctx context.Context, name string) error {
	used, err := systemd.LockUnused(name)
	if err != nil {
		return err
	}
	defer func() { _ = used.Close() }()
	hasSystemd := systemd.CheckMachine() == nil
	if hasSystemd {
		if err := closeGate(ctx, name); err != nil {
			return err
		}
		_ = systemd.With(ctx, systemd.DisksDelay.Of(name), systemd.WorkMax, systemd.Conn.Dismiss)
	}
	samehost.Unit(name).Unseal()
	var errs []error
	for _, path := range []string{inputDir.Of(name), reportOf(name), string(ledgerOf(name)), lastDirsOf(name), sliceFileOf(name)} {
		errs = append(errs, os.RemoveAll(path))
	}
	errs = append(errs, os.Remove(parentDropInOf(name)))
	err = cmp.Or(errs...)
	for _, path := range []string{filepath.Dir(parentDropInOf(name)), systemd.Gate.Of(name), systemd.Variables.Of(name), systemd.InUse.Of(name), ledgersDir} {
		_ = os.Remove(path) // a directory stays if it has other files
	}
	systemd.RemoveFilesDir()
	systemd.RemoveExplainer()
	if err != nil || !hasSystemd {
		return err
	}
	return systemd.With(ctx, name, systemd.WorkMax, systemd.Conn.Reload)
}

// hurryMax is how long Docker may take while a command waits for the answer.
const hurryMax = 4 * time.Second

// Check returns why the project could not start now. It changes nothing.
func (p App) Check(hurry bool) error {
	if err := systemd.CheckMachine(); err != nil {
		return fmt.Errorf("a Compose project runs like a unit, and %w", err)
	}
	limit := systemd.WorkMax
	if hurry {
		limit = hurryMax
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return p.spec.Check(ctx)
}
