package unit

import (
	"context"
	"slices"
	"strings"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/resource/service"
)

// StillStarting returns a unit that the app needs, and that systemd has yet to start. It returns "" if systemd does not tell.
func StillStarting(n Needs) (awaited string) {
	if systemd.CheckMachine() != nil {
		return ""
	}
	var mounts []pendingMount
	_ = withService(context.Background(), n.Unit, systemd.WorkMax, func(s conn) error { // after an error, the app's examination says what is wrong
		queued, err := s.queued()
		switch {
		case len(queued) == 0:
		case slices.Contains(queued, n.Daemon):
			awaited = n.Daemon
		case n.Unit != "":
			awaited = service.AwaitedUnit(n.Unit, queued, s.tiesOf)
		}
		mounts = s.mountsAmong(queued)
		return err
	})
	if awaited != "" || len(mounts) == 0 {
		return awaited
	}
	for _, path := range n.Paths() { // outside of withService, because it may take long
		for _, m := range mounts {
			if service.ChangesPath(m.where, path) {
				return m.unit
			}
		}
	}
	return ""
}

// queued returns the units whose start waits or runs.
func (s conn) queued() (units []string, _ error) {
	jobs, err := s.Jobs()
	for _, job := range jobs {
		if service.JobType(job.JobType).Starts() {
			units = append(units, job.Unit)
		}
	}
	return units, err
}

// tiesOf is empty after an error.
func (s conn) tiesOf(unit string) service.Ties {
	list := func(property string) []string {
		names, _ := systemd.UnitProperty[[]string](s.Other(unit), property)
		return names
	}
	if g, _ := s.Other(unit).Glance(); g.Active == "active" {
		return service.Ties{IsActive: true}
	}
	return service.Ties{Needs: slices.Concat(list("Requires"), list("Requisite"), list("BindsTo")), Wants: list("Wants"), After: list("After")}
}

type pendingMount struct{ unit, where string }

func (s conn) mountsAmong(units []string) (mounts []pendingMount) {
	for _, unit := range units {
		if !strings.HasSuffix(unit, ".mount") {
			continue
		}
		if where, err := s.Other(unit).MountPoint(); err == nil {
			mounts = append(mounts, pendingMount{unit, where})
		}
	}
	return mounts
}
