package manager

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/google/uuid"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/voters"
)

// How does a node keep its roster and the stored one in agreement?

// read returns the newest roster, and what the store has.
func (v *voterChanges) read(ctx context.Context) (newest, stored voters.Roster, rev policy.Revision, err error) {
	b := v.store.opened.Load()
	if b == nil {
		return newest, stored, 0, errNotOpen
	}
	stored, rev, err = b.ReadRoster(ctx)
	if !v.roster.get().Rejects(stored) {
		v.roster.learn(stored, false)
	}
	return v.roster.get(), stored, rev, err
}

var errRosterChanged = service.Errorf(service.CodeUnavailable, "somebody else has changed the voters at the same time")

// write stores next, unless the stored roster has changed since read() returned rev.
func (v *voterChanges) write(ctx context.Context, next voters.Roster, rev policy.Revision) error {
	ctx, cancel := context.WithTimeout(ctx, askPeerMax)
	defer cancel()
	next.Serial++
	if err := next.Check(); err != nil {
		return err
	}
	switch outcome, err := v.store.opened.Load().WriteRoster(ctx, next, rev); outcome {
	case policy.OutcomeOK:
		v.roster.learn(next, false)
		return nil
	case policy.OutcomeRefused:
		return errRosterChanged
	default:
		return service.Errorf(service.CodeUnavailable, "%v", err)
	}
}

// sync reads the stored roster, and writes it if voters.Roster.Rewrite says so.
func (v *voterChanges) sync(ctx context.Context) error {
	r, stored, rev, err := v.read(ctx)
	if err != nil || r.Recovering {
		return err
	}
	if _, seated := r.Seat(v.roster.self); !seated && r.Rejects(stored) { // only the voters know whether this is damage, or a new cluster
		if _, err := v.roster.search(ctx, 0); err != nil {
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
		for n, a := range v.roster.askAll(ctx, v.store.nc, own.Peers, question{}) { // saves each voter a write
			next = next.WithDisk(n, a.Disk)
		}
	case voters.Restore:
		v.say(slog.LevelWarn, "the list of voters in the store is damaged: this node writes its own list again")
	}
	return cmp.Or(v.write(ctx, next, rev), unfinished)
}

func (v *voterChanges) describeSelf(r voters.Roster) voters.Own {
	self, applied, server := v.roster.self, v.seat.applied.Load(), v.seat.server.Load()
	own := voters.Own{Seat: voters.Seat{Node: self}, SetAside: applied != nil && applied.Era == r.Era}
	if i := slices.Index(r.Seated(), self); i >= 0 && server != nil {
		own.Seat, own.Serves, own.Disk = v.roster.seats(r)[i], true, server.DiskID()
		own.Fetching = r.LostDisk(self, own.Disk) && len(v.seat.incomplete()) > 0
		own.Leads, own.Members, own.Peers = server.Leader() == string(self), names(server.Members()), names(server.Peers())
	}
	return own
}
