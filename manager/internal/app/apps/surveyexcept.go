package apps

// Does a pattern of copy_except match a file of a database?

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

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
