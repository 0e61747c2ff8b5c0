package manager

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

// How does the leader find a node that can become a voter?

// offers asks all nodes that are up. It returns the spares, and an error if a node prevents any change.
func (v *voterChanges) offers(ctx context.Context, r voters.Roster) (spares []node.Name, err error) {
	var up []node.Name
	st := v.agent.Status()
	for _, n := range st.Nodes {
		if n.State == status.NodeUp && !n.Hidden {
			up = append(up, n.Name)
		}
	}
	answers := v.roster.askAll(ctx, v.store.nc, up, question{Offer: true, Taken: v.roster.seats(r)})
	for _, n := range st.Nodes {
		_, seated := r.Seat(n.Name)
		// a.Spare comes from the files that the node booted with. "config apply" may have listed the node since then.
		listed := slices.ContainsFunc(st.Specs, func(s policy.Spec) bool { return slices.Contains(s.Nodes(), n.Name) })
		switch a, answered := answers[n.Name]; {
		case !answered && slices.Contains(up, n.Name):
			err = fmt.Errorf("%s does not answer, or runs an older regent. Upgrade or stop that node first", n.Name)
		case seated && a.Objection != "":
			err = fmt.Errorf("no voter can join %s: %s", n.Name, a.Objection)
		case !n.Drained && (a.Spare || listed && a.Seat.Node == n.Name && a.Objection == ""):
			spares = append(spares, n.Name)
		}
	}
	return spares, err
}

// replace begins to replace a voter that has been down for too long.
func (v *voterChanges) replace(ctx context.Context, r voters.Roster, rev policy.Revision, s voters.State, downFor map[node.Name]time.Duration) error {
	spares, objection := v.offers(ctx, r)
	for {
		lost, spare, why := voters.Replacement(r, s, voters.Overdue(r, downFor, v.after), spares, objection)
		if lost == "" {
			v.say(slog.LevelWarn, why)
			return nil
		}
		seat, err := v.seatFor(ctx, r, spare)
		if err == nil {
			if err = v.write(ctx, r.Replace(lost, seat), rev); err == nil {
				v.note("%s has been down for %v: %s replaces it as a voter", lost, downFor[lost].Round(time.Second), spare)
			}
			return err
		}
		if spares = slices.DeleteFunc(spares, func(n node.Name) bool { return n == spare }); len(spares) == 0 {
			v.say(slog.LevelWarn, fmt.Sprintf("%s is not replaced automatically: %v", lost, err))
			return nil
		}
	}
}

// seatFor asks a node where its server would listen. The node first checks that it reaches this voter's cluster port.
func (v *voterChanges) seatFor(ctx context.Context, r voters.Roster, n node.Name) (voters.Seat, error) {
	a, err := v.roster.ask(ctx, v.store.nc, n, question{Offer: true, Taken: v.roster.seats(r), Dial: v.roster.self})
	switch {
	case err != nil:
		return a.Seat, fmt.Errorf("%s is not running. Start it first. To list the nodes, run: regent nodes", n)
	case a.Objection != "" || a.Seat.Node != n:
		return a.Seat, fmt.Errorf("%s can't become a voter: %s", n, cmp.Or(a.Objection, "it is still stopping its old server. Try again"))
	}
	return a.Seat, nil
}
