// Package voters (not for users) decides who the voters are, and how they change while the cluster runs.
//
// The Roster says which nodes run a NATS server. Change, Replacement and Recover make a new roster.
// Next then gives one step at a time, until JetStream matches the roster. Next depends only on the
// roster and on what JetStream shows now, so any voter can continue a change that another has begun.
package voters

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Roster is the value of the key "voters". Each node also keeps it on its disk, because a node must
// know the voters before it can read the store.
type Roster struct {
	V      policy.VersionField `json:"v"`
	ID     string              `json:"id"`            // random, chosen at the first boot; empty: the roster is only a guess from a node's files
	Era    int64               `json:"era,omitempty"` // grows with each roster that a voter has made without a quorum
	Serial int64               `json:"serial"`        // grows with each write

	Voters   []node.Name `json:"voters"`         // sorted; during a change, the voters before it
	Want     []node.Name `json:"want,omitempty"` // sorted; the voters after the change; empty: there is no change
	Seats    []Seat      `json:"seats"`          // the nodes that run a server now, sorted
	Replicas int         `json:"replicas"`       // the most copies that the records may have

	Disks  map[node.Name]string `json:"disks,omitempty"`  // the ID of each voter's data; see LostDisks
	Alone  []Seat               `json:"alone,omitempty"`  // the voters that were once the only one; see Displaces
	Former []Seat               `json:"former,omitempty"` // the last voters that have lost their seats; see Unaware

	Abandoned  []node.Name `json:"abandoned,omitempty"`  // lost voters whose data the operator has given up
	GivenUp    []node.Name `json:"given_up,omitempty"`   // former voters that have not heard of the recovery yet, and may still have their data
	Recovering bool        `json:"recovering,omitempty"` // no node may write until the step Fence is done

	Extra policy.Extra `json:"-"`
}

// Seat is a node that runs a server, and the addresses at which others reach that server.
type Seat struct {
	Node    node.Name `json:"node"`
	Client  string    `json:"client"`
	Cluster string    `json:"cluster"`
}

// Guess returns the roster of a cluster that has not booted yet. The seats must be sorted.
func Guess(seats []Seat) Roster {
	r := Roster{Seats: seats, Replicas: len(seats)}
	r.Voters = r.Seated()
	return r.noteAlone()
}

func (r Roster) noteAlone() Roster {
	if len(r.Seats) == 1 {
		r.Alone = append(slices.DeleteFunc(slices.Clone(r.Alone), func(s Seat) bool { return s.Node == r.Seats[0].Node }), r.Seats[0])
	}
	return r
}

// FormerAlone returns the nodes without a seat that were once the only voter.
func (r Roster) FormerAlone() []Seat {
	return slices.DeleteFunc(slices.Clone(r.Alone), func(s Seat) bool { return slices.Contains(r.Seated(), s.Node) })
}

// formerMax limits Roster.Former.
const formerMax = 8

// dismiss takes the seats of nodes away, and remembers their addresses.
func (r Roster) dismiss(names ...node.Name) Roster {
	named := func(s Seat) bool { return slices.Contains(names, s.Node) }
	leaving := slices.DeleteFunc(slices.Clone(r.Seats), func(s Seat) bool { return !named(s) })
	r.Former = append(slices.DeleteFunc(slices.Clone(r.Former), named), leaving...)
	r.Former = r.Former[max(len(r.Former)-formerMax, 0):]
	return r.withoutSeats(names...)
}

// Unaware returns the former voters that may not know of their dismissal, because they are not up. The voters
// must tell them. Otherwise such a node could return, find none of its old voters, and let an operator recover a second cluster.
func (r Roster) Unaware(up []node.Name) []Seat {
	return slices.DeleteFunc(slices.Clone(r.Former), func(s Seat) bool {
		return slices.Contains(up, s.Node) || slices.ContainsFunc(r.Seats, func(o Seat) bool { return o.Node == s.Node || o.Client == s.Client })
	})
}

// Founded reports whether JetStream has formed with the voters of a guess, so that the guess may become the
// cluster's roster. A member that is down may be left over from an earlier configuration.
func Founded(guess Roster, members, up []node.Name) bool {
	others := without(members, guess.Voters)
	return len(without(guess.Voters, members)) == 0 && len(without(others, up)) == len(others)
}

// Fixed reports whether the roster comes from the cluster, and not from a node's files.
func (r Roster) Fixed() bool { return r.ID != "" }

// Changing reports whether a change has begun and is not done.
func (r Roster) Changing() bool { return len(r.Want) > 0 }

// Target returns the nodes that should be voters.
func (r Roster) Target() []node.Name {
	if r.Changing() {
		return r.Want
	}
	return r.Voters
}

// Seated returns the nodes that run a server.
func (r Roster) Seated() (names []node.Name) {
	for _, s := range r.Seats {
		names = append(names, s.Node)
	}
	return names
}

// Seat returns the seat of a node, if it has one.
func (r Roster) Seat(n node.Name) (Seat, bool) {
	if i := slices.IndexFunc(r.Seats, func(s Seat) bool { return s.Node == n }); i >= 0 {
		return r.Seats[i], true
	}
	return Seat{}, false
}

// Current returns the voters that count now: those from before the change that have not left yet.
// If all of these have left, it returns the new ones.
func (r Roster) Current() []node.Name {
	if old := among(r.Voters, r.Seated()); len(old) > 0 {
		return old
	}
	return r.Seated()
}

