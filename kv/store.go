// Package kv (not for users) keeps the cluster's records in the JetStream KV bucket regent_CLUSTER, and its history
// in the stream regent_CLUSTER_events. docs/dev/protocol.md lists the keys and their JSON.
//
// Nodes change records with [Store.CAS] and learn of changes from [Store.Watch]. This package never
// deletes a record. A record that somebody has deleted by hand is read as damaged.
//
// While the connection is down, calls fail at once with [ErrDisconnected]. So a caller that retries
// must pause between calls.
package kv

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/voters/replica"
)

// Options select the bucket and say how to reach it. Only Cluster is required.
type Options struct {
	Cluster   string
	Node      string // written to the keys "identity" and "probe"; only for display
	APIPrefix string // prefix of the JetStream API; empty: "$JS.API". A domain has "$JS.NAME.API"

	// Replicas is the number of copies of the bucket. Open accepts an existing bucket with fewer (see
	// Resize), but not with more. 0 accepts any bucket, and creates one with 3 replicas if there are enough
	// servers.
	Replicas int
	Voters   func() int // if set, it replaces Replicas: the voters can change

	Fingerprint string          // identifies the cookie; Open fails if the bucket has another fingerprint
	Accepted    []string        // other fingerprints that the bucket may have while the cookie changes
	Remembered  policy.Identity // the identity that this node saw last; Open repairs a damaged identity with it

	Recreate   bool // Watch creates the bucket or its identity again if they are gone
	OwnAccount bool // only this cluster uses the NATS account, with all rights: no key is somebody else's, the history is read in batches, and Watch uses a feed
	Unsynced   bool // the servers may lose acknowledged writes in a power failure; see candidate.Term

	// WaitFor is how long Open retries after "no JetStream" and "too few servers". Servers that are
	// starting give these answers too. 0: until the context ends.
	WaitFor time.Duration

	// Check is how often Watch asks the leader whether it has missed a change. 0: 5 s.
	Check time.Duration

	// Attempt limits one request to the JetStream API. 0: 400 ms. During an election servers do not
	// answer at all, so many short attempts succeed sooner than a long one. Watch waits longer for a busy leader.
	Attempt time.Duration
	// AttemptMax is the limit if the link to the server is slow. 0: the same as Attempt.
	AttemptMax time.Duration

	// Changes, if set, delivers the messages that the bucket republishes. Otherwise Watch subscribes to them.
	Changes <-chan *nats.Msg

	Waiting         func(error)             // called each time Open has a new reason to wait
	Warn            func(what, hint string) // called for settings that work, but should be changed
	Alternate       func() *nats.Conn       // returns a connection to another server, or nil; see policy.Write.Alt
	AlternateFailed func(*nats.Conn)        // may be nil; called if a request through such a connection has failed
	HadAlternate    func() bool             // may be nil; reports whether Alternate has ever had a connection
	Current         func() bool             // reports whether this node's own server knows the newest list of streams
}

// SlowLink is a good Options.AttemptMax for a client that has no lease.
const SlowLink = 5 * time.Second

// Store is the bucket of one cluster. Its methods are safe for concurrent use.
type Store struct {
	opts    Options
	records stream
	events  stream
	prefix  string // subject prefix of all keys

	handovers *sideKeys
	jobs      *table[job.Record]
	stamps    *table[appdata.Record]
	standbys  *table[standby.Record]
	settings  *table[standby.Settings]
	sides     []*sideKeys // those of all the above

	decodedSettings sync.Map // policy.App → decodedSettings
	singletons      sync.Map // key → the message that Watch has seen last
	listed          sync.Map // like singletons, but only the present keys, with the times of their writes

	batcher  batcher
	cookies  atomic.Pointer[cookies]
	identity atomic.Pointer[policy.Identity]
	floor    atomic.Uint64 // the last policy.View.Floor
	replicas atomic.Int64  // the bucket's replicas at the last check
	cluster  atomic.Value  // a string: the NATS cluster that had the bucket then
	created  atomic.Bool   // this store has created the bucket; see Abandon

	observing sync.Mutex
	observed  replica.Watch
}

func newStore(nc *nats.Conn, opts Options) *Store {
	s := &Store{opts: opts, batcher: batcher{alone: make(chan struct{}, aloneMax)}}
	client := stream{nc: nc, api: cmp.Or(opts.APIPrefix, "$JS.API"), attempt: cmp.Or(opts.Attempt, 400*time.Millisecond), attemptMax: opts.AttemptMax}
	s.records, s.events = client, client
	s.records.name, s.events.name = "KV_"+s.Bucket(), HistoryStream(opts.Cluster)
	s.prefix = "$KV." + s.Bucket() + "."
	s.handovers = &sideKeys{prefix: handoverPrefix}
	s.jobs = jobTable(s)
	s.stamps = stampsTable(s)
	s.standbys = standbyTable(s)
	s.settings = settingsTable(s)
	s.sides = []*sideKeys{s.handovers, &s.jobs.sideKeys, &s.stamps.sideKeys, &s.standbys.sideKeys, &s.settings.sideKeys}
	s.cookies.Store(&cookies{opts.Fingerprint, opts.Accepted})
	s.identity.Store(&opts.Remembered)
	return s
}

