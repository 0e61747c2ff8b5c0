package voters

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
)

// What happens if voters return with empty disks? A minority gets new copies. But the votes of a majority could
// make an empty copy the leader of a stream. So a voter that has its data keeps such a majority out.

// LostDisk reports whether a voter runs with other data than the roster names.
func (r Roster) LostDisk(n node.Name, id string) bool {
	return id != "" && r.Disks[n] != "" && r.Disks[n] != id
}

// WithDisk returns the roster that names a voter's present data.
func (r Roster) WithDisk(n node.Name, id string) Roster {
	disks := map[node.Name]string{}
	maps.Copy(disks, r.Disks)
	disks[n], r.Disks = id, disks
	return r
}

// LostDisks returns the voters that run with a new disk, if they are a majority. ids has the ID of each voter
// that has answered. Only an operator may continue without their data: a volume may just not be mounted.
func (r Roster) LostDisks(ids map[node.Name]string) []node.Name {
	lost := slices.DeleteFunc(r.Seated(), func(n node.Name) bool { return !r.LostDisk(n, ids[n]) })
	// If all disks are new, the bucket is new too, and the nodes notice that.
	if !outvoted(r.Current(), without(r.Current(), lost)) || len(without(r.Seated(), lost)) == 0 {
		return nil
	}
	return lost
}

// Heard is what the servers have answered at their client ports, in one search. They have all logged in.
type Heard struct {
	At         time.Time // when the search began
	Disks      map[node.Name]string
	WithQuorum []node.Name // the servers that see a leader
}

// Gate decides which voters may connect to the cluster port of one voter.
type Gate struct {
	Self  node.Name
	shown map[node.Name]shownDisk
}

// shownDisk is a new ID from a certificate whose key TLS has not checked yet. A stranger may have replayed it.
type shownDisk struct {
	id    string
	named string // the ID that the roster had then
	since time.Time
}

// Admits reports whether the voter other may connect. own and id are the IDs of the two disks.
func (g *Gate) Admits(r Roster, heard Heard, own string, other node.Name, id string, now time.Time) bool {
	if !r.LostDisk(other, id) || other == g.Self { // note nothing: this certificate may be an old one
		return true
	}
	if g.shown == nil {
		g.shown = map[node.Name]shownDisk{}
	}
	if before := g.shown[other]; before.id != id || before.named != r.Disks[other] {
		g.shown[other] = shownDisk{id, r.Disks[other], now}
	}
	ids := map[node.Name]string{g.Self: own}
	for _, n := range r.Seated() {
		switch shown, ok := g.shown[n]; {
		case !ok || shown.named != r.Disks[n]: // it has shown no new disk, or has got a copy since then
		case n != other && heard.At.After(shown.since): // a later answer of that voter corrects its certificate
			ids[n] = cmp.Or(heard.Disks[n], shown.id)
		default:
			ids[n] = shown.id
		}
	}
	lost := r.LostDisks(ids)
	return slices.Contains(lost, g.Self) || !slices.Contains(lost, other)
}
