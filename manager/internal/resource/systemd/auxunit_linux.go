package systemd

import (
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	wire "github.com/godbus/dbus/v5"

	"github.com/regent/regent/manager/local/samehost"
)

// SliceOf returns the slice in which a unit or the containers of a project run.
func SliceOf(name string) string { return samehost.Unit(name).Slice() }

// AuxUnit is a kind of transient unit that accompanies an app. Its value is the end of the unit's name. Such a unit may outlive
// an upgrade of regent, so the names must stay.
type AuxUnit string

// Of returns the name of the auxiliary unit.
func (a AuxUnit) Of(name string) string {
	return strings.TrimSuffix(SliceOf(name), "slice") + string(a)
}

// Set makes a property of a transient unit.
func Set(key string, value any) dbus.Property {
	return dbus.Property{Name: key, Value: wire.MakeVariant(value)}
}

// AuxProperties returns these properties, and those that every auxiliary unit has.
func AuxProperties(own ...dbus.Property) []dbus.Property {
	return append([]dbus.Property{Set("IgnoreOnIsolate", true), Set("CollectMode", "inactive-or-failed")}, own...)
}

// ShutdownDelay returns the properties of a unit that keeps a shutdown from stopping another unit while the file has an exclusive lock.
// It has no process before it is stopped.
//
// Before=regent.service would do the same. But that line would make the node's boot wait for the service's disks,
// and would be a cycle for a service with After=multi-user.target.
func ShutdownDelay(delayed, file string) []dbus.Property {
	return delay(delayed, file, ^uint64(0))
}

// StopDelay is like ShutdownDelay, but gives up after the limit.
func StopDelay(delayed, file string, limit time.Duration) []dbus.Property {
	return delay(delayed, file, uint64(limit.Microseconds()))
}

func delay(delayed, file string, microseconds uint64) []dbus.Property {
	wait := dbus.PropExecStart([]string{Flock, "--shared", file, "/bin/true"}, true)
	wait.Name = "ExecStop"
	return AuxProperties(dbus.PropDescription("regent's hold on "+delayed), dbus.PropAfter(delayed),
		dbus.PropType("oneshot"), dbus.PropRemainAfterExit(true), wait, Set("TimeoutStopUSec", microseconds))
}

// DisksDelay makes a shutdown keep the network's file systems until the stand-in has ended.
const DisksDelay AuxUnit = "disks.service"

// DisksDelayOf returns the properties of an app's DisksDelay.
func DisksDelayOf(name string) []dbus.Property {
	return ShutdownDelay("remote-fs.target", Variables.Of(name))
}