// Open creates the bucket, or checks that the existing one belongs to this cluster. It retries
// until the context ends or retrying can't help.
func Open(ctx context.Context, nc *nats.Conn, opts Options) (*Store, error) {
	s := newStore(nc, opts)
	if err := CheckConnection(nc, opts.APIPrefix); err != nil {
		return nil, wrap(err, "open bucket %q", s.Bucket())
	}
	if err := s.Ensure(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Ensure repeats the work of Open. Call it to recreate a bucket that has disappeared.
func (s *Store) Ensure(ctx context.Context) error {
	err := s.retry(ctx, func(waitedEnough bool) error {
		if err := s.ensureBucket(ctx, waitedEnough); err != nil {
			return err
		}
		return s.ensureIdentity(ctx, false)
	})
	return wrap(err, "open bucket %q", s.Bucket())
}

// Bind is like Open but creates nothing. It fails with ErrNoBucket if there is no bucket.
func Bind(ctx context.Context, nc *nats.Conn, opts Options) (*Store, error) {
	opts.Recreate = false
	s := newStore(nc, opts)
	err := s.retry(ctx, func(bool) error {
		err := s.checkBucket(ctx)
		if err == nil {
			_, err = s.readIdentity(ctx)
		}
		return err
	}, ErrNoBucket)
	if err != nil {
		return nil, wrap(err, "open bucket %q", s.Bucket())
	}
	return s, nil
}

// Assume is like Bind, but asks the server nothing. It is for the history and for cursors, on which no app's safety depends.
func Assume(nc *nats.Conn, opts Options) *Store { return newStore(nc, opts) }

// serverMinor is the minor version of the oldest NATS server that regent is tested with, 2.12. Older
// servers differ in compare-and-set, republishing or stream settings.
const serverMinor = 12

const serverLevel = 2 // the level of its JetStream API

// serverVersion returns the version of the server that leads a stream. Behind a leaf node, that is not the server of the connection.
func serverVersion(info *jetstream.StreamInfo) string {
	return cmp.Or(info.Config.Metadata["_nats.ver"], "2.10 or older")
}

// CheckConnection is CheckServer for the server of a connection, unless that only forwards to the store.
func CheckConnection(nc *nats.Conn, apiPrefix string) error {
	if own, _ := nc.ConnectedServerJetStream(); !own || apiPrefix != "" {
		return nil
	}
	return CheckServer(nc.ConnectedServerVersion())
}

// CheckServer returns ErrOldServer if the server is too old. It accepts a version that it can't
// read, because that is a custom build.
func CheckServer(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err == nil && (major < 2 || major == 2 && minor < serverMinor) {
		return fmt.Errorf("%w: it is %s", ErrOldServer, version)
	}
	return nil
}

// Bucket is the name that "nats kv ls" shows.
func (s *Store) Bucket() string { return "regent_" + s.opts.Cluster }

// Stream is the name of the bucket's stream.
func (s *Store) Stream() string { return s.records.name }

// Has reports whether a NATS subject belongs to a key of the bucket. The stream may also contain messages
// with other subjects, if somebody has created a JetStream consumer.
func (s *Store) Has(subject string) bool { return strings.HasPrefix(subject, s.prefix) }

// Key returns the key that belongs to a subject.
func (s *Store) Key(subject string) string { return strings.TrimPrefix(subject, s.prefix) }

const (
	retryPause   = 50 * time.Millisecond
	diskRetryMax = 3 * time.Second // a server may fail to create a directory while it cleans up after its start
)

// retry calls try() until it succeeds, the context ends, or retrying can't help. The caller may name more
// errors that end the retries. waitedEnough is true once Options.WaitFor has passed.
func (s *Store) retry(ctx context.Context, try func(waitedEnough bool) error, final ...error) error {
	final = append(final, ErrForeignBucket, ErrOtherCookie, ErrNoRights, ErrNoSpace, ErrOverlap, ErrNewer, ErrOldServer, ErrRejected, nats.ErrConnectionClosed)
	begin, reported := time.Now(), ""
	for {
		waitedEnough := s.opts.WaitFor > 0 && time.Since(begin) >= s.opts.WaitFor
		err := try(waitedEnough)
		switch {
		case hasCode(err, codeStoreFailed) && time.Since(begin) < diskRetryMax:
		case err == nil, isAny(err, final...), waitedEnough && isAny(err, ErrNoJetStream, ErrTooFewServers):
			return err
		}
		if why := err.Error(); why != reported && s.opts.Waiting != nil {
			reported = why
			s.opts.Waiting(err)
		}
		if !async.Sleep(ctx, retryPause) {
			return err
		}
	}
}

// throughElection repeats try() for a few seconds while the store has no leader, or does not answer.
func throughElection(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		if err := try(); !isAny(err, ErrNoAnswer, ErrNoQuorum, ErrNoJetStream) || time.Since(began) > writeMax || !async.Sleep(ctx, retryPause) {
			return err
		}
	}
}
