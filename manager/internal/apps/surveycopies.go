package apps

// What does "regent apply" say about the apps whose data regent copies?

import (
	"slices"

	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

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
	all := map[policy.App][]string{}
	for _, app := range copied {
		all[app.Name] = []string{}
		if noRsync != nil {
			all[app.Name] = []string{"no copy of its data can be made: " + noRsync.Error()}
		}
	}
	return all
}
