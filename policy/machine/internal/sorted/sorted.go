// Package sorted keeps lists in order. Pure code uses them where the order of a map would be random.
package sorted

import (
	"cmp"
	"slices"
)

// Put adds or replaces v in a list that is sorted by name. It reports whether the list changed.
func Put[T comparable, N cmp.Ordered](list *[]T, v T, name func(T) N) bool {
	i, found := slices.BinarySearchFunc(*list, v, func(a, b T) int { return cmp.Compare(name(a), name(b)) })
	if !found {
		*list = slices.Insert(*list, i, v)
		return true
	}
	changed := (*list)[i] != v
	(*list)[i] = v
	return changed
}
