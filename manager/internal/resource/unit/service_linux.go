package unit

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/service"
)

// conn is a connection to systemd, for one unit.
type conn struct{ systemd.Conn }

// withService is systemd.With for a service.
func withService(ctx context.Context, name string, limit time.Duration, do func(conn) error) error {
	return systemd.With(ctx, name, limit, func(c systemd.Conn) error { return do(conn{c}) })
}

func (s conn) other(name string) conn { return conn{s.Other(name)} }

// await returns the state as soon as it is the wanted one. It reads the whole state only after a change.
func (s conn) await(wanted func(service.State) bool) (st service.State, _ error) {
	var seen systemd.Glance
	err := s.Await(func(now systemd.Glance) (_ bool, err error) {
		if now != seen || now.Active != st.Active || (now.Job != 0) != st.Busy {
			seen = now
			st, err = s.state()
		}
		return err == nil && wanted(st), err
	})
	return st, err
}

// settings is for questions that the node repeats while nothing happens.
func (s conn) settings() (map[string]any, error) {
	settings, err := s.Settings()
	return settings.All, err
}

// traces returns the properties that tell of the unit's runs. An unloaded unit has none, and systemd would read its files to say so.
func (s conn) traces() (map[string]any, error) {
	if loaded, err := s.IsLoaded(); !loaded {
		return nil, err
	}
	return s.Properties()
}

func commandsOf(all map[string]any, key string) (commands [][]string) {
	for _, exec := range systemd.Property[[][]any](all, key) {
		args, _ := exec[1].([]string)
		commands = append(commands, args)
	}
	return commands
}

// Values of ExecMainCode: see waitid(2).
const cldKilled, cldDumped = 2, 3

func (s conn) state() (service.State, error) {
	all, err := s.Properties()
	return s.stateFrom(all), err
}

func (s conn) stateFrom(all map[string]any) service.State {
	text := func(name string) string { return systemd.Property[string](all, name) }
	st := service.State{ID: text("Id"), Load: text("LoadState"), Active: text("ActiveState"), Kind: text("Type"), Result: text("Result")}
	st.Cgroup, st.MainPID, st.Status = string(cgroup.Root)+text("ControlGroup"), int(systemd.Property[uint32](all, "MainPID")), int(systemd.Property[int32](all, "ExecMainStatus"))
	st.Outdated, st.SuccessCodes = systemd.Property[bool](all, "NeedDaemonReload"), fmt.Sprint(all["SuccessExitStatus"])
	st.Invocation = string(systemd.Property[[]byte](all, "InvocationID"))
	st.ActiveFrom, st.ActiveUntil = systemd.Property[uint64](all, "ActiveEnterTimestampMonotonic"), systemd.Property[uint64](all, "ActiveExitTimestampMonotonic")
	st.Requires, st.Before = append(systemd.Property[[]string](all, "Requires"), systemd.Property[[]string](all, "BindsTo")...), systemd.Property[[]string](all, "Before")
	st.Commands, st.StopCommands = commandsOf(all, "ExecStart"), append(commandsOf(all, "ExecStop"), commandsOf(all, "ExecStopPost")...)
	st.PreCommands = commandsOf(all, "ExecStartPre")
	st.Remains, st.RefusesStop = systemd.Property[bool](all, "RemainAfterExit"), systemd.Property[bool](all, "RefuseManualStop")
	st.Fragment, st.Wants = text("FragmentPath"), systemd.Property[[]string](all, "Wants")
	st.Parts = slices.DeleteFunc(systemd.Property[[]string](all, "ConsistsOf"), func(name string) bool { return !strings.HasSuffix(name, ".service") })
	st.BySignal = slices.Contains([]int32{cldKilled, cldDumped}, systemd.Property[int32](all, "ExecMainCode"))
	st.ChecksConditions = text("SubState") == "condition"
	st.Busy = systemd.HasJob(all)
	st.Gated = text("Slice") == systemd.SliceOf(s.Name) && text("Restart") == "no" && strings.Contains(fmt.Sprint(all["ExecCondition"]), systemd.Gate.Of(s.Name))
	st.Sockets, st.StopTime = socketsOf(all), systemd.Forever
	if micro := systemd.Property[uint64](all, "TimeoutStopUSec"); micro < uint64(systemd.Forever/time.Microsecond) {
		st.StopTime = time.Duration(micro) * time.Microsecond
	}
	return st
}

func socketsOf(all map[string]any) []string {
	return onlySockets(systemd.Property[[]string](all, "TriggeredBy"))
}

func onlySockets(units []string) []string {
	return slices.DeleteFunc(units, func(name string) bool { return !strings.HasSuffix(name, ".socket") })
}

func stateOf(ctx context.Context, name string) (st service.State, _ error) {
	err := withService(ctx, name, systemd.WorkMax, func(s conn) (err error) { st, err = s.state(); return err })
	return st, err
}

// stateWithJob is stateOf, with the type of the job.
func stateWithJob(ctx context.Context, name string) (st service.State, _ error) {
	err := withService(ctx, name, systemd.WorkMax, func(s conn) (err error) {
		if st, err = s.state(); err != nil || !st.Busy {
			return err
		}
		g, err := s.Glance()
		st.Job = service.JobType(g.JobType)
		return err
	})
	return st, err
}

