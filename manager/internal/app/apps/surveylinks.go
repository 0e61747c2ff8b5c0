package apps

// What does "regent apply" say about data that would stay behind, or that is no directory?

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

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
