package voter

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters/repair"
)

const (
	checkEvery  = 200 * time.Millisecond // interval between checks of this voter's copy
	calmEvery   = time.Second            // the same while the copy is complete
	checkAgeMax = 3 * time.Second        // after this time without a check, the copy counts as incomplete
	diskEvery   = 2 * time.Second        // interval between checks of the disk
	reviveEvery = 5 * time.Second        // interval between attempts to restart JetStream
	lostMax     = 3                      // how many lost records a status names
)

// replica checks a voter's copy of the records, and carries out the decisions of policy/voters/repair.
type replica struct {
	roster *roster.Roster
	server *embedded.Server
	store  *link.Store
	clock  agent.Clock
	log    *slog.Logger

	// The disk can hang. So the work is done in the background, and a status shows the last results.
	lastCheck atomic.Pointer[copyCheck]
	fault     atomic.Value // a string: the fault that repair() has found

	// Only repair() uses these fields.
	state  *repair.State
	warned bool // the log has the present damage
}

type copyCheck struct {
	at     machine.Instant
	behind string
}

func newReplica(of *roster.Roster, server *embedded.Server, s *link.Store, clock agent.Clock) *replica {
	r := &replica{roster: of, server: server, store: s, clock: clock, log: of.Log}
	r.lastCheck.Store(&copyCheck{r.clock.Now(), "not checked yet"})
	r.state = repair.New(of.Self, len(r.others()) == 0)
	r.show()
	return r
}

// WatchCopy begins to check and repair the copy of a server that has just started.
func (v *Changes) WatchCopy(ctx context.Context) {
	s := v.Seat
	server := s.Server.Load()
	if server == nil || s.replica.Load() != nil {
		return
	}
	r := newReplica(s.Roster, server, v.Store, s.Clock)
	s.replica.Store(r)
	s.endReplica = async.Start(ctx, func(ctx context.Context) { r.run(ctx, func() { v.Agent.Post(machine.DiskDoubted{}) }) })
}

func (r *replica) others() []node.Name {
	return slices.DeleteFunc(r.roster.Get().Current(), func(n node.Name) bool { return n == r.roster.Self })
}

// behind says why the copy is incomplete. It returns "" if the copy is complete or r is nil.
func (r *replica) behind(now machine.Instant) string {
	if r == nil {
		return ""
	}
	last := r.lastCheck.Load()
	if age := now.Sub(last.at); age > checkAgeMax {
		return fmt.Sprintf("the server has not answered for %v. Check whether its disk hangs", age.Round(time.Second))
	}
	fault, _ := r.fault.Load().(string)
	return strings.Trim(last.behind+"; "+fault, "; ")
}

// run checks and repairs the copy until ctx ends. It then returns within a second, even if the disk
// hangs.
func (r *replica) run(ctx context.Context, onDiskError func()) {
	ended := async.Go(func() {
		checked := async.Go(func() { r.check(ctx, onDiskError) })
		r.repair(ctx)
		<-checked
	})
	<-ctx.Done()
	async.ReceiveWithin(context.Background(), ended, time.Second)
}

func (r *replica) pause(ctx context.Context) {
	if r.behind(r.clock.Now()) == "" && len(r.server.Missing()) == 0 {
		bus.SleepToBeat(ctx, calmEvery)
	} else {
		bus.SleepToBeat(ctx, checkEvery)
	}
}

func (r *replica) check(ctx context.Context, onDiskError func()) {
	var diskErr error
	var written time.Time
	for ; ctx.Err() == nil; r.pause(ctx) {
		if time.Since(written) > diskEvery {
			if diskErr, written = r.server.CheckDisk(), time.Now(); diskErr != nil {
				onDiskError()
			}
		}
		behind := r.server.WhyIncomplete()
		if behind == "" && diskErr != nil {
			behind = "its disk can't be written: " + diskErr.Error()
		}
		r.lastCheck.Store(&copyCheck{r.clock.Now(), behind})
	}
}

func (r *replica) repair(ctx context.Context) {
	var revived time.Time
	for ; ctx.Err() == nil; r.pause(ctx) {
		records, _ := r.store.Bucket() // nil until the store is open
		if time.Since(revived) >= reviveEvery {
			revived = time.Now()
			r.restartJetStreamIfNeeded(records)
		}
		r.store.SweepOnce(ctx, records)
		action := r.begin(records)
		for r.show(); action != repair.Rest; r.show() {
			action = r.carryOut(ctx, records, action)
		}
	}
}

