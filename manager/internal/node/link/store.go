package link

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
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/migrate"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// What a node does when the store is down or lost is decided in policy/machine/storeloss.go.

const (
	historyOpenMax = 5 * time.Second        // timeout of one attempt to open or create the history
	firstLeaderMax = time.Second            // how long the first request waits for a leader; then the node says why it waits
	AskStoreMax    = 400 * time.Millisecond // timeout of an optional query
)

// Store is a kv.Store that Watch opens in the background. So a node can receive heartbeats and finish
// its wait for other nodes at boot before JetStream has a quorum.
type Store struct {
	NATS   *nats.Conn
	Opts   kv.Options
	Log    *slog.Logger
	Fatal  func(error) // called if the bucket can never be opened
	Loaded func()      // called when the whole bucket was read; changes before that may have been missed
	Others func()      // called when a key may have changed that is not for the state machine; may be nil
	Roster *roster.Roster
	Server *atomic.Pointer[embedded.Server] // nil inside: this node is no voter

	// These are needed for a bucket of the first release.
	Files             []policy.Spec // from this node's files
	FirstFingerprints func() map[string]string

	opened atomic.Pointer[kv.Store]
	room   atomic.Int64 // see Room
	swept  atomic.Bool  // RemoveForeignStreams has succeeded since the boot

	delivered atomic.Pointer[policy.Identity] // of the latest snapshot
	knownEra  atomic.Int64                    // see checkEra
}

// Opened is like Bucket, but also works during a recovery. The result is nil until the bucket is open.
func (s *Store) Opened() *kv.Store { return s.opened.Load() }

// ErrNotOpen is returned until Watch has opened the bucket.
var ErrNotOpen = service.Errorf(service.CodeUnavailable, "the bucket is not open yet")

var errRecovering = service.Errorf(service.CodeUnavailable, "the cluster is being recovered")

// Bucket returns the store. It fails until the store is open, and during a recovery.
func (s *Store) Bucket() (*kv.Store, error) {
	if s.Roster.Get().Recovering {
		return nil, errRecovering
	}
	if b := s.opened.Load(); b != nil {
		return b, nil
	}
	return nil, ErrNotOpen
}

// Watch opens the bucket if necessary. Watch, CAS and ReadVia implement agent.Store.
func (s *Store) Watch(ctx context.Context, deliver func(policy.View)) error {
	if s.opened.Load() == nil {
		if err := s.open(ctx, deliver); err != nil {
			if ctx.Err() == nil {
				s.Fatal(err)
				<-ctx.Done() // another attempt would create the bucket again, and the node's end could leave it behind
			}
			return err
		}
	}
	return s.opened.Load().Watch(ctx, func(v policy.View) {
		if v.Snapshot {
			s.Loaded()
			v.Exposed = s.exposed()
		}
		deliver(v)
		if s.Others != nil && (v.Snapshot || len(v.Records) == 0) {
			s.Others()
		}
		if v.Snapshot { // only now, so that the answer to a write can't overtake the snapshot
			s.delivered.Store(new(v.Identity))
		}
	})
}

// exposed returns policy.View.Exposed. Each reconnect brings a new snapshot.
func (s *Store) exposed() bool {
	if s.Opts.OwnAccount {
		return s.NATS.ConnectedAddr() != "pipe" // the address of a server in this process
	}
	return !s.opened.Load().Redundant()
}

