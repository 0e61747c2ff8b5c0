package apps

// Which settings has "regent apply" replaced on this node? With that, the nodes recognize one that has missed the command.

import (
	"cmp"
	"encoding/json"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/config"
)

const replacedFile = "replaced.json" // in the data directory

func readReplaced(r *Runners) (all map[string]policy.Replacement) {
	if _, err := disk.ReadJSON(filepath.Join(r.Dirs.data, replacedFile), &all); err != nil {
		r.Log.Warn("this node can't tell which nodes have missed an earlier regent apply", "err", err)
		return nil
	}
	return all
}

// noteApply remembers the old settings of the apps that an apply has changed. The caller holds r.mu.
func (r *Reloader) noteApply(files *config.Config, before policy.Files) {
	f, now := r.inUse(), policy.TimeOf(time.Now())
	f.Replaced = r.replaced
	missed.NoteApply(&f, "apps", before.Hashes["apps"], now) // very many apps share this key
	sameFile, specs := r.reception.delivered.Swap(false), r.Agent.Status().Specs
	for _, a := range files.Apps {
		// Unless all nodes get the same file, the command has compared only those in the app's list.
		if spec := cmp.Or(policy.FindSpec(files.Specs, a.Name), policy.FindSpec(specs, a.Name)); sameFile || spec == nil || slices.Contains(spec.Nodes(), r.Roster.Self) {
			key := "apps." + string(a.Name)
			missed.NoteApply(&f, key, before.Hashes[key], now)
		}
	}
	r.saveReplaced(f.Replaced)
}

// leftBy returns the hashes in use that a reload to next would change.
func (r *Reloader) leftBy(next *config.Config) map[string]string {
	left, after := r.inUse().Hashes, r.hashesOf(next).Hashes
	maps.DeleteFunc(left, func(key, hash string) bool { return after[key] == hash })
	return left
}

// saveReplaced writes only a change. The caller holds r.mu.
func (r *Reloader) saveReplaced(all map[string]policy.Replacement) {
	if r.closed || reflect.DeepEqual(all, r.replaced) {
		return
	}
	r.replaced = all
	body, _ := json.Marshal(all) // texts and numbers can always be encoded
	if err := samehost.AwaitDisk(time.Second, func() error { return disk.Replace(filepath.Join(r.Runners.Dirs.data, replacedFile), body) }); err != nil {
		r.Runners.Log.Warn("after a restart, this node may not tell which nodes have missed a regent apply", "err", err)
	}
}
