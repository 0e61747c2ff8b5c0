package trap

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy/appdata"
)

// proofsMax limits the memory for an app that keeps making files.
const proofsMax = 1000

// Proofs are the files in which looks have seen one app's state. No look sees all of a large tree, so only they can show
// that the state has left it. The zero value knows none.
type Proofs struct {
	files      map[string]bool
	areTooMany bool
}

// Note adds the state that a look has seen.
func (p *Proofs) Note(s Sight) {
	seen := slices.DeleteFunc(slices.Clone(s.Open), func(f File) bool { return isScratchFile(f.Path) })
	for _, t := range s.Trees {
		seen = append(seen, t.state(s.Since)...)
	}
	if p.files == nil {
		p.files = map[string]bool{}
	}
	for _, f := range seen {
		if len(p.files) == proofsMax && !p.files[f.Path] {
			p.areTooMany = true
			return
		}
		p.files[f.Path] = true
	}
}

// In returns all files that have been state in a directory. It returns none if they are not known.
func (p *Proofs) In(dir string) []string {
	if p.areTooMany {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.files)), func(file string) bool { return !appdata.Contains(dir, file) })
}
