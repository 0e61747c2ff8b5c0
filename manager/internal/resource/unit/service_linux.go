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
)

// service is a connection to systemd, for one unit.
type service struct{ systemd.Conn }

// withService is systemd.With for a service.
func withService(ctx context.Context, name string, limit time.Duration, do func(service) error) error {
	return systemd.With(ctx, name, limit, func(c systemd.Conn) error { return do(service{c}) })
}

func (s service) other(name string) service { return service{s.Other(name)} }

// await returns the state as soon as it is the wanted one. It reads the whole state only after a change.
func (s service) await(wanted func(state) bool) (st state, _ error) {
	var seen systemd.Glance
	err := s.Await(func(now systemd.Glance) (_ bool, err error) {
		if now != seen || now.Active != st.active || (now.Job != 0) != st.busy {
			seen = now
			st, err = s.state()
		}
		return err == nil && wanted(st), err
	})
	return st, err
}

// settings is for questions that the node repeats while nothing happens.
func (s service) settings() (map[string]any, error) {
	settings, err := s.Settings()
	return settings.All, err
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

func (s service) state() (state, error) {
	all, err := s.Properties()
	return s.stateFrom(all), err
}

func (s service) stateFrom(all map[string]any) state {
	text := func(name string) string { return systemd.Property[string](all, name) }
	st := state{id: text("Id"), load: text("LoadState"), active: text("ActiveState"), kind: text("Type"), result: text("Result")}
	st.cgroup, st.mainPID, st.status = string(cgroup.Root)+text("ControlGroup"), int(systemd.Property[uint32](all, "MainPID")), int(systemd.Property[int32](all, "ExecMainStatus"))
	st.outdated, st.successCodes = systemd.Property[bool](all, "NeedDaemonReload"), fmt.Sprint(all["SuccessExitStatus"])
	st.invocation = string(systemd.Property[[]byte](all, "InvocationID"))
	st.activeFrom, st.activeUntil = systemd.Property[uint64](all, "ActiveEnterTimestampMonotonic"), systemd.Property[uint64](all, "ActiveExitTimestampMonotonic")
	st.requires, st.before = append(systemd.Property[[]string](all, "Requires"), systemd.Property[[]string](all, "BindsTo")...), systemd.Property[[]string](all, "Before")
	st.commands, st.stopCommands = commandsOf(all, "ExecStart"), append(commandsOf(all, "ExecStop"), commandsOf(all, "ExecStopPost")...)
	st.preCommands = commandsOf(all, "ExecStartPre")
	st.remains, st.refusesStop = systemd.Property[bool](all, "RemainAfterExit"), systemd.Property[bool](all, "RefuseManualStop")
	st.fragment, st.wants = text("FragmentPath"), systemd.Property[[]string](all, "Wants")
	st.parts = slices.DeleteFunc(systemd.Property[[]string](all, "ConsistsOf"), func(name string) bool { return !strings.HasSuffix(name, ".service") })
	st.bySignal = slices.Contains([]int32{cldKilled, cldDumped}, systemd.Property[int32](all, "ExecMainCode"))
	st.checksConditions = text("SubState") == "condition"
	st.busy = systemd.HasJob(all)
	st.gated = text("Slice") == systemd.SliceOf(s.Name) && text("Restart") == "no" && strings.Contains(fmt.Sprint(all["ExecCondition"]), systemd.Gate.Of(s.Name))
	st.sockets, st.stopTime = socketsOf(all), systemd.Forever
	if micro := systemd.Property[uint64](all, "TimeoutStopUSec"); micro < uint64(systemd.Forever/time.Microsecond) {
		st.stopTime = time.Duration(micro) * time.Microsecond
	}
	return st
}

func socketsOf(all map[string]any) []string {
	return onlySockets(systemd.Property[[]string](all, "TriggeredBy"))
}

func onlySockets(units []string) []string {
	return slices.DeleteFunc(units, func(name string) bool { return !strings.HasSuffix(name, ".socket") })
}

func stateOf(ctx context.Context, name string) (st state, _ error) {
	err := withService(ctx, name, systemd.WorkMax, func(s service) (err error) { st, err = s.state(); return err })
	return st, err
}

// refusal returns why the unit can't be an app.
func (st state) refusal(name string, isJob bool) error {
	switch {
	case st.load == "not-found":
		return fmt.Errorf("%s does not exist. Install it, or correct the name", name)
	case st.load == "masked":
		return fmt.Errorf("%s is masked. Run: systemctl unmask %[1]s", name)
	case st.load != "loaded":
		return fmt.Errorf("systemd can't load %s. Run: systemctl status %[1]s", name)
	case st.id != name:
		return fmt.Errorf("%s is an alias. Write unit: %s", name, st.id)
	case isJob && st.remains:
		return fmt.Errorf("%s has RemainAfterExit, so a run would never end. Remove that line from the unit, or the schedule from the app", name)
	case !isJob && st.kind == "oneshot" && st.oneshotRefusal(name) != nil:
		return st.oneshotRefusal(name)
	case strings.Contains(st.successCodes, skipCode):
		return fmt.Errorf("%s lists %s in SuccessExitStatus, so regent could not keep it from starting. Remove that code from the unit", name, skipCode)
	}
	switch e, barsStart := config.FindEscapeInUnit(st.commands, st.preCommands); {
	case !barsStart:
	case e.KeepsGuests():
		return fmt.Errorf("%s runs %s, whose containers or virtual machines survive it, so they could run on two machines. Leave this unit to systemd, and make each guest an app: with podman run --cgroups=split, or with qemu as its command", name, e)
	case !isJob: // each run of a job begins only once
		return fmt.Errorf("%s uses %s, whose work regent could not kill. Instead, %s", name, e, e.Hint())
	}
	return nil
}

// typeAndSockets returns the part of the state that a start needs. The whole state would cost as much as the start itself.
func (s service) typeAndSockets() (st state, err error) {
	if st.kind, err = systemd.ServiceProperty[string](s.Conn, "Type"); err != nil {
		return st, err
	}
	if st.kind == "oneshot" {
		return s.state()
	}
	triggers, err := systemd.UnitProperty[[]string](s.Conn, "TriggeredBy")
	st.sockets = onlySockets(triggers)
	return st, err
}

// start starts the unit and its sockets, and waits for the result. A skipped start is no error for systemd.
func (s service) start(kind Kind) (state, error) {
	st, err := s.typeAndSockets()
	if err = cmp.Or(err, st.mismatch(s.Name, kind)); err == nil && st.isOneshot() {
		_ = s.ResetFailed()
	}
	for _, name := range append(st.sockets, s.Name) {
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
	return s.await(func(st state) bool { return !st.busy })
}

// Check returns why the unit could not start now as an app of this kind. It changes nothing, and gives systemd this much time.
// If the machine lacks parts of the unit, the error is MissingParts.
func Check(name string, kind Kind, limit time.Duration) error {
	if err := systemd.CheckMachine(); err != nil {
		return err
	}
	return withService(context.Background(), name, limit, func(s service) error {
		if _, err := s.IsLoaded(); err != nil { // the settings would not show that systemd hangs
			return err
		}
		all, err := s.settings()
		st := s.stateFrom(all)
		if _, noFile := os.Stat(dropInOf(name)); noFile == nil && !st.gated && !st.outdated && disk.Missing(emptyStartOf(name)) {
			return cmp.Or(err, st.refusal(name, kind == Job), errNoGate(name))
		}
		if err = cmp.Or(err, st.refusal(name, kind == Job), st.mismatch(name, kind)); err != nil {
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
	var g systemd.Glance
	err := withService(context.Background(), name, systemd.AnswerMax, func(s service) (err error) { g, err = s.Glance(); return err })
	return err != nil || g.Active != "inactive" && g.Active != "failed"
}

// StartTime returns the unit's TimeoutStartSec, and whether systemd is starting the unit now. The time is 0 if systemd does not tell.
func StartTime(ctx context.Context, name string) (limit time.Duration, starting bool) {
	const unlimited = 10 * 365 * 24 * time.Hour
	_ = withService(ctx, name, systemd.WorkMax, func(s service) error {
		micro, err := systemd.ServiceProperty[uint64](s.Conn, "TimeoutStartUSec")
		if err != nil {
			return err
		}
		g, err := s.Glance()
		limit = time.Duration(min(micro, uint64(unlimited/time.Microsecond))) * time.Microsecond
		starting = g.Active == "activating"
		return err
	})
	return limit, starting
}
