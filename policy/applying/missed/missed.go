// Package missed (not for users) finds the nodes that have missed a "regent apply", from what all nodes say about their files.
package missed

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Hint is the advice for a node that has missed an apply.
const Hint = "To catch up, run again: regent apply FILE. Without remote_apply, copy the file there, and run: regent apply"

const replacedMax = 8 // hashes in Replacement.Old

// NoteApply adds to f.Replaced how an apply has changed an app's key, whose hash was old. It changes no map in place.
func NoteApply(f *policy.Files, key, old string, now policy.Time) {
	r, hash := f.Replaced[key], f.Hashes[key]
	if old == "" || hash == "" || old == hash {
		return
	}
	all := append(slices.DeleteFunc(slices.Clone(r.Old), func(h string) bool { return h == hash }), old)
	note(f, key, all[max(len(all)-replacedMax, 0):], now)
}

// NoteReturns adds to f.Replaced the settings that somebody has gone back to without an apply changing them. No earlier apply
// makes them outdated, but they make no other settings outdated either. unloaded has the hashes that were in use while
// the files on disk had other settings for their keys. It changes no map in place.
func NoteReturns(f *policy.Files, unloaded map[string]string, now policy.Time) {
	for _, key := range slices.Sorted(maps.Keys(f.Hashes)) {
		switch r, hash := f.Replaced[key], f.Hashes[key]; {
		case slices.Contains(r.Old, hash): // by a reload or a restart
			note(f, key, nil, now)
		case f.State == "" && unloaded[key] == hash: // the old file is back, and the node has never left its settings
			note(f, key, r.Old, now)
		}
	}
}

func note(f *policy.Files, key string, old []string, now policy.Time) {
	next := map[string]policy.Replacement{}
	maps.Copy(next, f.Replaced)
	next[key] = policy.Replacement{At: max(now, next[key].At+1), Old: old, New: f.Hashes[key]}
	f.Replaced = next
}

// KeepValid forgets the settings that have changed in another way since their apply. It changes no map in place.
func KeepValid(f *policy.Files) {
	f.Replaced = maps.Clone(f.Replaced)
	for _, key := range slices.Sorted(maps.Keys(f.Replaced)) {
		if r := f.Replaced[key]; r.New == "" || r.New != f.Hashes[key] || len(r.Old) > replacedMax || slices.Contains(r.Old, "") {
			delete(f.Replaced, key)
		}
	}
	if len(f.Replaced) == 0 {
		f.Replaced = nil
	}
}

// Keys returns the keys whose settings in f an apply has replaced on some node, and that no node has gone back to since. They are sorted.
func Keys(f *policy.Files, all []*policy.Files) (keys []string) {
	for _, other := range all {
		for _, key := range slices.Sorted(maps.Keys(other.Replaced)) {
			r, hash := other.Replaced[key], f.Hashes[key]
			restored := func(g *policy.Files) bool { return g.Replaced[key].New == hash && g.Replaced[key].At > r.At }
			if slices.Contains(r.Old, hash) && !slices.ContainsFunc(all, restored) {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// ByNode returns the outdated keys of each node that has any.
func ByNode(files map[node.Name]*policy.Files) map[node.Name][]string {
	nodes, missed := slices.Sorted(maps.Keys(files)), map[node.Name][]string{}
	var witnesses []*policy.Files
	for _, n := range nodes {
		if f := files[n]; len(f.Replaced) > 0 {
			witnesses = append(witnesses, f)
		}
	}
	for _, n := range nodes {
		if keys := Keys(files[n], witnesses); len(keys) > 0 {
			missed[n] = keys
		}
	}
	return missed
}
