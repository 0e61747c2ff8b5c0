package apps

// What does "regent apply" say about the copies of the data, and about what would stay behind?

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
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
	for i, notes := range async.Map(copied, func(app config.App) []string {
		return append(r.notesOnSettings(used, files, app), r.notesOnPauses(files, app)...)
	}) {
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

// notesOnPauses speaks for a whole group, under the name of its first app.
func (r *Reloader) notesOnPauses(files *config.Config, app config.App) []string {
	names := workload.Of(r.Runners.definition(files, app)).Copied().Group
	if names[0] != app.Name {
		return nil
	}
	var group []storage.Data
	for _, name := range names {
		member, _ := files.App(name) // the group comes from these files
		group = append(group, workload.Of(r.Runners.definition(files, *member)).Copied())
	}
	ctx, cancel := context.WithTimeout(context.Background(), linkSearchMax)
	defer cancel()
	text, _ := async.Within(context.Background(), searchMax, func() string { return storage.WarnOfPauses(ctx, group) }) // a disk may hang
	if text == "" {
		return nil
	}
	return []string{text}
}

// patternSearchMax is what a large cache adds to "regent apply". The copies spare a database that this search misses.
const patternSearchMax = 5 * time.Second

// refusedPatterns returns a part of config.Survey.Refusals.
func (r *Reloader) refusedPatterns(files *config.Config) map[policy.App][]string {
	apps := r.ownApps(files, func(a config.App) bool { return len(a.CopyExcept) > 0 })
	ctx, cancel := context.WithTimeout(context.Background(), patternSearchMax)
	defer cancel()
	results := async.Map(apps, func(a config.App) []string {
		return storage.RefusePatterns(ctx, workload.Of(r.Runners.definition(files, a)).Copied())
	})
	refusals := map[policy.App][]string{}
	for i, texts := range results {
		if len(texts) > 0 {
			refusals[apps[i].Name] = texts
		}
	}
	return refusals
}

// searchMax limits the search for links, because a disk may hang.
const searchMax = 3 * time.Second

// linkSearchMax is what large data adds to each "regent apply".
const linkSearchMax = time.Second

// surveyLinks returns a warning for each app of this node that has links out of its data. A local app never moves.
func (r *Reloader) surveyLinks(files *config.Config) map[policy.App]string {
	moving := r.ownApps(files, func(a config.App) bool {
		_, hasList := files.Spec(a.Name)
		return hasList || len(files.Specs) == 0 // files without any list take the lists of the cluster
	})
	texts := map[policy.App]string{}
	for i, links := range async.Map(moving, func(app config.App) []appdata.Link { return r.linksOut(files, app) }) {
		if len(links) > 0 {
			texts[moving[i].Name] = appdata.LinkWarning(links)
		}
	}
	return texts
}

func (r *Reloader) linksOut(files *config.Config, app config.App) []appdata.Link {
	ctx, cancel := context.WithTimeout(context.Background(), linkSearchMax)
	defer cancel()
	links, _ := async.Within(context.Background(), searchMax, func() []appdata.Link { // a disk may hang
		return workload.Of(r.Runners.definition(files, app)).LinksOut(ctx)
	})
	return links
}

// checkDataKind passes if the disk hangs. A change of the app must be possible while its NFS server is down.
func checkDataKind(w workload.Workload) error {
	err, _ := async.Within(context.Background(), time.Second, w.CheckDataKind)
	return err
}