// restartJetStreamIfNeeded looks for removed files, and restarts JetStream: nats-server turns it off
// when the disk is full.
func (r *replica) restartJetStreamIfNeeded(records *kv.Store) {
	lacks := records != nil && r.server.LacksFiles(records.Stream())
	if restored, err := r.server.RestoreMarker(); r.state.FilesChecked(lacks, restored, time.Now()) {
		r.log.Error("somebody has removed files of this node's data directory", "err", err)
	}
	if err := r.server.RestartJetStream(); err != nil {
		r.log.Error("this node keeps no records: JetStream is off", "err", err, "hint", "the disk of the data directory needs free space, and must be writable")
	}
}

// begin returns the first action of a round.
func (r *replica) begin(records *kv.Store) repair.Action {
	switch {
	case r.server.HasDamagedLogs():
		return r.state.LogsDamaged(time.Now())
	case records == nil:
		return repair.Rest
	case len(r.others()) == 0:
		return r.state.Alone()
	}
	action := r.state.Look(node.Name(r.server.StreamLeader(records.Stream())), len(r.server.Missing()) == 0, time.Now())
	if action != repair.Reopen {
		r.server.AvoidLeading(records.Stream(), r.state.AvoidsLeading())
	}
	return action
}

// show gives the state's findings to the log and the status.
func (r *replica) show() {
	if r.state.Damage != "" && !r.warned {
		r.log.Warn("this node's replica of the records is damaged", "because", strings.TrimPrefix(r.state.Damage, "damaged, "))
	}
	r.warned = r.state.Damage != ""
	r.fault.Store(r.state.Fault)
}

// carryOut returns the next action.
func (r *replica) carryOut(ctx context.Context, records *kv.Store, action repair.Action) repair.Action {
	switch action {
	case repair.Compare:
		return r.compare(ctx, records)
	case repair.AskVoters:
		return r.state.Asked(r.incompleteVoters(ctx), time.Now())
	case repair.Refetch:
		r.refetch(ctx, func(safe func() bool) error { return r.server.Refetch(ctx, records.Stream(), safe) })
	case repair.RefetchLogs:
		r.refetch(ctx, func(safe func() bool) error { return r.server.RefetchLogs(ctx, safe) })
	case repair.Reopen:
		r.log.Warn("files were removed from the data directory: this node restarts JetStream without them", "err", r.server.Reopen())
		r.state.Reopened()
	case repair.HandOver:
		others := r.others()
		if i := slices.IndexFunc(others, func(n node.Name) bool { return r.store.HasCompleteCopy(ctx, n) }); i >= 0 {
			_ = records.StepDown(ctx, string(others[i])) // the next check tries again
		}
	}
	return repair.Rest
}

// compare compares this copy with the leader's, and returns the next action.
func (r *replica) compare(ctx context.Context, records *kv.Store) repair.Action {
	last, newest, err := r.server.ReadCopy(records.Stream())
	if err != nil {
		return r.state.Compared(repair.Comparison{Unreadable: err}, time.Now())
	}
	if r.server.WhyIncomplete() != "" { // this copy still fetches records from the leader
		return repair.Rest
	}
	leader, err := records.Copy(ctx)
	if err != nil {
		return repair.Rest
	}
	maps.DeleteFunc(newest, func(subject string, _ uint64) bool { return !records.Has(subject) })
	own := policy.Copy{Last: last, Newest: newest}
	c := repair.Comparison{Lost: listKeys(records, own.Lost(leader)), LeaderLost: listKeys(records, leader.Lost(own))}
	if action := r.state.Compared(c, time.Now()); action != repair.Lead {
		return action
	}
	ctx, cancel := context.WithTimeout(ctx, link.AskStoreMax)
	defer cancel()
	err = records.StepDown(ctx, string(r.roster.Self))
	r.log.Warn("the leader's replica of the records is damaged: this node has asked to become the leader", "leader", string(r.state.Leader), "lost", c.LeaderLost, "err", err)
	return repair.Rest
}

func listKeys(records *kv.Store, subjects []string) string {
	var keys []string
	for _, subject := range subjects {
		keys = append(keys, records.Key(subject))
	}
	return status.JoinFirst(keys, lostMax, ", ")
}

func (r *replica) refetch(ctx context.Context, fetch func(safe func() bool) error) {
	r.log.Warn("this node fetches a fresh replica of the records from the other voters", "because", r.state.Damage)
	err := fetch(func() bool {
		time.Sleep(calmEvery + 2*checkEvery) // wait until the other voters have checked their copies again
		defer r.show()
		return r.state.MayDelete(r.incompleteVoters(ctx))
	})
	if r.state.Refetched(err, time.Now()); err != nil {
		r.log.Error("this node could not fetch a fresh replica of the records", "err", err)
	}
}

// incompleteVoters returns the other voters that are down, or have no complete copy.
func (r *replica) incompleteVoters(ctx context.Context) []node.Name {
	return slices.DeleteFunc(r.others(), func(n node.Name) bool { return r.store.HasCompleteCopy(ctx, n) })
}
