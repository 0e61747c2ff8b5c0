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
	Unread    bool              `json:"unread,omitempty"`     // the node's program reads no files again, so "regent apply" can't help
	Cookie    string            `json:"cookie,omitempty"`     // fingerprint of the cookie that is the key of the hashes
	Hashes    map[string]string `json:"hashes,omitempty"`     // of the settings in use, by key

	Replaced map[string]Replacement `json:"replaced,omitempty"` // for the keys of Hashes that "regent apply" has changed on this node, or that have gone back
}

// Replacement says which settings of an app "regent apply" has replaced. That command is meant for all nodes, unlike a reload.
// So a node that still uses such settings has missed it, and does not differ on purpose.
type Replacement struct {
	At  Time     `json:"at"`
	Old []string `json:"old"` // hashes, the latest last; may be empty if the node has gone back to these settings
	New string   `json:"new"`
}

// Equal reports whether two reports say the same. Both may be nil.
func (f *Files) Equal(g *Files) bool {
	if f == nil || g == nil {
		return f == g
	}
	return f.State == g.State && f.OtherSpec == g.OtherSpec && f.NewSpec == g.NewSpec && f.Unapplied == g.Unapplied && f.Unread == g.Unread && f.Cookie == g.Cookie && maps.Equal(f.Hashes, g.Hashes) &&
		maps.EqualFunc(f.Replaced, g.Replaced, func(a, b Replacement) bool { return a.At == b.At && a.New == b.New && slices.Equal(a.Old, b.Old) })
}
