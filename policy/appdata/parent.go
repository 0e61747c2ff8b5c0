package appdata

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy/node"
)

// InnerDir returns a directory of the record that lies inside a new one without a stamp, and that this node has stamped last, or "".
func (r Record) InnerDir(self node.Name, f Found) string {
	if _, known := r.Dirs[f.Name]; known || f.Stamp != (Stamp{}) || f.Mount {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(r.Dirs)) {
		if last := r.Dirs[name]; Contains(f.Name, name) && last.Node == self && !last.Mount {
			return name
		}
	}
	return ""
}
