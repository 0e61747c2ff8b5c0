package appdata

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// The first copy sets a standby's own files aside. Must anybody hear of that? Not if they are what a fresh package has made.

// Comparison has what the nodes have reported before the app's first start. Their reports no longer have that afterwards.
type Comparison []Offered

// With returns the comparison after a report. It does not change c.
func (c Comparison) With(o Offered) Comparison {
	if !o.Known || slices.Contains(c, o) {
		return c
	}
	others := slices.DeleteFunc(slices.Clone(c), func(old Offered) bool { return old.Node == o.Node })
	return append(others, o)
}

// IsFresh reports whether a standby had only the files of a fresh package when the app started on the holder.
func (c Comparison) IsFresh(standby, holder node.Name) bool {
	indexOf := func(n node.Name) int { return slices.IndexFunc(c, func(o Offered) bool { return o.Node == n }) }
	own, chosen := indexOf(standby), indexOf(holder)
	if own < 0 || chosen < 0 || own == chosen || c[own].Own.Bytes > 0 {
		return false
	}
	return !slices.Contains(Rivals(c[chosen], c), standby)
}
