package apps

// Where is the data of each unit? A person needs that answer when no node runs any longer, so the node keeps it on the disk.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unitnote"
	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/policy/appdata/leaving"
	"github.com/regent/regent/policy/config"
)

// unitNotes has the notes that are on the disk.
type unitNotes struct {
	mu     sync.Mutex
	config *config.Config // for which "of" was read
	of     map[string]leaving.Note
	failed bool // the log has told of a failed write
}

// watchOwners keeps the notes of the units current, until ctx ends.
func (r *Reloader) watchOwners(ctx context.Context) {
	r.renewGates(ctx)
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = time.Second {
		r.noteOwners()
	}
	r.noteOwners() // the data may have moved in the last second
}

// noteOwners writes the notes that have changed. It may hang.
func (r *Reloader) noteOwners() {
	notes := &r.notes
	notes.mu.Lock()
	defer notes.mu.Unlock()
	used := r.Agent.Config()
	if used != notes.config {
		notes.of = r.readNotes(used)
		notes.config = used
	}
	apps := appsByUnit(used)
	kept := sync.OnceValue(local.KeptUnits) // it reads the directories of all units
	for unit, old := range notes.of {
		next := r.nextNote(apps[unit], old)
		if next == old || !slices.Contains(kept(), unit) { // a released unit needs no note
			continue
		}
		err := unitnote.Write(unit, next)
		if err == nil {
			notes.of[unit] = next
		} else if !notes.failed {
			notes.failed = true
			r.Runners.Log.Warn("the node can't note where the data of a unit is", "unit", unit, "err", err)
		}
	}
}

// readNotes returns the notes of the units in c, and of those that this node has had before.
func (r *Reloader) readNotes(c *config.Config) map[string]leaving.Note {
	if systemd.CheckMachine() != nil {
		return nil
	}
	all := map[string]leaving.Note{}
	for _, unit := range local.KeptUnits() {
		if note := unitnote.Read(unit); note.Self == r.Roster.Self {
			all[unit] = note
		}
	}
	for _, app := range c.Apps {
		if c.TakesUnit(r.Roster.Self, app.Unit) {
			unitnote.UnmarkReleased(app.Unit)
			all[app.Unit] = unitnote.Read(app.Unit)
		}
	}
	return all
}

// appsByUnit returns the first app of each unit.
func appsByUnit(c *config.Config) map[string]*config.App {
	apps := map[string]*config.App{}
	for i := range c.Apps {
		if app := &c.Apps[i]; apps[app.Unit] == nil {
			apps[app.Unit] = app
		}
	}
	return apps
}

// nextNote takes nil for a unit that is no app any longer.
func (r *Reloader) nextNote(configured *config.App, n leaving.Note) leaving.Note {
	isApp := configured != nil
	if isApp {
		n.App, n.Self, n.Data, n.Ended = configured.Name, r.Roster.Self, leaving.PlaceOf(*configured), false
	}
	stored, err := r.Runners.Stamps.Watched(n.App)
	if err != nil {
		return n
	}
	if !r.Agent.Status().Trusted {
		return n.HeardLate(stored.Record)
	}
	app := r.statusOf(n.App)
	n.Ended = !isApp && !app.Wanted && app.Node == ""
	return n.Heard(stored.Record, app.Node)
}
