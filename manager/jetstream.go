package manager

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/internal/firstrelease"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

// This file opens the store's bucket and looks after its leader. What a node does when the store is
// down or lost is decided in policy/machine/storeloss.go.

const (
	historyOpenMax  = 5 * time.Second        // timeout of one attempt to open or create the history
	externalWait    = 10 * time.Second       // how long the node waits for an external NATS that may still be starting
	firstLeaderMax  = time.Second            // how long the first request waits for a leader; then the node says why it waits
	handoverWaitMax = time.Second            // longest delay of a release or a start for the state that an app hands over
	askStoreMax     = 400 * time.Millisecond // timeout of an optional query
)

// store is a kv.Store that Watch opens in the background. So a node can receive heartbeats and finish
// its wait for other nodes at boot before JetStream has a quorum.
type store struct {
	nc     *nats.Conn
	opts   kv.Options
	log    *slog.Logger
	fatal  func(error) // called if the bucket can never be opened
	loaded func()      // called when the whole bucket was read; changes before that may have been missed
	roster *roster
	opened atomic.Pointer[kv.Store]
	swept  atomic.Bool // removeForeignStreams has succeeded since the boot

	// These are needed for a bucket of the first release.
	files             []policy.Spec // from this node's files
	firstFingerprints func() map[string]string
}

var errNotOpen = service.Errorf(service.CodeUnavailable, "the bucket is not open yet")

var errRecovering = service.Errorf(service.CodeUnavailable, "the cluster is being recovered")

func (s *store) bucket() (*kv.Store, error) {
	if s.roster.get().Recovering {
		return nil, errRecovering
	}
	if b := s.opened.Load(); b != nil {
		return b, nil
	}
	return nil, errNotOpen
}

func (s *store) Watch(ctx context.Context, deliver func(policy.View)) error {
	if s.opened.Load() == nil {
		if err := s.open(ctx, deliver); err != nil {
			if ctx.Err() == nil {
				s.fatal(err)
				<-ctx.Done() // another attempt would create the bucket again, and the node's end could leave it behind
			}
			return err
		}
	}
	return s.opened.Load().Watch(ctx, func(v policy.View) {
		if v.Snapshot {
			s.loaded()
		}
		deliver(v)
	})
}

func (s *store) open(ctx context.Context, deliver func(policy.View)) error {
	opts := s.opts
	opts.Waiting = func(err error) {
		s.log.Debug("waiting for the store", "err", err)
		// Report the store as unavailable only until it is open. After that, kv.Store.Watch must report
		// outages, because only Watch reloads the records afterwards.
		if s.opened.Load() == nil {
			for _, usual := range []error{kv.ErrNoQuorum, kv.ErrNoAnswer} { // every boot begins so: leave out the details
				if errors.Is(err, usual) {
					err = usual
				}
			}
			deliver(policy.View{Lost: err.Error()})
		}
	}
	s.awaitLeader(ctx)
	b, err := kv.Open(ctx, s.nc, opts)
	if errors.Is(err, kv.ErrOtherCookie) {
		b, err = firstrelease.OpenBucket(ctx, s.nc, opts, slices.Collect(maps.Keys(s.firstFingerprints())), s.log)
	}
	if err == nil {
		err = firstrelease.ConvertRecords(ctx, b, opts, s.files)
	}
	if err != nil {
		return err
	}
	if opts.Remembered != "" && !opts.Remembered.Same(b.Identity()) {
		s.log.Warn("the bucket is not the one that this node has used before: earlier records and history are not in it, and epochs will jump",
			"before", opts.Remembered, "now", b.Identity(), "hint", "is that not intended? Then stop the nodes, and check their data directories or their NATS account")
	}
	limited, cancel := context.WithTimeout(ctx, historyOpenMax)
	defer cancel()
	switch _, err := kv.OpenHistory(limited, b); {
	case err == nil:
	case ctx.Err() != nil:
		return err
	case limited.Err() != nil:
		s.log.Warn("the history does not answer: the node continues, and writes its events later", "err", err)
	default:
		if err := b.Abandon(ctx); err != nil {
			s.log.Warn("could not remove the bucket that this node has just made", "bucket", b.Bucket(), "err", err)
		}
		return err
	}
	if s.roster.seated() { // before the node acts, so that it never removes what somebody creates afterwards
		s.swept.Store(s.removeForeignStreams(limited, b) == nil)
	}
	b.AwaitCopies(ctx)
	s.opened.Store(b)
	return nil
}

