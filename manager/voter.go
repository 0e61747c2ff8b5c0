package manager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// A voter runs a NATS server, and keeps a copy of the records on its disk.

// ErrNameTaken is wrapped if a running node with the same name uses this node's port.
var ErrNameTaken = errors.New("a live node has this name")

func startServer(ctx context.Context, o embedded.Options) (*embedded.Server, error) {
	s, err := embedded.Start(ctx, o)
	if errors.Is(err, embedded.ErrPortTaken) && nameTaken(ctx, o) {
		return nil, fmt.Errorf("%w: %s (%w)", ErrNameTaken, o.Name, err)
	}
	return s, err
}

// stopServer gives the server some time to hand over its leadership.
func stopServer(s *embedded.Server, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		log.Warn("the NATS server did not stop gracefully", "err", err)
	}
}

// nameTaken reports whether the program on this node's port is a node with the same name and the
// same cookie.
func nameTaken(ctx context.Context, o embedded.Options) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // that node may just be starting on a busy host
	defer cancel()
	c, err := bus.Dial(ctx, o.Authority.Access(cred.Cluster).At("tls://"+o.ClientAdvertise), bus.Options{Name: o.Name})
	if err != nil {
		return false
	}
	defer c.Close()
	return c.NATS().ConnectedServerName() == o.Name
}

const (
	checkEvery   = 200 * time.Millisecond // interval between checks of this voter's copy
	calmEvery    = time.Second            // the same while the copy is complete
	checkAgeMax  = 3 * time.Second        // after this time without a check, the copy counts as incomplete
	diskEvery    = 2 * time.Second        // interval between test writes
	reviveEvery  = 5 * time.Second        // interval between attempts to restart JetStream
	compareEvery = time.Minute            // interval between comparisons with the leader's copy
	compareRetry = time.Second
	refetchEvery = 10 * time.Minute // least time between refetches of the records, because each one stops JetStream
	refetchRetry = 30 * time.Second
	removedMax   = 10 * time.Second // how long a voter without files waits for the others to have complete copies
	lostMax      = 3                // how many lost records a status names
)

// notCompared is what the status shows until this voter has compared its copy of the records with the
// leader's. The copy may have lost records while the voter was down.
const notCompared = "not compared with the leader's copy yet"

// replica checks and repairs a voter's copy of the records. A record that the leader lacks is lost for
// all nodes, so a voter with a damaged copy must not lead. That voter deletes its copy and fetches the
// records again, but only while all other voters are up and complete. So the last good copy is never
// deleted.
type replica struct {
	self   node.Name
	voters func() []node.Name
	server *embedded.Server
	store  *store
	log    *slog.Logger

	// The disk can hang. So the work is done in the background, and a status shows the last results.
	lastCheck atomic.Pointer[copyCheck]
	fault     atomic.Value // a string: the fault that repair() has found

	// Only repair() uses these fields.
	leader    string    // the store's leader at the last comparison
	damage    string    // what is wrong with this copy; empty: nothing known
	next      time.Time // when the next comparison or repair is due
	removedAt time.Time // when somebody deleted files of this copy; zero: nobody did
	lacked    bool      // a directory of this copy was missing at the last check

	lastCopyRefetch, lastLogRefetch refetchResult
}

type copyCheck struct {
	at     machine.Instant
	behind string
}

type refetchResult struct {
	next time.Time // the earliest time for another attempt
	text string    // shown in the status until the next attempt
}

func newReplica(self node.Name, voters func() []node.Name, server *embedded.Server, s *store, log *slog.Logger) *replica {
	r := &replica{self: self, voters: voters, server: server, store: s, log: log}
	r.lastCheck.Store(&copyCheck{clock{}.Now(), "not checked yet"})
	if len(r.others()) > 0 {
		r.fault.Store(notCompared)
	}
	return r
}

