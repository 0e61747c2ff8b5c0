package voter

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

// How does the leader find a node that can become a voter?

// offers asks all nodes that are up. It returns the spares, and an error if a node prevents any change.
func (v *Changes) offers(ctx context.Context, r voters.Roster) (spares []node.Name, err error) {
	var up, unconnected []node.Name
	if server := v.Seat.Server.Load(); server != nil {
		unconnected = names(server.Missing()) // the status may still show a voter that has just died
	}
	st := v.Agent.Status()
	for _, n := range st.Nodes {
		if n.State == status.NodeUp && !n.Hidden {
			up = append(up, n.Name)
		}
	}
	answers := v.Roster.AskAll(ctx, v.Store.NATS, up, roster.Question{Offer: true, Taken: v.Roster.Seats(r)})
	for _, n := range st.Nodes {
		_, seated := r.Seat(n.Name)
		// a.Spare comes from the files that the node booted with. "config apply" may have listed the node since then.
		listed := slices.ContainsFunc(st.Specs, func(s policy.Spec) bool { return slices.Contains(s.Nodes(), n.Name) })
		switch a, answered := answers[n.Name]; {
		case !answered && slices.Contains(up, n.Name) && !slices.Contains(unconnected, n.Name):
			err = fmt.Errorf("%s does not answer. Try again, or stop that node first", n.Name)
		case seated && a.Objection != "":
			err = fmt.Errorf("no voter can join %s: %s", n.Name, a.Objection)
		case !n.Drained && (a.Spare || listed && a.Seat.Node == n.Name && a.Objection == ""):
			spares = append(spares, n.Name)
		}
	}
	return spares, err
}

// replacement is what the cluster does about a lost voter. If lost is empty, why says what prevents a replacement.
type replacement struct {
	lost   node.Name
	seat   voters.Seat
	spares []node.Name // without those that have refused a seat
	why    string
}

// planReplacement asks one spare after the other for a seat. The leader acts on the result, and "regent voters" shows it.
func (v *Changes) planReplacement(ctx context.Context, r voters.Roster, s voters.State, overdue []node.Name) replacement {
	spares, objection := v.offers(ctx, r)
	for {
		lost, spare, why := voters.Replacement(r, s, overdue, spares, objection)
		if lost == "" {
			return replacement{spares: spares, why: why}
		}
		seat, err := v.seatFor(ctx, r, spare)
		if err == nil {
			return replacement{lost: lost, seat: seat, spares: spares}
		}
		if spares = slices.DeleteFunc(spares, func(n node.Name) bool { return n == spare }); len(spares) == 0 {
			return replacement{why: fmt.Sprintf("%s is not replaced automatically: %v", lost, err)}
		}
	}
}

// replace begins to replace a voter that has been down for too long.
func (v *Changes) replace(ctx context.Context, r voters.Roster, rev policy.Revision, s voters.State, downFor map[node.Name]time.Duration) error {
	p := v.planReplacement(ctx, r, s, voters.Overdue(r, downFor, v.After))
	if v.say(slog.LevelWarn, p.why); p.lost == "" {
		return nil
	}
	err := v.write(ctx, r.Replace(p.lost, p.seat), rev)
	if err == nil {
		v.note("%s has been down for %v: %s replaces it as a voter", p.lost, downFor[p.lost].Round(time.Second), p.seat.Node)
	}
	return err
}

// seatFor asks a node where its server would listen. The node first checks that it reaches this voter's cluster port.
func (v *Changes) seatFor(ctx context.Context, r voters.Roster, n node.Name) (voters.Seat, error) {
	a, err := v.Roster.Ask(ctx, v.Store.NATS, n, roster.Question{Offer: true, Taken: v.Roster.Seats(r), Dial: v.Roster.Self})
	switch {
	case err != nil:
		return a.Seat, fmt.Errorf("%s is not running. Start it first. To list the nodes, run: regent nodes", n)
	case a.Objection != "" || a.Seat.Node != n:
		return a.Seat, fmt.Errorf("%s can't become a voter: %s", n, cmp.Or(a.Objection, "it is still stopping its old server. Try again"))
	}
	return a.Seat, nil
}
