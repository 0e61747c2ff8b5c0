package apps

// What does "regent apply" say about the apps whose data regent copies?

import (
	"context"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/internal/policy/trouble"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/manager/internal/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// searchMax limits the search for a database. The first copy finds one that this search has missed.
const searchMax = 3 * time.Second

// surveyCopies returns config.Survey.Copies.
func (r *Reloader) surveyCopies(files *config.Config) map[policy.App][]string {
	copied := slices.DeleteFunc(slices.Clone(files.Apps), func(a config.App) bool {
		spec, hasList := files.Spec(a.Name)
		return a.CopyEvery == 0 || hasList && !slices.Contains(spec.Nodes(), r.Roster.Self)
	})
	if len(copied) == 0 {
		return nil
	}
	noRsync := storage.CheckRsync()
	databases := async.Map(copied, func(app config.App) appdata.Database { return r.undecidedDatabase(files, app) })
	all := map[policy.App][]string{}
	for i, app := range copied {
		warnings := []string{}
		if noRsync != nil {
			warnings = append(warnings, "no copy of its data can be made: "+noRsync.Error())
		}
		if db := databases[i]; db.Kind != "" {
			warnings = append(warnings, trouble.HasDatabase(db.Kind, db.Path)+". "+trouble.ToChooseDatabaseCopies)
		}
		all[app.Name] = warnings
	}
	return all
}

func (r *Reloader) undecidedDatabase(files *config.Config, app config.App) appdata.Database {
	if app.DatabaseCopies != "" {
		return appdata.Database{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), searchMax)
	defer cancel()
	dirs := workload.Of(r.Runners.definition(files, app)).VisibleData()
	var found appdata.Database
	if !async.Receive(ctx, async.Go(func() { found = storage.FindDatabase(ctx, dirs) })) { // a disk may hang
		return appdata.Database{}
	}
	return found
}
