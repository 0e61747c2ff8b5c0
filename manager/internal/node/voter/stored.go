package voter

import (
	"context"
	"log/slog"
	"slices"

	"github.com/google/uuid"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/voters"
)

// How does a node keep its roster and the stored one in agreement?

// read returns the newest roster, and what the store has.
func (v *Changes) read(ctx context.Context) (newest, stored voters.Roster, rev policy.Revision, err error) {
	b := v.Store.Opened()
	if b == nil {
		return newest, stored, 0, link.ErrNotOpen
	}
	stored, rev, err = b.ReadRoster(ctx)
	if !v.Roster.Get().Rejects(stored) {
		v.Roster.Learn(stored, false)
	}
	return v.Roster.Get(), stored, rev, err
}

var errRosterChanged = service.Errorf(service.CodeUnavailable, "somebody else has changed the voters at the same time")

// write stores next, unless the stored roster has changed since read() returned rev.
func (v *Changes) write(ctx context.Context, next voters.Roster, rev policy.Revision) error {
	ctx, cancel := context.WithTimeout(ctx, roster.AskPeerMax)
	defer cancel()
	next.Serial++
	if err := next.Check(); err != nil {
		return err
	}
	switch outcome, err := v.Store.Opened().WriteRoster(ctx, next, rev); outcome {
	case policy.OutcomeOK:
		v.Roster.Learn(next, false)
		return nil
	case policy.OutcomeRefused:
		return errRosterChanged
	default:
		return service.Errorf(service.CodeUnavailable, "%v", err)
	}
}

// sync reads the stored roster, and writes it if voters.Roster.Rewrite says so.
func (v *Changes) sync(ctx context.Context) error {
	r, stored, rev, err := v.read(ctx)
	if err != nil || r.Recovering {
		return err
	}
	if _, seated := r.Seat(v.Roster.Self); !seated && r.Rejects(stored) { // only the voters know whether this is damage, or a new cluster
		if _, err := v.Roster.Search(ctx, 0); err != nil {
			return err
		}
	}
	own := v.describeSelf(r)
	next, write, unfinished := r.Rewrite(stored, own)
	switch write {
	case voters.NoWrite:
		return unfinished
	case voters.Found:
		next.ID = uuid.NewString()
		for n, a := range v.Roster.AskAll(ctx, v.Store.NATS, own.Peers, roster.Question{}) { // saves each voter a write
			next = next.WithDisk(n, a.Disk)
		}
	case voters.Restore:
		v.say(slog.LevelWarn, "the list of voters in the store is damaged: this node writes its own list again")
	}
	if err := v.write(ctx, next, rev); err != nil {
		return err
	}
	return unfinished
}

func (v *Changes) describeSelf(r voters.Roster) voters.Own {
	self, applied, server := v.Roster.Self, v.Seat.applied.Load(), v.Seat.Server.Load()
	own := voters.Own{Seat: voters.Seat{Node: self}, SetAside: applied != nil && applied.Era == r.Era}
	if i := slices.Index(r.Seated(), self); i >= 0 && server != nil {
		own.Seat, own.Serves, own.Disk = v.Roster.Seats(r)[i], true, server.DiskID()
		own.Fetching = r.LostDisk(self, own.Disk) && len(v.Seat.incomplete()) > 0
		own.Leads, own.Members, own.Peers = server.Leader() == string(self), names(server.Members()), names(server.Peers())
	}
	return own
}
