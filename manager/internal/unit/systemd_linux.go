package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/policy/config"
)

const cgroupRoot = "/sys/fs/cgroup"

var errSilent = errors.New("systemd does not answer. Run: systemctl status")

// service is a connection to systemd, for one unit.
type service struct {
	*dbus.Conn
	ctx  context.Context
	name string
}

// withService calls do() with a new connection. It starts over if the connection breaks, as in "systemctl daemon-reexec".
func withService(ctx context.Context, name string, limit time.Duration, do func(service) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for patience := AnswerMax / 4; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		connected, hangUp := context.WithCancel(ctx)
		unanswered := time.AfterFunc(patience, hangUp)
		conn, err := dbus.NewSystemdConnectionContext(connected)
		if err == nil {
			_, _ = conn.SystemStateContext(connected)
			unanswered.Stop()
			err = do(service{conn, connected, name})
		}
		if connected.Err() != nil { // quick retries of many units would keep a busy systemd from answering any
			patience = min(2*patience, WorkMax/2)
		}
		done := err == nil || conn != nil && connected.Err() == nil && conn.Connected() && !errors.Is(err, unix.EPIPE) && !errors.Is(err, unix.ECONNRESET)
		if hangUp(); done {
			return err
		}
	}
	return errSilent
}

// state is what systemd knows about a service.
type state struct {
	id, load, active, kind, result, successCodes, cgroup string
	busy                                                 bool // a job waits or runs
	gated                                                bool // the drop-in is in effect
	outdated                                             bool // its files have changed since systemd has read them
	mainPID, status                                      int
	stopTime                                             time.Duration // TimeoutStopSec
	sockets                                              []string
	commands                                             [][]string // of ExecStart

	transient               bool
	checksConditions        bool   // ExecCondition runs
	invocation              string // each start has another
	activeFrom, activeUntil uint64 // microseconds since the boot
	requires, before        []string

	remains, refusesStop bool
	fragment             string   // the unit's file
	wants, parts         []string // parts are the services that stop with it
	stopCommands         [][]string
}

func (st state) atRest() bool { return !st.busy && (st.active == "inactive" || st.active == "failed") }

func commandsOf(all map[string]any, key string) (commands [][]string) {
	for _, exec := range property[[][]any](all, key) {
		args, _ := exec[1].([]string)
		commands = append(commands, args)
	}
	return commands
}

func property[T any](all map[string]any, name string) T {
	value, _ := all[name].(T)
	return value
}

func (s service) state() (state, error) {
	all, err := s.GetAllPropertiesContext(s.ctx, s.name)
	text := func(name string) string { return property[string](all, name) }
	st := state{id: text("Id"), load: text("LoadState"), active: text("ActiveState"), kind: text("Type"), result: text("Result")}
	st.cgroup, st.mainPID, st.status = cgroupRoot+text("ControlGroup"), int(property[uint32](all, "MainPID")), int(property[int32](all, "ExecMainStatus"))
	st.outdated, st.successCodes = property[bool](all, "NeedDaemonReload"), fmt.Sprint(all["SuccessExitStatus"])
	st.transient, st.invocation = property[bool](all, "Transient"), string(property[[]byte](all, "InvocationID"))
	st.activeFrom, st.activeUntil = property[uint64](all, "ActiveEnterTimestampMonotonic"), property[uint64](all, "ActiveExitTimestampMonotonic")
	st.requires, st.before = append(property[[]string](all, "Requires"), property[[]string](all, "BindsTo")...), property[[]string](all, "Before")
	st.commands, st.stopCommands = commandsOf(all, "ExecStart"), append(commandsOf(all, "ExecStop"), commandsOf(all, "ExecStopPost")...)
	st.remains, st.refusesStop = property[bool](all, "RemainAfterExit"), property[bool](all, "RefuseManualStop")
	st.fragment, st.wants = text("FragmentPath"), property[[]string](all, "Wants")
	st.parts = slices.DeleteFunc(property[[]string](all, "ConsistsOf"), func(name string) bool { return !strings.HasSuffix(name, ".service") })
	job := property[[]any](all, "Job")
	st.checksConditions = text("SubState") == "condition"
	st.busy = len(job) > 0 && job[0] != uint32(0)
	st.gated = text("Slice") == sliceOf(s.name) && text("Restart") == "no" && strings.Contains(fmt.Sprint(all["ExecCondition"]), gate.of(s.name))
	st.sockets, st.stopTime = socketsOf(all), forever
	if micro := property[uint64](all, "TimeoutStopUSec"); micro < uint64(forever/time.Microsecond) {
		st.stopTime = time.Duration(micro) * time.Microsecond
	}
	return st, err
}

