package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

// sync reads the stored roster. A voter writes it at the first boot, after the store has lost or damaged it,
// and if its own address or disk has changed.
func (v *voterChanges) sync(ctx context.Context) error {
	r, stored, rev, err := v.read(ctx)
	server := v.seat.server.Load()
	own, seated := r.Seat(v.roster.self)
	if err != nil || r.Recovering {
		return err
	}
	if !seated && r.Rejects(stored) { // only the voters know whether this is damage, or a new cluster
		_, err = v.roster.search(ctx, 0)
	}
	if slices.Contains(r.GivenUp, v.roster.self) && err == nil {
		if applied := v.seat.applied.Load(); applied == nil || applied.Era != r.Era {
			return errors.New("this node has not set its old data aside yet")
		}
		return v.write(ctx, r.Returned(v.roster.self), rev)
	}
	if server == nil || !seated {
		return err
	}
	moved := v.roster.seats(r)[slices.Index(r.Seated(), own.Node)]
	disk := cmp.Or(server.DiskID(), r.Disks[own.Node])
	var unfinished error
	if r.LostDisk(own.Node, disk) && len(r.Seats) > 1 && len(v.seat.incomplete()) > 0 { // the new ID tells others that this voter has its data
		disk, unfinished = r.Disks[own.Node], errors.New("this voter is still fetching its copies")
	}
	switch {
	case !r.Fixed():
		members := names(server.Members())
		if !voters.Founded(r, members, append(names(server.Peers()), own.Node)) {
			return fmt.Errorf("JetStream has the members %v", members)
		}
		r.ID = uuid.NewString()
		for n, a := range v.roster.askAll(ctx, v.store.nc, names(server.Peers()), question{}) { // saves each voter a write
			r = r.WithDisk(n, a.Disk)
		}
	case r.Rejects(stored) && server.Leader() != string(own.Node): // two voters that disagree must not write in turn
		return errors.New("the leader has not repaired the list of voters yet")
	case r.Rejects(stored):
		v.say(slog.LevelWarn, "the list of voters in the store is damaged: this node writes its own list again")
	case moved == own && disk == r.Disks[own.Node] && !r.Supersedes(stored):
		return unfinished
	}
	return cmp.Or(v.write(ctx, r.WithSeat(moved).WithDisk(own.Node, disk), rev), unfinished)
}