// refusalOf returns why the unit can't be an app.
func refusalOf(st service.State, name string, isJob bool) error {
	switch {
	case st.Load == "not-found":
		return fmt.Errorf("%s does not exist. Install it, or correct the name", name)
	case st.Load == "masked":
		return fmt.Errorf("%s is masked. Run: systemctl unmask %[1]s", name)
	case st.Load != "loaded":
		return fmt.Errorf("systemd can't load %s. Run: systemctl status %[1]s", name)
	case st.ID != name:
		return fmt.Errorf("%s is an alias. Write unit: %s", name, st.ID)
	case isJob && st.Remains:
		return fmt.Errorf("%s has RemainAfterExit, so a run would never end. Remove that line from the unit, or the schedule from the app", name)
	case !isJob && st.Kind == "oneshot" && oneshotRefusal(st, name) != nil:
		return oneshotRefusal(st, name)
	case strings.Contains(st.SuccessCodes, skipCode):
		return fmt.Errorf("%s lists %s in SuccessExitStatus, so regent could not keep it from starting. Remove that code from the unit", name, skipCode)
	}
	switch e, barsStart := config.FindEscapeInUnit(st.Commands, st.PreCommands); {
	case !barsStart:
	case e.KeepsGuests():
		return fmt.Errorf("%s runs %s, whose containers or virtual machines survive it, so they could run on two machines. Leave this unit to systemd, and make each guest an app: with podman run --cgroups=split, or with qemu as its command", name, e)
	case !isJob: // each run of a job begins only once
		return fmt.Errorf("%s uses %s, whose work regent could not kill. Instead, %s", name, e, e.Hint())
	}
	return nil
}

// typeAndSockets returns the part of the state that a start needs. The whole state would cost as much as the start itself.
func (s conn) typeAndSockets() (st service.State, err error) {
	if st.Kind, err = systemd.ServiceProperty[string](s.Conn, "Type"); err != nil {
		return st, err
	}
	if st.Kind == "oneshot" {
		return s.state()
	}
	triggers, err := systemd.UnitProperty[[]string](s.Conn, "TriggeredBy")
	st.Sockets = onlySockets(triggers)
	return st, err
}

// start starts the unit and its sockets, and waits for the result. A skipped start is no error for systemd.
func (s conn) start(kind service.Kind) (service.State, error) {
	st, err := s.typeAndSockets()
	if err = cmp.Or(err, st.Mismatch(s.Name, kind)); err == nil && st.IsOneshot() {
		_ = s.ResetFailed()
	}
	for _, name := range append(st.Sockets, s.Name) {
		if err == nil {
			err = s.Other(name).Start(systemd.Replace)
		}
	}
	if err != nil {
		return st, err
	}
	if err := s.startAux(auxUnits...); err != nil {
		return st, err
	}
	return s.await(func(st service.State) bool { return !st.Busy })
}

// Check returns why the unit could not start now as an app of this kind. It changes nothing, and gives systemd this much time.
// If the machine lacks parts of the unit, the error is MissingParts.
func Check(name string, kind service.Kind, limit time.Duration) error {
	if err := systemd.CheckMachine(); err != nil {
		return err
	}
	return withService(context.Background(), name, limit, func(s conn) error {
		if _, err := s.IsLoaded(); err != nil { // the settings would not show that systemd hangs
			return err
		}
		all, err := s.settings()
		st := s.stateFrom(all)
		if _, noFile := os.Stat(dropInOf(name)); noFile == nil && !st.Gated && !st.Outdated && disk.Missing(emptyStartOf(name)) {
			return cmp.Or(err, refusalOf(st, name, kind == service.Job), errNoGate(name))
		}
		if err = cmp.Or(err, refusalOf(st, name, kind == service.Job), st.Mismatch(name, kind)); err != nil {
			return err
		}
		return s.missingParts(partsOf(all))
	})
}

// MayRun reports whether a unit runs, or systemd does not tell.
func MayRun(name string) bool {
	if systemd.CheckMachine() != nil {
		return false
	}
	var runs bool
	err := withService(context.Background(), name, systemd.AnswerMax, func(s conn) error {
		if loaded, err := s.IsLoaded(); !loaded { // a glance would load it
			return err
		}
		g, err := s.Glance()
		runs = g.Active != "inactive" && g.Active != "failed"
		return err
	})
	return err != nil || runs
}

// StartTime returns the unit's TimeoutStartSec, and whether systemd is starting the unit now. The time is 0 if systemd does not tell.
func StartTime(ctx context.Context, name string) (limit time.Duration, starting bool) {
	const usual, unlimited = 90 * time.Second, 10 * 365 * 24 * time.Hour
	_ = withService(ctx, name, systemd.WorkMax, func(s conn) error {
		micro, err := systemd.ServiceProperty[uint64](s.Conn, "TimeoutStartUSec")
		if err != nil {
			return err
		}
		g, err := s.Glance()
		limit = time.Duration(min(micro, uint64(unlimited/time.Microsecond))) * time.Microsecond
		if limit == recoveryTime { // it is only for systemd's own wait
			limit = usual
		}
		starting = g.Active == "activating"
		return err
	})
	return limit, starting
}