func (r *replica) others() []node.Name {
	return slices.DeleteFunc(r.voters(), func(n node.Name) bool { return n == r.self })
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
	ended, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		var checking sync.WaitGroup
		checking.Go(func() { r.check(ctx, onDiskError) })
		r.repair(ctx)
		checking.Wait()
	}()
	<-ctx.Done()
	agent.Sleep(ended, time.Second)
}

func (r *replica) pause(ctx context.Context) {
	if r.behind(clock{}.Now()) == "" && len(r.server.Missing()) == 0 {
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
		r.lastCheck.Store(&copyCheck{clock{}.Now(), behind})
	}
}

func (r *replica) repair(ctx context.Context) {
	var revived time.Time
	for ; ctx.Err() == nil; r.pause(ctx) {
		records, _ := r.store.bucket() // nil until the store is open
		if time.Since(revived) >= reviveEvery {
			revived = time.Now()
			r.restartJetStreamIfNeeded(records)
		}
		if records != nil && !r.store.swept.Load() {
			r.store.swept.Store(r.store.removeForeignStreams(ctx, records) == nil)
		}
		if r.server.HasDamagedLogs() {
			r.repairLogs(ctx)
		} else if records != nil && len(r.others()) > 0 {
			r.repairCopy(ctx, records)
		} else if records != nil { // the other voters have left, so there is nothing to compare with
			r.fault.Store(r.damage)
		}
	}
}

// restartJetStreamIfNeeded looks for removed files, and restarts JetStream: nats-server turns it off
// when the disk is full.
func (r *replica) restartJetStreamIfNeeded(records *kv.Store) {
	lackedBefore := r.lacked
	r.lacked = records != nil && r.removedAt.IsZero() && r.server.LacksFiles(records.Stream())
	if removed, err := r.server.RestoreMarker(); removed || lackedBefore && r.lacked {
		r.removedAt, r.next = time.Now(), time.Time{}
		r.log.Error("somebody has removed files of this node's data directory", "err", err)
	}
	if err := r.server.RestartJetStream(); err != nil {
		r.log.Error("this node keeps no records: JetStream is off", "err", err, "hint", "the disk of the data directory needs free space, and must be writable")
	}
}

// repairLogs repairs the raft logs. Without its log a copy gets no writes, and can't be compared.
func (r *replica) repairLogs(ctx context.Context) {
	if time.Now().Before(r.next) {
		return
	}
	r.next = time.Now().Add(compareRetry)
	if r.damage == "" {
		r.setDamage("a raft snapshot can't be read")
	}
	if r.othersComplete(ctx) {
		r.refetch(ctx, &r.lastLogRefetch, func(safe func() bool) error { return r.server.RefetchLogs(ctx, safe) })
	}
}

func (r *replica) repairCopy(ctx context.Context, records *kv.Store) {
	if leader := r.server.StreamLeader(records.Stream()); leader != r.leader {
		r.leader, r.next = leader, time.Time{}
	}
	removed := !r.removedAt.IsZero()
	if removed && time.Since(r.removedAt) > removedMax && len(r.server.Missing()) == 0 {
		// Stop waiting for the other voters to have complete copies: if two voters have lost files, each
		// would wait for the other for ever. Restarting JetStream is safe, because it deletes nothing.
		r.log.Warn("files were removed from the data directory: this node restarts JetStream without them", "err", r.server.Reopen())
		r.resetCopyState()
		return
	}
	if removed {
		r.setDamage("somebody has removed its files")
	}
	// A voter with a damaged copy avoids leading only while there is a leader. A damaged leader is
	// better than none.
	r.server.AvoidLeading(records.Stream(), r.damage != "" && r.leader != "")
	if r.leader == string(r.self) { // the other voters compare their copies with this one
		r.fault.Store(r.damage)
		if removed {
			r.stepDown(ctx, records)
		}
		return
	}
	if time.Now().Before(r.next) {
		return
	}
	r.next = time.Now().Add(compareRetry)
	if r.damage == "" {
		r.compare(ctx, records)
	} else if r.othersComplete(ctx) && (removed || r.compare(ctx, records)) { // compare again, because the leader may have changed
		r.refetch(ctx, &r.lastCopyRefetch, func(safe func() bool) error { return r.server.Refetch(ctx, records.Stream(), safe) })
	}
}

