package voters

import (
	"errors"
	"testing"
)

// founded returns the roster of a cluster that has booted with these voters.
func founded(id, names string) Roster {
	var seats []Seat
	for _, n := range nodes(names) {
		seats = append(seats, Seat{n, string(n) + ":1", string(n) + ":2"})
	}
	r := Guess(seats)
	r.ID = id
	return r
}

func TestSecondClusterIsRefused(t *testing.T) {
	grown := founded("old", "b c d") // a was once its only voter
	grown.Alone = founded("old", "a").Alone
	for _, c := range []struct {
		what           string
		own, theirs    Roster
		quorum         bool
		atBoot, atWork error // for the node a
	}{
		{"the same cluster", founded("old", "a b c"), founded("old", "b c d"), true, nil, nil},
		{"the first boot", founded("", "a b c"), founded("new", "b c d"), true, nil, nil},
		{"the other node only guesses", founded("old", "a b c"), founded("", "b"), false, nil, nil},
		{"no voter", founded("old", "b c d"), founded("new", "e f g"), true, nil, nil},
		{"other voters", founded("old", "a b c"), founded("new", "d e f"), false, ErrOtherCluster, nil},
		{"a voter of both clusters", founded("old", "a b c"), founded("new", "a b c"), true, nil, nil},
		{"another voter has founded a cluster", founded("old", "a b c"), founded("new", "b"), true, ErrRefounded, nil},
		{"this voter has founded a cluster", founded("new", "a"), founded("old", "a b c"), true, ErrOtherCluster, ErrOtherCluster},
		{"the old cluster has no quorum", founded("new", "a"), founded("old", "a b c"), false, nil, nil},
		{"this former voter has founded a cluster", founded("new", "a"), grown, false, ErrOtherCluster, ErrOtherCluster},
	} {
		atBoot, atWork := c.own.Conflict("a@a", c.theirs, c.quorum), c.own.MustEnd("a@a", c.theirs, c.quorum)
		if !errors.Is(atBoot, c.atBoot) || !errors.Is(atWork, c.atWork) {
			t.Errorf("%s: a node that boots: %v; a node that runs: %v", c.what, atBoot, atWork)
		}
	}
}