func (s *Store) open(ctx context.Context, deliver func(policy.View)) error {
	opts := s.Opts
	opts.Waiting = func(err error) {
		s.Log.Debug("waiting for the store", "err", err)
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
	b, err := kv.Open(ctx, s.NATS, opts)
	if errors.Is(err, kv.ErrOtherCookie) {
		b, err = migrate.OpenBucket(ctx, s.NATS, opts, slices.Collect(maps.Keys(s.FirstFingerprints())), s.Log)
	}
	if err == nil {
		err = migrate.ConvertRecords(ctx, b, opts, s.Files)
	}
	if err != nil {
		return err
	}
	if opts.Remembered != "" && !opts.Remembered.Same(b.Identity()) {
		s.Log.Warn("the bucket is not the one that this node has used before: earlier records and history are not in it, and epochs will jump",
			"before", opts.Remembered, "now", b.Identity(), "hint", "is that not intended? Then stop the nodes, and check their data directories or their NATS account")
	}
	limited, cancel := context.WithTimeout(ctx, historyOpenMax)
	defer cancel()
	switch _, err := kv.OpenHistory(limited, b); {
	case err == nil:
	case ctx.Err() != nil:
		return err
	case limited.Err() != nil:
		s.Log.Warn("the history does not answer: the node continues, and writes its events later", "err", err)
	default:
		if err := b.Abandon(ctx); err != nil {
			s.Log.Warn("could not remove the bucket that this node has just made", "bucket", b.Bucket(), "err", err)
		}
		return err
	}
	if s.Roster.Seated() { // before the node acts, so that it never removes what somebody creates afterwards
		s.SweepOnce(limited, b)
	}
	b.AwaitCopies(ctx)
	s.opened.Store(b)
	return nil
}

// awaitLeader spares the first request its whole timeout: a server without a leader answers nothing. Neither does a server
// whose stream another node is creating. So in a new cluster, the other voters let the leader's node go first.
func (s *Store) awaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstLeaderMax)
	defer cancel()
	mayAsk := func(server *embedded.Server) bool {
		return server == nil || server.Ready() && (server.Leader() == s.Opts.Node || server.StreamLeader(kv.HistoryStream(s.Opts.Cluster)) != "")
	}
	for !mayAsk(s.Server.Load()) && ctx.Err() == nil {
		agent.Sleep(ctx, 5*time.Millisecond)
	}
}

func (s *Store) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	b, err := s.Bucket()
	if err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	if err := s.checkEra(ctx, b, w.Alt); err != nil {
		return 0, policy.OutcomeUnknown, err
	}
	rev, outcome, err := b.CAS(ctx, w)
	if err := s.checkEra(ctx, b, w.Alt); err != nil { // a recovery has begun during the write
		return 0, policy.OutcomeUnknown, err
	}
	return rev, outcome, err
}

func (s *Store) ReadVia(ctx context.Context, key policy.Key, alt bool) (policy.Record, error) {
	b, err := s.Bucket()
	if err != nil {
		return policy.Record{}, err
	}
	return b.ReadVia(ctx, key, alt)
}

func (s *Store) AppendEvents(ctx context.Context, events ...audit.Event) error {
	b, err := s.Bucket()
	if err != nil {
		return err
	}
	err = kv.BindHistory(b).AppendAll(ctx, events...)
	if errors.Is(err, kv.ErrNoQuorum) { // perhaps somebody has deleted the history: create it for the next attempt
		_, _ = kv.OpenHistory(ctx, b)
	}
	return err
}

func (s *Store) Quorum(ctx context.Context) (kv.Quorum, error) {
	b, err := s.Bucket()
	if err != nil {
		return kv.Quorum{}, err
	}
	return b.Quorum(ctx)
}

// Specification returns the cluster's specification, or nil if it can't be read now.
func (s *Store) Specification(ctx context.Context) *policy.SpecRecord {
	ctx, cancel := context.WithTimeout(ctx, AskStoreMax)
	defer cancel()
	record, _ := s.ReadVia(ctx, policy.ConfigKey(), false)
	return record.Config
}

// SingletonConflict returns why this node must not run an app: "regent run" runs that name. Otherwise it returns "".
func (s *Store) SingletonConflict(app policy.App) string {
	if b := s.opened.Load(); b != nil {
		return b.WatchedSingleton(app).Conflict()
	}
	return ""
}

// RemoveForeignStreams removes all consumers, and all streams except regent's own, from the cluster's
// own NATS account. Only somebody with a cookie can have made them. Never call it for an external NATS:
// other programs may share the account there.
func (s *Store) RemoveForeignStreams(ctx context.Context, b *kv.Store) error {
	if b == nil {
		return nil
	}
	removed, err := b.Sweep(ctx)
	if len(removed) > 0 {
		s.Log.Warn("this node has removed streams or consumers from the cluster's NATS account: only regent's own streams belong there", "removed", removed)
	}
	return err
}

// SweepOnce calls RemoveForeignStreams, unless that has succeeded already.
func (s *Store) SweepOnce(ctx context.Context, b *kv.Store) {
	if b != nil && !s.swept.Load() {
		s.swept.Store(s.RemoveForeignStreams(ctx, b) == nil)
	}
}

// HasCompleteCopy asks a voter whether its copy of the records is complete. The store's leader can't
// tell.
func (s *Store) HasCompleteCopy(ctx context.Context, voter node.Name) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c := service.Client{Conn: s.NATS, Cluster: bus.Cluster(s.Opts.Cluster)}
	doc, err := c.Status(ctx, voter)
	return err == nil && doc.Quorum.Behind == ""
}