// NewBucketReplicas returns how many copies a new bucket gets. It is 0 for an empty roster.
func (r Roster) NewBucketReplicas() int {
	if r.Recovering {
		return r.Replicas
	}
	return min(len(r.Current()), len(r.Target()))
}

// Supersedes reports whether r is a later roster of the same cluster than o, or o is only a guess.
func (r Roster) Supersedes(o Roster) bool {
	return r.Fixed() && (!o.Fixed() || r.ID == o.ID && cmp.Or(cmp.Compare(r.Era, o.Era), cmp.Compare(r.Serial, o.Serial)) > 0)
}

// Foreign reports whether the rosters belong to two clusters that have booted separately.
func (r Roster) Foreign(o Roster) bool { return r.Fixed() && o.Fixed() && r.ID != o.ID }

// Displaces reports whether o may be a second cluster that a present or former voter of r has created by mistake. That happens
// if the voter loses its disk, and its files name it as the only voter. Cluster o must stop if r has a quorum.
// Otherwise each app runs twice.
func (r Roster) Displaces(o Roster) bool {
	return r.Foreign(o) && len(o.Seats) == 1 && !slices.Equal(r.Seated(), o.Seated()) &&
		slices.ContainsFunc(slices.Concat(r.Seats, r.Alone), func(s Seat) bool { return s.Node == o.Seats[0].Node })
}

// Returned returns the roster after a voter that was given up has set its data aside.
func (r Roster) Returned(n node.Name) Roster {
	r.GivenUp = without(r.GivenUp, []node.Name{n})
	return r
}

// WithSeat returns the roster with a new or changed seat.
func (r Roster) WithSeat(seat Seat) Roster {
	r.Seats = append(r.withoutSeats(seat.Node).Seats, seat)
	slices.SortFunc(r.Seats, func(a, b Seat) int { return cmp.Compare(a.Node, b.Node) })
	return r
}

func (r Roster) withoutSeats(names ...node.Name) Roster {
	r.Seats = slices.DeleteFunc(slices.Clone(r.Seats), func(s Seat) bool { return slices.Contains(names, s.Node) })
	r.Disks = maps.Clone(r.Disks)
	for _, n := range names {
		delete(r.Disks, n)
	}
	return r
}

// Check returns an error if a stored or received roster makes no sense. No node may act on such a roster.
func (r Roster) Check() error {
	if !r.Fixed() || len(r.Voters) == 0 || len(r.Target())%2 == 0 || r.Replicas < len(r.Target()) {
		return errors.New("the list of voters is incomplete")
	}
	if missing := without(r.Target(), r.Seated()); len(missing) > 0 {
		return errors.New("there is no address for " + List(missing))
	}
	if min(r.Serial, r.Era) < 0 || max(r.Serial, r.Era) > countMax {
		return errors.New("the list of voters has an impossible serial or era")
	}
	for _, names := range [][]node.Name{r.Voters, r.Want, r.Seated(), r.GivenUp} {
		for i, n := range names {
			if _, err := node.Parse(string(n)); err != nil {
				return err
			}
			if slices.Contains(names[:i], n) {
				return errors.New("the list of voters names " + string(n) + " twice")
			}
		}
	}
	for _, s := range slices.Concat(r.Alone, r.Former) {
		if !isAddress(s.Client) {
			return errors.New("an address of " + string(s.Node) + " is not HOST:PORT")
		}
	}
	for i, s := range r.Seats {
		if !isAddress(s.Client) || !isAddress(s.Cluster) {
			return errors.New("an address of " + string(s.Node) + " is not HOST:PORT")
		}
		if slices.ContainsFunc(r.Seats[:i], func(o Seat) bool { return o.Cluster == s.Cluster }) {
			return errors.New("two voters have the address " + s.Cluster)
		}
	}
	return nil
}

var hostAndPort = lazy.Compile(`^(?:\[(.+)\]|([^:\[]+)):(\d+)$`)

// isAddress accepts the addresses that a configuration may have.
func isAddress(text string) bool {
	m := hostAndPort.FindStringSubmatch(text)
	if m == nil {
		return false
	}
	_, badHost := node.Parse("x@" + m[1] + m[2])
	port, badPort := strconv.ParseUint(m[3], 10, 16)
	return badHost == nil && badPort == nil && port > 0
}

const (
	countMax = 1 << 53 // the highest serial and era
	leapMax  = 1 << 32 // a larger jump is damage: it could bring the count so near countMax that writes soon fail
)

// Rejects reports whether a node with the roster r must treat the stored roster as damaged, although it
// passes Check. A store never changes its cluster, so another ID is damage too.
func (r Roster) Rejects(stored Roster) bool {
	return r.Foreign(stored) || r.Fixed() && max(stored.Serial-r.Serial, stored.Era-r.Era) > leapMax
}

func without(all, some []node.Name) []node.Name {
	return slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool { return slices.Contains(some, n) })
}

func among(all, some []node.Name) []node.Name { return without(all, without(all, some)) }

// List returns names for a message.
func List(names []node.Name) string { return status.Join(names, ", ") }

// Command returns the command that makes these nodes the voters.
func Command(names []node.Name) string { return "regent voters " + status.Join(names, " ") }
