package systemd

// The methods of org.freedesktop.systemd1(5) that regent uses. The client of go-systemd would open two connections.

import (
	"errors"
	"sync/atomic"
	"syscall"

	"github.com/coreos/go-systemd/v22/dbus"
	wire "github.com/godbus/dbus/v5"

	"github.com/regent/regent/internal/async"
)

const (
	busName     = "org.freedesktop.systemd1"
	managerPath = "/org/freedesktop/systemd1"
)

func (c Conn) manager(method string, args ...any) *wire.Call {
	return c.call(managerPath, busName+".Manager."+method, args...)
}

func (c Conn) path() wire.ObjectPath {
	return wire.ObjectPath(managerPath + "/unit/" + dbus.PathBusEscape(c.Name))
}

// Mode says how a job treats other jobs.
type Mode string

// The modes.
const (
	Replace Mode = "replace"
	Alone   Mode = "ignore-dependencies"
)

// Start does not wait for the job.
func (c Conn) Start(mode Mode) error { return c.manager("StartUnit", c.Name, mode).Err }

// Stop does not wait for the job.
func (c Conn) Stop(mode Mode) error { return c.manager("StopUnit", c.Name, mode).Err }

// StartTransient makes the unit. It fails if the unit exists.
func (c Conn) StartTransient(mode Mode, properties []dbus.Property) error {
	return c.manager("StartTransientUnit", c.Name, mode, properties, []dbus.PropertyCollection{}).Err
}

// ResetFailed fails if systemd has unloaded the unit.
func (c Conn) ResetFailed() error { return c.manager("ResetFailedUnit", c.Name).Err }

// Kill sends SIGKILL to all processes of the unit. It fails if there is none.
func (c Conn) Kill() error { return c.manager("KillUnit", c.Name, "all", int32(syscall.SIGKILL)).Err }

// Properties returns all properties of the unit. That takes systemd milliseconds, so don't repeat it: see Glance and Settings.
func (c Conn) Properties() (map[string]any, error) {
	call := c.call(c.path(), "org.freedesktop.DBus.Properties.GetAll", "")
	if call.Err != nil || len(call.Body) == 0 {
		return nil, call.Err
	}
	values, _ := call.Body[0].(map[string]wire.Variant)
	all := make(map[string]any, len(values))
	for name, v := range values {
		all[name] = v.Value()
	}
	return all, nil
}

func get[T any](c Conn, path wire.ObjectPath, kind, name string) (value T, _ error) {
	err := c.call(path, "org.freedesktop.DBus.Properties.Get", busName+"."+kind, name).Store(&value)
	return value, err
}

// UnitProperty returns one property that all kinds of units have.
func UnitProperty[T any](c Conn, name string) (T, error) { return get[T](c, c.path(), "Unit", name) }

// ServiceProperty returns one property of a service.
func ServiceProperty[T any](c Conn, name string) (T, error) {
	return get[T](c, c.path(), "Service", name)
}

// ShutsDown is false if systemd does not tell.
func (c Conn) ShutsDown() bool {
	state, _ := get[string](c, managerPath, "Manager", "SystemState")
	return state == "stopping"
}

// MountPoint is for a mount unit.
func (c Conn) MountPoint() (string, error) { return get[string](c, c.path(), "Mount", "Where") }

// Jobs returns the jobs of all units.
func (c Conn) Jobs() (jobs []dbus.JobStatus, _ error) {
	err := c.manager("ListJobs").Store(&jobs)
	return jobs, err
}

// UnitOf returns the unit of a process.
func (c Conn) UnitOf(pid int) (string, error) {
	var path wire.ObjectPath
	if err := c.manager("GetUnitByPID", uint32(pid)).Store(&path); err != nil {
		return "", err
	}
	return get[string](c, path, "Unit", "Id")
}

// Glance is what "systemctl list-units" knows of a unit.
type Glance struct {
	Load, Active, Sub string
	Job               uint32 // 0: no start or stop waits or runs
	JobType           string
}

// Glance is much cheaper than Properties.
func (c Conn) Glance() (Glance, error) {
	var units []dbus.UnitStatus
	if err := c.manager("ListUnitsByNames", []string{c.Name}).Store(&units); err != nil {
		return Glance{}, err
	}
	if len(units) != 1 {
		return Glance{}, errors.New("systemd does not accept the name " + c.Name)
	}
	u := units[0]
	return Glance{u.LoadState, u.ActiveState, u.SubState, u.JobId, u.JobType}, nil
}

// IsLoaded is false for a stopped unit that no other unit refers to. Any other question makes systemd read such a unit's files.
func (c Conn) IsLoaded() (bool, error) {
	err := c.manager("GetUnit", c.Name).Err
	if refusal, ok := errors.AsType[wire.Error](err); ok && refusal.Name == busName+".NoSuchUnit" {
		return false, nil
	}
	return err == nil, err
}

// A reload reads the files of all units, so one serves all who have asked before it began.
var (
	reloadTurn   = make(chan struct{}, 1)
	reloadsAsked atomic.Int64
	reloadsDone  int64 // guarded by reloadTurn
)

// Reload makes systemd read the files of all units again.
func (c Conn) Reload() error {
	own := reloadsAsked.Add(1)
	if !async.Send(c.Ctx, reloadTurn, struct{}{}) {
		return c.Ctx.Err()
	}
	defer func() { <-reloadTurn }()
	if reloadsDone >= own {
		return nil
	}
	served := reloadsAsked.Load()
	err := c.manager("Reload").Err
	if err == nil {
		reloadsDone = served
	}
	return err
}
