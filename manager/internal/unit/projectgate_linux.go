package unit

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
	wire "github.com/godbus/dbus/v5"

	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/manager/run/samehost"
)

const (
	snapshot file      = ".d" // a directory: see compose.Snapshot
	sentry   companion = "sentry.service"

	// With default dependencies, a shutdown would stop the slices, and send SIGTERM to all processes of the containers.
	parentFormat = "# regent decides when this Compose project runs. To undo that, run: regent release %s\n[Unit]\nDefaultDependencies=no\n"
	sliceFormat  = parentFormat + "StopWhenUnneeded=yes\nAssertPathExists=%s\n"

	// The paths are in variables, so that "pkill -f regent" spares the sentry. cgroup.kill came with Linux 5.14.
	sentryScript = `cd "$SLICE" || exit; ` + flock + ` --shared 0 <"$GATE"; echo 0 >cgroup.max.descendants; ` +
		`echo 1 >cgroup.kill || find *.scope -name cgroup.procs -exec cat {} + | while read pid; do kill -9 "$pid"; done`
)

func sliceFileOf(name string) string { return filepath.Join(unitsDir, sliceOf(name)) }

func parentDropInOf(name string) string {
	return filepath.Join(unitsDir, "regent.slice.d", name+".conf")
}

func keptProjects() []string {
	names, _ := filepath.Glob(parentDropInOf("*" + projectSuffix))
	for i, path := range names {
		names[i] = strings.TrimSuffix(filepath.Base(path), ".conf")
	}
	return names
}

// cgroup returns the cgroup of a unit in the project's slice.
func (p Project) cgroup(unit string) samehost.Cgroup {
	return samehost.Cgroup(filepath.Join(cgroupRoot, "regent.slice", p.spec.Slice, unit))
}

// isTaken reports whether a node has ever taken the project on this machine.
func (p Project) isTaken() bool { return !disk.Missing(parentDropInOf(p.name)) }

// installGate writes the files of the slice, and makes systemd read them.
func (p Project) installGate(ctx context.Context) error {
	changed := false
	for path, text := range map[string]string{
		parentDropInOf(p.name): fmt.Sprintf(parentFormat, p.name),
		sliceFileOf(p.name):    fmt.Sprintf(sliceFormat, p.name, condition.of(p.name)),
	} {
		if old, _ := os.ReadFile(path); string(old) != text {
			changed = true
			if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), disk.WriteSynced(path, []byte(text)), os.Chmod(path, 0o644)); err != nil {
				return err
			}
		}
	}
	if !changed {
		return nil
	}
	return withService(ctx, p.spec.Slice, WorkMax, func(s service) error { return s.ReloadContext(s.ctx) })
}

// closeGate kills what is left in the slice, and stops the slice.
func closeGate(ctx context.Context, name string) error {
	_ = os.Remove(condition.of(name))
	samehost.Unit(name).Seal()
	return withService(ctx, sliceOf(name), WorkMax, func(s service) error {
		_ = s.other(sentry.of(name)).dismiss() // fails if systemd has forgotten it
		return s.dismiss()
	})
}

// openGate starts the slice with its sentry. The caller has the exclusive locks of gate and variables.
func (p Project) openGate(ctx context.Context) error {
	set := func(key string, value any) dbus.Property {
		return dbus.Property{Name: key, Value: wire.MakeVariant(value)}
	}
	holder := append(mountHolder.properties(p.name), dbus.PropAfter("docker.service", "docker.socket", "containerd.service"))
	guard := []dbus.Property{
		dbus.PropDescription("regent's sentry for " + p.name), dbus.PropSlice(p.spec.Slice), dbus.PropType("exec"),
		dbus.PropExecStart([]string{"/bin/sh", "-c", sentryScript}, true), set("Environment", []string{"SLICE=" + string(p.cgroup("")), "GATE=" + gate.of(p.name)}),
		set("DefaultDependencies", false), set("IgnoreOnIsolate", true), set("CollectMode", "inactive-or-failed"), set("OOMScoreAdjust", int32(-1000)),
		// A seal can remove the cgroup before systemd has seen it empty, so systemd must not wait for that.
		set("KillMode", "process"), set("TimeoutStopUSec", uint64(time.Second/time.Microsecond)),
	}
	if err := meetCondition(p.name); err != nil {
		return err
	}
	samehost.Unit(p.name).Unseal()
	return withService(ctx, sentry.of(p.name), WorkMax, func(s service) error {
		if all, _ := s.GetAllPropertiesContext(s.ctx, p.spec.Slice); !strings.Contains(fmt.Sprint(all["Asserts"]), condition.of(p.name)) {
			return errors.Join(fmt.Errorf("systemd does not apply %s. Remove its drop-ins", sliceFileOf(p.name)), s.ReloadContext(s.ctx))
		}
		_, _ = s.StartTransientUnitContext(s.ctx, mountHolder.of(p.name), "ignore-dependencies", holder, nil) // it may run already
		_, refused := s.StartTransientUnitContext(s.ctx, s.name, "replace", guard, nil)
		st, err := s.await(func(st state) bool { return !st.busy })
		if st.active != "active" {
			return cmp.Or(err, refused, fmt.Errorf("%s has not started. Run: journalctl -u '%[1]s'", s.name))
		}
		return nil
	})
}

// releaseProject leaves the containers and their volumes alone. The next "compose up" replaces the containers.
func releaseProject(ctx context.Context, name string) error {
	hasSystemd := CheckMachine() == nil
	if hasSystemd {
		if err := closeGate(ctx, name); err != nil {
			return err
		}
		_ = withService(ctx, mountHolder.of(name), WorkMax, service.dismiss)
	}
	samehost.Unit(name).Unseal()
	err := cmp.Or(os.RemoveAll(snapshot.of(name)), os.RemoveAll(sliceFileOf(name)), os.Remove(parentDropInOf(name)))
	for _, path := range []string{filepath.Dir(parentDropInOf(name)), gate.of(name), variables.of(name), inUse.of(name), filesDir} {
		_ = os.Remove(path) // a directory stays if it has other files
	}
	if err != nil || !hasSystemd {
		return err
	}
	return withService(ctx, name, WorkMax, func(s service) error { return s.ReloadContext(s.ctx) })
}

// hurryMax is how long Docker may take while a command waits for the answer.
const hurryMax = 4 * time.Second

// Check returns why the project could not start now. It changes nothing.
func (p Project) Check(hurry bool) error {
	if err := CheckMachine(); err != nil {
		return fmt.Errorf("a Compose project runs like a unit, and %w", err)
	}
	limit := WorkMax
	if hurry {
		limit = hurryMax
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return p.spec.Check(ctx)
}
