package apps

// What does "regent apply" say about the apps whose data regent copies?

import (
	"context"
	"slices"
	"strings"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// surveyCopies returns config.Survey.Copies.
func (r *Reloader) surveyCopies(used, files *config.Config) map[policy.App][]string {
	copied := r.ownApps(files, func(a config.App) bool { return a.CopyEvery != 0 })
	if len(copied) == 0 {
		return nil
	}
	noRsync := storage.CheckRsync()
	all := map[policy.App][]string{}
	for i, notes := range async.Map(copied, func(app config.App) []string { return r.notesOnSettings(used, files, app) }) {
		texts := []string{}
		if noRsync != nil {
			texts = append(texts, "no copy of its data can be made: "+noRsync.Error())
		}
		all[copied[i].Name] = append(texts, notes...)
	}
	return all
}

// notesOnSettings says what follows if the data has more than the app's own files.
func (r *Reloader) notesOnSettings(used, files *config.Config, app config.App) []string {
	def := r.Runners.definition(files, app)
	old, known := used.App(app.Name)
	isCopiedAlready := known && old.CopyEvery > 0 && slices.Equal(old.Data, app.Data)
	notes, _ := async.Within(context.Background(), searchMax, func() (notes []string) { // a disk may hang
		if workload.Of(def).AwaitsProject() {
			notes = append(notes, app.Compose+" is missing, and must come with the first copy from a node that has it")
		}
		if isCopiedAlready { // an earlier plan has given this advice, and nothing would ever end it
			return notes
		}
		if dirs := storage.WithConffiles(context.Background(), def.DataPaths()); len(dirs) > 0 {
			notes = append(notes, "a package has conffiles in "+strings.Join(dirs, " and ")+". Upgrade it first on the node that runs the app, "+
				"without a drain, and then on the standbys. Otherwise the copies undo the new conffiles")
		}
		return notes
	})
	return notes
}
