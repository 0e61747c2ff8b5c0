package policy

import (
	"maps"
	"slices"
)

// FileState says how a node's configuration files on disk differ from what the node uses. Empty: they don't.
type FileState string

// The states of files.
const (
	FilesChanged  FileState = "not_reloaded" // a reload would change something
	FilesPartly   FileState = "not_applied"  // the files have changes that a reload can't apply
	FilesUnusable FileState = "unusable"     // an app could not start with them
	FilesBroken   FileState = "broken"       // the node could not start with them
)

// Files is what a node tells the others about its configuration files. It reveals no command, user or environment.
type Files struct {
	State     FileState         `json:"state,omitempty"`
	OtherSpec bool              `json:"other_spec,omitempty"` // the files have another specification than the cluster
	NewSpec   bool              `json:"new_spec,omitempty"`   // the cluster never had that specification, so the node would exit at a restart
	Unapplied bool              `json:"unapplied,omitempty"`  // like NewSpec, but the node would stay up
	Cookie    string            `json:"cookie,omitempty"`     // fingerprint of the cookie that is the key of the hashes
	Hashes    map[string]string `json:"hashes,omitempty"`     // of the settings in use, by key

	Replaced map[string]Replacement `json:"replaced,omitempty"` // for the keys of Hashes that "regent apply" has changed on this node, or that have gone back
}

// Replacement says which settings of an app "regent apply" has replaced. That command is meant for all nodes, unlike a reload.
// So a node that still uses such settings has missed it, and does not differ on purpose.
type Replacement struct {
	At  Time     `json:"at"`
	Old []string `json:"old"` // hashes, the latest last; may be empty: see NoteReturns
	New string   `json:"new"`
}

const replacedMax = 8 // hashes in Replacement.Old

// NoteApply adds to Replaced how an apply has changed an app's key, whose hash was old. It changes no map in place.
func (f *Files) NoteApply(key, old string, now Time) {
	r, hash := f.Replaced[key], f.Hashes[key]
	if old == "" || hash == "" || old == hash {
		return
	}
	all := append(slices.DeleteFunc(slices.Clone(r.Old), func(h string) bool { return h == hash }), old)
	f.note(key, all[max(len(all)-replacedMax, 0):], now)
}

// NoteReturns adds to Replaced the settings that somebody has gone back to without an apply changing them. No earlier apply
// makes them outdated, but they make no other settings outdated either. unloaded has the hashes that were in use while
// the files on disk had other settings for their keys. It changes no map in place.
func (f *Files) NoteReturns(unloaded map[string]string, now Time) {
	for _, key := range slices.Sorted(maps.Keys(f.Hashes)) {
		switch r, hash := f.Replaced[key], f.Hashes[key]; {
		case slices.Contains(r.Old, hash): // by a reload or a restart
			f.note(key, nil, now)
		case f.State == "" && unloaded[key] == hash: // the old file is back, and the node has never left its settings
			f.note(key, r.Old, now)
		}
	}
}

func (f *Files) note(key string, old []string, now Time) {
	next := map[string]Replacement{}
	maps.Copy(next, f.Replaced)
	next[key] = Replacement{At: max(now, next[key].At+1), Old: old, New: f.Hashes[key]}
	f.Replaced = next
}

// KeepValidReplaced forgets the settings that have changed in another way since their apply. It changes no map in place.
func (f *Files) KeepValidReplaced() {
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

// MissedApply returns the keys whose settings on this node an apply has replaced on some node, and that no node has gone back to since. They are sorted.
func (f *Files) MissedApply(all []*Files) (keys []string) {
	for _, other := range all {
		for _, key := range slices.Sorted(maps.Keys(other.Replaced)) {
			r, hash := other.Replaced[key], f.Hashes[key]
			restored := func(g *Files) bool { return g.Replaced[key].New == hash && g.Replaced[key].At > r.At }
			if slices.Contains(r.Old, hash) && !slices.ContainsFunc(all, restored) {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Equal reports whether two reports say the same. Both may be nil.
func (f *Files) Equal(g *Files) bool {
	if f == nil || g == nil {
		return f == g
	}
	return f.State == g.State && f.OtherSpec == g.OtherSpec && f.NewSpec == g.NewSpec && f.Unapplied == g.Unapplied && f.Cookie == g.Cookie && maps.Equal(f.Hashes, g.Hashes) &&
		maps.EqualFunc(f.Replaced, g.Replaced, func(a, b Replacement) bool { return a.At == b.At && a.New == b.New && slices.Equal(a.Old, b.Old) })
}
