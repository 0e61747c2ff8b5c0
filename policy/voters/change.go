package voters

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/node"
)

// CheckList returns the sorted list, or an error if these nodes can't be the voters of any cluster.
func CheckList(names []node.Name) ([]node.Name, error) {
	names = slices.Sorted(slices.Values(names))
	for i, n := range names {
		if _, err := node.Parse(string(n)); err != nil {
			return nil, err
		}
		if i > 0 && names[i-1] == n {
			return nil, fmt.Errorf("%s is named twice", n)
		}
	}
	if n := len(names); n != 1 && n != 3 && n != 5 {
		return nil, fmt.Errorf("a cluster has 1, 3 or 5 voters, not %d. Name all nodes that should be voters afterwards", n)
	}
	return names, nil
}

// Change returns the roster that begins a change to the wanted voters, or why that is refused. The list
// must come from CheckList. The caller adds the seats of new voters. With loseData, the operator gives
// up the data that only lost voters have.
func Change(r Roster, s State, want []node.Name, loseData bool) (Roster, error) {
	blocked := len(without(r.Seated(), s.Up)) > 0
	lost := without(without(s.Members, want), s.Up)
	down := without(among(want, r.Seated()), s.Up)
	switch risk := s.AtRisk(lost); {
	case slices.Equal(want, r.Target()) && (!r.Changing() || !loseData):
		return r, nil
	case r.Recovering:
		return r, errors.New("the cluster is being recovered. To watch that, run: regent voters")
	case r.Changing() && !blocked && !slices.Equal(want, r.Want):
		return r, fmt.Errorf("the voters are being changed to %s. Wait until that is done. To watch it, run: regent voters", List(r.Want))
	case len(down) > 0:
		return r, fmt.Errorf("%s is down. Start it, or name another node in its place", List(down))
	case len(risk) > 0 && !loseData:
		return r, fmt.Errorf("%s is down, and may have the only replica of: %s. Start that node again. To give up this data, run: %s --lose-data",
			List(lost), strings.Join(risk, ", "), Command(want))
	}
	r.Want, r.Replicas, r.Abandoned = want, max(r.Replicas, len(want)), nil
	if loseData {
		r.Abandoned = lost
	}
	return r, nil
}

// Overdue returns the voters that have been down for the limit. downFor says how long each voter has been
// down. A negative limit means never. A new voter that is lost during a change counts too.
func Overdue(r Roster, downFor map[node.Name]time.Duration, limit time.Duration) []node.Name {
	return slices.DeleteFunc(slices.Clone(r.Target()), func(n node.Name) bool {
		d, down := downFor[n]
		return limit < 0 || !down || d < limit
	})
}

// Replacement says which of the overdue voters should be replaced now, and by which spare. objection says why a
// node prevents any change. The result is empty if nothing should be done; why then says what prevents it.
func Replacement(r Roster, s State, overdue, spares []node.Name, objection error) (lost, spare node.Name, why string) {
	if overdue = without(overdue, s.Up); len(overdue) == 0 || r.Recovering || s.Leader == "" || r.Changing() && Next(r, s).Action != Wait {
		return "", "", ""
	}
	safe := slices.IndexFunc(overdue, func(n node.Name) bool { return len(s.AtRisk([]node.Name{n})) == 0 })
	lost, spares = overdue[max(safe, 0)], without(spares, r.Seated())
	switch {
	case safe < 0:
		why = "it may have the only replica of " + strings.Join(s.AtRisk(overdue[:1]), ", ")
	case len(spares) == 0:
		why = "no spare node is up. A spare is a node in an app's list that is not a voter and not drained"
	case objection != nil:
		why = objection.Error()
	case s.unsettled(nil) != "":
		why = "the cluster waits for " + s.unsettled(nil)
	}
	if why != "" {
		return "", "", fmt.Sprintf("%s is not replaced automatically: %s", lost, why)
	}
	// Two voters on one machine would be lost together.
	neighbours := func(n node.Name) int {
		return len(slices.DeleteFunc(without(r.Target(), []node.Name{lost}), func(v node.Name) bool { return v.Host() != n.Host() }))
	}
	return lost, slices.MinFunc(spares, func(a, b node.Name) int { return cmp.Or(cmp.Compare(neighbours(a), neighbours(b)), cmp.Compare(a, b)) }), ""
}

// Replace returns the roster that begins to replace one voter.
func (r Roster) Replace(lost node.Name, spare Seat) Roster {
	r.Want = append(without(r.Target(), []node.Name{lost}), spare.Node)
	slices.Sort(r.Want)
	return r.WithSeat(spare)
}