func socketsOf(all map[string]any) []string {
	return slices.DeleteFunc(property[[]string](all, "TriggeredBy"), func(name string) bool { return !strings.HasSuffix(name, ".socket") })
}

func stateOf(ctx context.Context, name string) (st state, _ error) {
	err := withService(ctx, name, WorkMax, func(s service) (err error) { st, err = s.state(); return err })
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
	for _, command := range st.commands {
		if e := config.FindEscape(command); e.KeepsGuests() {
			return fmt.Errorf("%s runs %s, whose containers or virtual machines survive it, so they could run on two machines. Leave this unit to systemd, and make each guest an app: with podman run --cgroups=split, or with qemu as its command", name, e)
		} else if e != "" && e != "/etc/init.d" { // an init script that systemd runs stays in the unit
			return fmt.Errorf("%s uses %s, whose work regent could not kill. Let ExecStart run the program itself, or podman run --cgroups=split", name, e)
		}
	}
	return nil
}

// await returns the state as soon as it is the wanted one. Signals would be quicker, but get lost with a connection.
func (s service) await(wanted func(state) bool) (state, error) {
	for begin := time.Now(); ; time.Sleep(min(5*time.Millisecond+time.Since(begin)/10, tick)) {
		if st, err := s.state(); err != nil || wanted(st) {
			return st, err
		}
	}
}

// start starts the unit and its sockets, and waits for the result. A skipped start is no error for systemd.
func (s service) start(kind Kind) (state, error) {
	st, err := s.state()
	if err = cmp.Or(err, st.mismatch(s.name, kind)); err == nil && st.isOneshot() {
		_ = s.ResetFailedUnitContext(s.ctx, s.name)
	}
	for _, name := range append(st.sockets, s.name) {
		if err == nil {
			_, err = s.StartUnitContext(s.ctx, name, "replace", nil)
		}
	}
	if err != nil {
		return st, err
	}
	if err := s.accompany(); err != nil {
		return st, err
	}
	return s.await(func(st state) bool { return !st.busy })
}

// CheckMachine returns why no unit can be an app here.
func CheckMachine() error {
	var tree unix.Statfs_t
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return errNoSystemd
	} else if os.Geteuid() != 0 {
		return errors.New("only root can manage a unit. Run the node as root, as the packaged service does")
	} else if _, err := os.Stat(flock); err != nil {
		return errors.New(flock + " is missing. Install util-linux")
	} else if unix.Statfs("/sys/fs/cgroup", &tree) != nil || tree.Type != unix.CGROUP2_SUPER_MAGIC {
		return errors.New("a unit needs cgroups of version 2. Boot with systemd.unified_cgroup_hierarchy=1")
	}
	if err := cmp.Or(unix.Access("/sys/fs/cgroup", unix.W_OK), unix.Access(unitsDir, unix.W_OK)); err != nil {
		return fmt.Errorf("a unit needs to write to /sys/fs/cgroup and %s: %w. Remove ProtectSystem and ProtectControlGroups from the node's service", unitsDir, err)
	}
	return nil
}

// Check returns why the unit could not start as an app now. It changes nothing, and gives systemd this much time.
func Check(name string, limit time.Duration) error { return CheckAs(name, AnyKind, limit) }

// CheckAs is like Check, for a node that has prepared for one kind of unit.
func CheckAs(name string, kind Kind, limit time.Duration) error {
	if err := CheckMachine(); err != nil {
		return err
	}
	return withService(context.Background(), name, limit, func(s service) error {
		st, err := s.state()
		if _, noFile := os.Stat(dropInOf(name)); noFile == nil && !st.gated && !st.outdated && disk.Missing(emptyStartOf(name)) {
			return cmp.Or(err, st.refusal(name, kind == Job), errNoGate(name))
		}
		return cmp.Or(err, st.refusal(name, kind == Job), st.mismatch(name, kind))
	})
}
