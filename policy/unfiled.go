package policy

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// Place is a directory in which a node has files of an app, and which none of the keys data, mount and disposable covers.
type Place struct {
	Node     node.Name `json:"node"`
	Dir      string    `json:"dir"`
	File     string    `json:"file,omitempty"`   // one of those files; the place is not forgotten while it exists
	IsProven bool      `json:"proven,omitempty"` // the app is known to need it. Otherwise it is only a question
}

// Unfiled has the places of all nodes on which an app has run. The node that had some first comes first, because its
// files are the older ones. No method changes the list in place.
type Unfiled []Place

// On returns the places of one node.
func (u Unfiled) On(n node.Name) Unfiled {
	return slices.DeleteFunc(slices.Clone(u), func(p Place) bool { return p.Node != n })
}

// Has reports whether a node has a place.
func (u Unfiled) Has(n node.Name) bool {
	return slices.ContainsFunc(u, func(p Place) bool { return p.Node == n })
}

// Dirs returns the directories.
func (u Unfiled) Dirs() (dirs []string) {
	for _, p := range u {
		dirs = append(dirs, p.Dir)
	}
	return dirs
}

// With replaces the places of node n, which keeps its rank. It drops the places of other nodes that are filed by now.
func (u Unfiled) With(n node.Name, own Unfiled, isFiled func(dir string) bool) (next Unfiled) {
	for _, p := range u {
		if p.Node == n {
			next = append(next, own...)
			own = nil
		} else if !isFiled(p.Dir) {
			next = append(next, p)
		}
	}
	return append(next, own...)
}