// compare compares this copy with the leader's. It returns true if this copy is damaged and the
// leader's has everything that this one has.
func (r *replica) compare(ctx context.Context, records *kv.Store) (replaceable bool) {
	last, newest, err := r.server.ReadCopy(records.Stream())
	if err != nil {
		r.setDamage(err.Error())
		return true
	}
	if r.server.WhyIncomplete() != "" { // this copy still fetches records from the leader
		return false
	}
	leader, err := records.Copy(ctx)
	if err != nil {
		return false
	}
	maps.DeleteFunc(newest, func(subject string, _ uint64) bool { return !records.Has(subject) })
	own := policy.Copy{Last: last, Newest: newest}
	switch lost, leaderLost := own.Lost(leader), leader.Lost(own); {
	case len(lost) > 0:
		r.setDamage("it has lost " + listKeys(records, lost))
		return len(leaderLost) == 0
	case len(leaderLost) > 0:
		ctx, cancel := context.WithTimeout(ctx, askStoreMax)
		defer cancel()
		err := records.StepDown(ctx, string(r.self))
		r.log.Warn("the leader's copy of the records is damaged: this node has asked to become the leader", "leader", r.leader, "lost", listKeys(records, leaderLost), "err", err)
	default:
		r.damage, r.next = "", time.Now().Add(compareEvery)
		r.fault.Store("")
	}
	return false
}

func listKeys(records *kv.Store, subjects []string) string {
	var keys []string
	for i, subject := range subjects {
		if i == lostMax {
			return fmt.Sprintf("%s and %d more", strings.Join(keys, ", "), len(subjects)-i)
		}
		keys = append(keys, records.Key(subject))
	}
	return strings.Join(keys, ", ")
}

func (r *replica) refetch(ctx context.Context, last *refetchResult, fetch func(safe func() bool) error) {
	if time.Now().Before(last.next) {
		r.fault.Store(r.damage + last.text)
		return
	}
	r.log.Warn("this node fetches a fresh copy of the records from the other voters", "because", r.damage)
	err := fetch(func() bool {
		time.Sleep(calmEvery + 2*checkEvery) // wait until the other voters have checked their copies again
		return r.othersComplete(ctx)
	})
	if err != nil {
		*last = refetchResult{time.Now().Add(refetchRetry), "; the repair failed, and this node tries again: " + err.Error()}
		r.log.Error("this node could not fetch a fresh copy of the records", "err", err)
		return
	}
	*last = refetchResult{time.Now().Add(refetchEvery), ", soon after it was copied again: check the disk"}
	r.resetCopyState()
}

// othersComplete reports whether all other voters are up and have complete copies. The status names those
// that don't.
func (r *replica) othersComplete(ctx context.Context) bool {
	var missing []string
	for _, n := range r.others() {
		if !r.store.hasCompleteCopy(ctx, n) {
			missing = append(missing, string(n))
		}
	}
	if len(missing) > 0 {
		r.fault.Store(r.damage + "; this node copies it again when these voters are up and complete: " + strings.Join(missing, ", "))
	}
	return len(missing) == 0
}

func (r *replica) stepDown(ctx context.Context, records *kv.Store) {
	others := r.others()
	if i := slices.IndexFunc(others, func(n node.Name) bool { return r.store.hasCompleteCopy(ctx, n) }); i >= 0 {
		_ = records.StepDown(ctx, string(others[i])) // the next check tries again
	}
}

func (r *replica) setDamage(how string) {
	if r.damage == "" {
		r.log.Warn("this node's copy of the records is damaged", "because", how)
	}
	r.damage = "damaged, " + how
	r.fault.Store(r.damage)
}

func (r *replica) resetCopyState() {
	r.damage, r.removedAt = "", time.Time{}
	r.fault.Store(notCompared)
}
