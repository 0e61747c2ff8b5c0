package policy

import (
	"maps"
	"slices"
)

// Copy describes one voter's copy of the records. Each write has a sequence number.
type Copy struct {
	Last   uint64            // the newest write that this voter has received
	Newest map[string]uint64 // by subject: the newest write whose value is in this copy
}

// Lost lists the subjects whose newest value only the other copy has. It ignores writes after
// c.Last: this voter may still receive them.
func (c Copy) Lost(other Copy) []string {
	var lost []string
	for _, subject := range slices.Sorted(maps.Keys(other.Newest)) {
		if seq := other.Newest[subject]; seq <= c.Last && c.Newest[subject] < seq {
			lost = append(lost, subject)
		}
	}
	return lost
}
