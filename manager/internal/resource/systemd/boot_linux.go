package systemd

import (
	"context"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"

	"github.com/regent/regent/policy/resource/service"
)

// StillStarting returns a unit that the app needs, and that systemd has yet to start. It returns "" if systemd does not tell.
func StillStarting(n Needs) (awaited string) {
	if CheckMachine() != nil {
		return ""
	}
	var mounts []pendingMount
	_ = With(context.Background(), n.Unit, WorkMax, func(c Conn) error { // after an error, the app's examination says what is wrong
		queued, err := c.queued()
		switch {
		case len(queued) == 0:
		case slices.Contains(queued, n.Daemon):
			awaited = n.Daemon
		case n.Unit != "":
			awaited = service.AwaitedUnit(n.Unit, queued, c.tiesOf)
		}
		mounts = c.mountsAmong(queued)
		return err
	})
	if awaited != "" || len(mounts) == 0 {
		return awaited
	}
	for _, path := range n.Paths() { // outside of With, because it may take long
		for _, m := range mounts {
			if service.ChangesPath(m.where, path) {
				return m.unit
			}
		}
	}
	return ""
}

// queued returns the units whose start waits or runs.
func (c Conn) queued() (units []string, _ error) {
	var jobs []dbus.JobStatus
	err := c.manager("ListJobs").Store(&jobs)
	for _, job := range jobs {
		if service.JobType(job.JobType).Starts() {
			units = append(units, job.Unit)
		}
	}
	return units, err
}

// tiesOf is empty after an error.
func (c Conn) tiesOf(unit string) service.Ties {
	list := func(property string) []string {
		names, _ := UnitProperty[[]string](c.Other(unit), property)
		return names
	}
	if g, _ := c.Other(unit).Glance(); g.Active == "active" {
		return service.Ties{IsActive: true}
	}
	return service.Ties{Needs: slices.Concat(list("Requires"), list("Requisite"), list("BindsTo")), Wants: list("Wants"), After: list("After")}
}

type pendingMount struct{ unit, where string }

func (c Conn) mountsAmong(units []string) (mounts []pendingMount) {
	for _, unit := range units {
		if !strings.HasSuffix(unit, ".mount") {
			continue
		}
		if where, err := get[string](c, c.Other(unit).path(), "Mount", "Where"); err == nil {
			mounts = append(mounts, pendingMount{unit, where})
		}
	}
	return mounts
}