// awaitLeader spares the first request its whole timeout: a server without a leader answers nothing.
func (s *store) awaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstLeaderMax)
	defer cancel()
	for !s.opts.Current() && ctx.Err() == nil {
		agent.Sleep(ctx, 5*time.Millisecond)
	}
}

func (s *store) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	b, err := s.bucket()
	if err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	return b.CAS(ctx, w)
}

func (s *store) ReadVia(ctx context.Context, key policy.Key, alt bool) (policy.Record, error) {
	b, err := s.bucket()
	if err != nil {
		return policy.Record{}, err
	}
	return b.ReadVia(ctx, key, alt)
}

func (s *store) appendEvents(ctx context.Context, events ...audit.Event) error {
	b, err := s.bucket()
	if err != nil {
		return err
	}
	err = kv.BindHistory(b).AppendAll(ctx, events...)
	if errors.Is(err, kv.ErrNoQuorum) { // perhaps somebody has deleted the history: create it for the next attempt
		_, _ = kv.OpenHistory(ctx, b)
	}
	return err
}

func (s *store) quorum(ctx context.Context) (kv.Quorum, error) {
	b, err := s.bucket()
	if err != nil {
		return kv.Quorum{}, err
	}
	return b.Quorum(ctx)
}

// specification returns the cluster's specification, or nil if it can't be read now.
func (s *store) specification(ctx context.Context) *policy.SpecRecord {
	ctx, cancel := context.WithTimeout(ctx, askStoreMax)
	defer cancel()
	record, _ := s.ReadVia(ctx, policy.ConfigKey(), false)
	return record.Config
}

// singletonConflict returns why this node must not run an app: "regent run" runs that name. Otherwise it returns "".
func (s *store) singletonConflict(app policy.App) string {
	if b := s.opened.Load(); b != nil {
		return b.WatchedSingleton(app).Conflict()
	}
	return ""
}

// removeForeignStreams removes all consumers, and all streams except regent's own, from the cluster's
// own NATS account. Only somebody with a cookie can have made them. Never call it for an external NATS:
// other programs may share the account there.
func (s *store) removeForeignStreams(ctx context.Context, b *kv.Store) error {
	if b == nil {
		return nil
	}
	removed, err := b.Sweep(ctx)
	if len(removed) > 0 {
		s.log.Warn("this node has removed streams or consumers from the cluster's NATS account: only regent's own streams belong there", "removed", removed)
	}
	return err
}

// hasCompleteCopy asks a voter whether its copy of the records is complete. The store's leader can't
// tell.
func (s *store) hasCompleteCopy(ctx context.Context, voter node.Name) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var doc status.Document
	c := service.Client{Conn: s.nc, Cluster: bus.Cluster(s.opts.Cluster)}
	err := c.Call(ctx, voter, service.Request{Verb: service.VerbStatus}, &doc)
	return err == nil && doc.Quorum.Behind == ""
}

const (
	leaderEvery = 2 * time.Second // interval between checks of the leader
	leaderPause = 8 * time.Second // extra pause after a change, so that two nodes don't pass the leadership back and forth
)

// watchLeader calls checkLeader regularly until ctx ends. It is not needed on an external NATS.
func (s *store) watchLeader(ctx context.Context, a *agent.Agent, lease policy.Lease) {
	for bus.SleepToBeat(ctx, leaderEvery) {
		if s.checkLeader(ctx, a, lease) {
			agent.Sleep(ctx, leaderPause)
		}
	}
}

// checkLeader replaces a leader that owns apps or does
// not answer. It returns true if it has changed something.
func (s *store) checkLeader(ctx context.Context, a *agent.Agent, lease policy.Lease) bool {
	ctx, cancel := context.WithTimeout(ctx, askStoreMax)
	defer cancel()
	q, err := s.quorum(ctx)
	if err != nil || !q.OK {
		return false
	}
	b := s.opened.Load()
	l := voters.Leadership{Leader: node.Name(q.Leader), Led: q.Led, Status: a.Status(), Singletons: b.WatchedSingletons(), Fence: a.FenceByStore()}
	for _, p := range q.Peers {
		l.Followers = append(l.Followers, voters.Follower{Node: node.Name(p.Name), Current: p.Current, Offline: p.Offline})
	}
	change, to := s.roster.get().ChangeLeader(l, lease, clock{}.Now())
	if change == voters.LeaderStuck {
		s.log.Warn("the leader of the records does not answer: another voter takes its place", "leader", q.Leader)
	} else if change == voters.KeepLeader || !s.hasCompleteCopy(ctx, to) {
		return false
	}
	err = b.StepDown(ctx, string(to))
	s.log.Debug("asked the leader of the records to step down", "from", q.Leader, "to", to, "err", err)
	return err == nil
}
