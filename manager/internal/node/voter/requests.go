package voter

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// How does a voter answer "regent voters" and "regent recover"?

// Handle carries out the requests about voters. Only a voter can.
func (v *Changes) Handle(ctx context.Context, req service.Request, login string) (any, error) {
	if v == nil {
		return nil, service.Errorf(service.CodeRefused, "the cluster uses an external NATS, so it has no voters")
	}
	server := v.Seat.Server.Load()
	if server == nil {
		return nil, service.Errorf(service.CodeUnavailable, "%s is not a voter. The voters are %s", v.Roster.Self, voters.List(v.Roster.Get().Current()))
	}
	var rev policy.Revision
	var unread error
	if req.Verb == service.VerbSetVoters {
		_, _, rev, unread = v.read(ctx)
	}
	r := v.Roster.Get()
	state, err := v.look(ctx, server, req.Verb+" "+login)
	if err = cmp.Or(unread, err); err != nil {
		return nil, service.Errorf(service.CodeUnavailable, "%v", err)
	}
	var reply any
	switch req.Verb {
	case service.VerbSetVoters:
		err = v.begin(ctx, r, rev, state, req)
	case service.VerbRecover:
		reply, err = v.recover(r, state, req.Lost)
	default:
		reply = v.report(ctx, r, state, server.Standalone())
	}
	if err != nil && service.Code(err) == 0 {
		err = service.Errorf(service.CodeRefused, "%v", err)
	}
	return reply, err
}

func (v *Changes) report(ctx context.Context, r voters.Roster, s voters.State, standalone bool) voters.Report {
	r.Seats = v.Roster.Seats(r)
	report := voters.Describe(r, s)
	plan := v.planReplacement(ctx, r, s, r.Target()) // as if each voter that is down were overdue
	report.Spares, report.AfterMS = append(report.Spares, plan.spares...), v.After.Milliseconds()
	if v.After < 0 {
		report.AfterMS = -1
	} else if plan.why != "" {
		report.Notes = append(report.Notes, plan.why)
	}
	report.Voters[0].Complete = report.Voters[0].Complete || standalone
	return report
}

// begin writes the roster for a change. The leader then carries the change out.
func (v *Changes) begin(ctx context.Context, r voters.Roster, rev policy.Revision, s voters.State, req service.Request) error {
	if !r.Fixed() || s.Leader == "" {
		return service.Errorf(service.CodeUnavailable, "the store has no leader yet")
	}
	want, _ := voters.CheckList(req.Voters) // the service has checked the request
	next, err := voters.Change(r, s, want, req.LoseData)
	if err != nil || slices.Equal(next.Want, r.Want) && slices.Equal(next.Abandoned, r.Abandoned) {
		return err
	}
	if _, err := v.offers(ctx, r); err != nil {
		return err
	}
	for _, n := range want {
		if _, seated := r.Seat(n); seated {
			continue
		}
		seat, err := v.seatFor(ctx, next, n)
		if err != nil {
			return err
		}
		next = next.WithSeat(seat)
	}
	return v.write(ctx, next, rev)
}

// recover says what a recovery would do. It begins the recovery if the operator has confirmed exactly the
// voters that are lost now.
func (v *Changes) recover(r voters.Roster, s voters.State, confirmed []node.Name) (voters.Recovery, error) {
	next, plan, err := voters.Recover(r, s, v.Roster.Self)
	switch {
	case errors.Is(err, voters.ErrOnlyCutOff):
		return plan, service.Errorf(service.CodeUnavailable, "%v", err)
	case err != nil || len(confirmed) == 0:
		return plan, err
	case !slices.Equal(confirmed, plan.Removed()):
		return plan, errors.New("other voters are down now than a moment ago. Run the command again")
	}
	next.ID = cmp.Or(next.ID, uuid.NewString())
	v.Roster.Learn(next, false)
	v.note("recovery: %s continues without %s; the last writes may be lost", voters.List(plan.Voters), voters.List(next.Abandoned))
	return plan, nil
}
