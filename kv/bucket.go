package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// Options select the bucket and say how to reach it.
type Options struct {
	Cluster string // name of the cluster; required
	Node    string // name of this node, written to the keys identity and probe for people

	// Replicas of the bucket: 1, 3 or 5. An existing bucket with fewer is accepted (see Grow), one
	// with more is refused. 0 accepts any existing bucket. With 0 a new bucket gets 3 replicas, or
	// 1 if there are fewer than three servers: at once on a server without a cluster, else after
	// WaitFor.
	Replicas int

	// Fingerprint of the cluster's cookie. The bucket stores it, and a node with another cookie
	// gets ErrOtherCookie. Empty: no fingerprint is stored or compared.
	Fingerprint string

	// Accepted are other fingerprints that the bucket may have. Ensure replaces them by
	// Fingerprint. Exception: if the bucket's fingerprint has replaced Fingerprint before, Ensure
	// keeps it, because the cluster is changing to a newer cookie.
	Accepted []string

	// Remembered is the identity of the bucket that this node used last. If the bucket is still the
	// same and its key identity can't be read, Ensure writes the remembered identity again.
	Remembered policy.Identity

	// APIPrefix of JetStream. Empty: "$JS.API". A domain has "$JS.NAME.API".
	APIPrefix string

	// WaitFor is how long Open retries after "no JetStream" and "too few servers". Servers that are
	// starting give these answers too. 0: until the context ends.
	WaitFor time.Duration

	// Waiting, if not nil, is called with the reason why Open waits, each time the reason changes.
	Waiting func(error)

	// Doubt, if not nil, is called with a warning about something that works but should be changed.
	// hint says what to do.
	Doubt func(what, hint string)

	// Alternate returns a connection to another server, for writes with policy.Write.Alt set. It is
	// called for each such write and may return nil.
	Alternate func() *nats.Conn

	// Recreate makes Watch create the bucket or write its identity if they are gone. A new bucket
	// has another identity, so all nodes notice it.
	Recreate bool

	// OwnAccount says that the NATS account is only for this cluster. Then no key in a bucket of this
	// name can be somebody else's data.
	OwnAccount bool

	// Current, if set, reports whether this node's own server knows the newest list of streams.
	Current func() bool

	// Check is how often Watch compares its state with the leader's last sequence. 0: 5 s. If the
	// last change before a quiet time is lost, Watch notices after at most this time.
	Check time.Duration

	// Attempt limits one request to the JetStream API. 0: 400 ms. That is several times what a
	// leader needs under load, and much less than an election takes.
	Attempt time.Duration
}

const (
	// MaxValue is the largest value in bytes. Reads through the leader use base64, and the answer
	// must fit the servers' limit of 1 MiB per message.
	MaxValue = 512 << 10

	history     = 10              // revisions kept of each key
	dedupe      = 2 * time.Minute // how long message ids are remembered
	headerRoom  = 4 << 10         // the stream's size limit includes headers
	retryPause  = 50 * time.Millisecond
	identityKey = "identity"
	probeKey    = "probe"
)

// Store is the bucket of one cluster. Its methods are safe for concurrent use.
type Store struct {
	opts   Options
	api    api
	bucket string
	stream string
	prefix string // subject prefix of keys: "$KV.BUCKET."
	put    string // subject prefix for writes; with APIPrefix it is "APIPrefix.$KV.BUCKET."

	mu       sync.Mutex
	own      string   // see Options.Fingerprint
	accepted []string // see Options.Accepted
	replicas int
	identity policy.Identity
	made     bool // this store has created the bucket; see Abandon
}

// Open creates the bucket, or checks that the existing one belongs to this cluster. It retries
// until the context ends, because servers do not answer before a leader exists. Then it returns the
// last error.
//
// These errors end Open at once: ErrForeignBucket, ErrOtherCookie, ErrNewer, ErrNoRights,
// ErrNoSpace, ErrOldServer, ErrOverlap and ErrRejected. ErrNoJetStream and ErrTooFewServers end it
// after Options.WaitFor.
func Open(ctx context.Context, nc *nats.Conn, opts Options) (*Store, error) {
	s := newStore(nc, opts)
	if err := CheckServer(nc.ConnectedServerVersion()); err != nil {
		return nil, fmt.Errorf("open bucket %q: %w", s.bucket, err)
	}
	if err := s.Ensure(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Bind is like Open but creates nothing. It fails with ErrNoBucket if there is no bucket.
func Bind(ctx context.Context, nc *nats.Conn, opts Options) (*Store, error) {
	opts.Recreate = false
	s := newStore(nc, opts)
	err := s.persist(ctx, func(bool) error {
		if err := s.check(ctx); err != nil {
			return err
		}
		_, _, err := s.readIdentity(ctx)
		if errors.Is(err, errNoMessage) {
			return nil
		}
		return err
	}, ErrNoBucket)
	if err != nil {
		return nil, fmt.Errorf("open bucket %q: %w", s.bucket, err)
	}
	return s, nil
}

func newStore(nc *nats.Conn, opts Options) *Store {
	opts.Check = cmp.Or(opts.Check, 5*time.Second)
	bucket := "regent_" + opts.Cluster
	prefix := "$KV." + bucket + "."
	put := prefix
	if opts.APIPrefix != "" {
		put = opts.APIPrefix + "." + prefix
	}
	return &Store{
		opts:   opts,
		bucket: bucket,
		stream: "KV_" + bucket,
		prefix: prefix,
		put:    put,
		own:    opts.Fingerprint, accepted: opts.Accepted,
		identity: opts.Remembered,
		api: api{
			nc:      nc,
			prefix:  cmp.Or(opts.APIPrefix, "$JS.API"),
			attempt: cmp.Or(opts.Attempt, 400*time.Millisecond),
		},
	}
}

// Bucket is the name that "nats kv ls" shows.
func (s *Store) Bucket() string { return s.bucket }

// Stream is the name of the bucket's stream.
func (s *Store) Stream() string { return s.stream }

// Has reports whether subject is the subject of a key. If somebody has made a consumer, the server
// may store messages with other subjects in the stream.
func (s *Store) Has(subject string) bool { return strings.HasPrefix(subject, s.prefix) }

// Key returns the key that belongs to a subject.
func (s *Store) Key(subject string) string { return strings.TrimPrefix(subject, s.prefix) }

// Identity returns the bucket's identity as of the last Open, Ensure or other read. Watch reports
// changes.
func (s *Store) Identity() policy.Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.identity
}

// Ensure does the same as Open again, for a bucket that has disappeared. It fails as Open does.
func (s *Store) Ensure(ctx context.Context) error {
	err := s.persist(ctx, func(settled bool) error {
		if err := s.createOrCheck(ctx, settled); err != nil {
			return err
		}
		return s.ensureIdentity(ctx, false)
	})
	if err != nil {
		return fmt.Errorf("open bucket %q: %w", s.bucket, err)
	}
	return nil
}

// Turn changes the cookies of the store. own and accepted are like Options.Fingerprint and
// Options.Accepted. If own is new, or an accepted fingerprint is dropped, Turn also writes own to
// the bucket, unless the bucket has no fingerprint. After an error the store keeps its old cookies.
func (s *Store) Turn(ctx context.Context, own string, accepted []string) error {
	was, before := s.cookies()
	dropped := func(fp string) bool { return fp != own && !slices.Contains(accepted, fp) }
	if own != was || slices.ContainsFunc(before, dropped) {
		s.setCookies(own, slices.Concat(accepted, before, []string{was})) // accept every fingerprint that the bucket may have now
		if err := s.persist(ctx, func(bool) error { return s.ensureIdentity(ctx, true) }); err != nil {
			s.setCookies(was, before)
			return fmt.Errorf("bucket %q: another cookie: %w", s.bucket, err)
		}
	}
	s.setCookies(own, accepted)
	return nil
}

func (s *Store) cookies() (own string, accepted []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own, s.accepted
}

func (s *Store) setCookies(own string, accepted []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own, s.accepted = own, accepted
}

// persist repeats try until it succeeds, the context ends, or retrying can't help. Some errors
// always end it; final adds more. settled tells try that WaitFor is over: then the servers are no
// longer starting, and their refusals count.
func (s *Store) persist(ctx context.Context, try func(settled bool) error, final ...error) error {
	final = append(final, ErrForeignBucket, ErrOtherCookie, ErrNoRights, ErrNoSpace, ErrOverlap, ErrNewer, ErrRejected, nats.ErrConnectionClosed)
	begin := time.Now()
	told := ""
	for {
		settled := s.opts.WaitFor > 0 && time.Since(begin) >= s.opts.WaitFor
		err := try(settled)
		if err == nil || isAny(err, final) && !(isDisk(err) && time.Since(begin) < diskPatience) || settled && isAny(err, []error{ErrNoJetStream, ErrTooFewServers}) {
			return err
		}
		if why := err.Error(); why != told && s.opts.Waiting != nil {
			told = why
			s.opts.Waiting(err)
		}
		if pause(ctx, retryPause) != nil {
			return err
		}
	}
}

// diskPatience is how long persist retries when a server can't create a stream's directory. This
// can happen once while the server cleans up after its start.
const diskPatience = 3 * time.Second

func isDisk(err error) bool {
	e, ok := errors.AsType[*jetstream.APIError](err)
	return ok && e.ErrorCode == codeStoreFailed
}

// pause waits for d, or returns the cause when ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func isAny(err error, kinds []error) bool {
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}

func (s *Store) createOrCheck(ctx context.Context, settled bool) error {
	err := s.check(ctx)
	if errors.Is(err, ErrForeignBucket) {
		err = s.removeUnused(ctx, err)
	}
	if !errors.Is(err, ErrNoBucket) {
		return err
	}
	want := s.config()
	err = s.create(ctx, want)
	if s.opts.Replicas == 0 && errors.Is(err, ErrTooFewServers) && (settled || notClustered(err)) {
		want.Replicas = 1
		err = s.create(ctx, want)
	}
	if err != nil && !errors.Is(err, errInUse) {
		return err
	}
	s.mu.Lock()
	s.made = err == nil
	s.mu.Unlock()
	return s.check(ctx) // another node may have created the bucket first
}

// Abandon removes the bucket if this store has created it and it holds nothing but the identity. A
// node calls it if it can't open the event stream.
func (s *Store) Abandon(ctx context.Context) error {
	s.mu.Lock()
	made := s.made
	s.made = false
	s.mu.Unlock()
	if !made {
		return nil
	}
	info, err := s.api.info(ctx, s.stream, "")
	if err != nil || info.State.NumSubjects > 1 { // one is the identity
		return err
	}
	return s.remove(ctx)
}

func (s *Store) remove(ctx context.Context) error {
	var resp struct{}
	return s.api.call(ctx, "STREAM.DELETE."+s.stream, struct{}{}, &resp)
}

// removeUnused removes a bucket with wrong settings if no cluster keeps records in it. Such a
// bucket appears when somebody deletes the real one and creates it again by hand. removeUnused
// returns ErrNoBucket after the removal, and foreign if the bucket must stay.
func (s *Store) removeUnused(ctx context.Context, foreign error) error {
	// A server that has just started may describe a bucket that was replaced while it was down. The
	// removal would hit the new one.
	if s.opts.Current != nil && !s.opts.Current() {
		return fmt.Errorf("%w: this node's server has not caught up yet", ErrNoQuorum)
	}
	if err := pause(ctx, othersFirst); err != nil {
		return err
	}
	info, err := s.api.info(ctx, s.stream, ">")
	if err != nil {
		return err
	}
	if len(differences(info.Config, s.config(), s.opts.Replicas != 0)) == 0 {
		return s.check(ctx) // another node has replaced it
	}
	for subject := range info.State.Subjects {
		key, inBucket := strings.CutPrefix(subject, s.prefix)
		_, cell := keyOf(key)
		ours := inBucket && (cell || key == probeKey || key == LoginsKey)
		if key == identityKey || !ours && !s.opts.OwnAccount {
			return foreign
		}
	}
	switch err := s.remove(ctx); {
	case errors.Is(err, ErrNoRights):
		return foreign
	case err != nil:
		return err
	}
	if s.opts.Doubt != nil {
		s.opts.Doubt("an unused bucket was replaced: "+foreign.Error(), "leave it to the nodes to make the bucket")
	}
	return ErrNoBucket
}

// notClustered reports whether the server refused several replicas because it has no cluster.
func notClustered(err error) bool {
	e, ok := errors.AsType[*jetstream.APIError](err)
	return ok && e.ErrorCode == codeNotClustered
}

func (s *Store) create(ctx context.Context, c jetstream.StreamConfig) error {
	var resp jetstream.StreamInfo
	return s.api.call(ctx, "STREAM.CREATE."+c.Name, c, &resp)
}

// config returns the settings of the bucket's stream: those of a KV bucket, plus settings that the
// KV API does not offer. Direct gets are off, because any replica answers them, maybe with old
// data. Republishing is on for Watch, and atomic batches are on.
func (s *Store) config() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:               s.stream,
		Description:        "regent cluster " + s.opts.Cluster + ": sessions (node.*) and ownership (app.*)",
		Subjects:           []string{s.prefix + ">"},
		Retention:          jetstream.LimitsPolicy,
		Discard:            jetstream.DiscardNew,
		MaxMsgs:            -1,
		MaxBytes:           -1,
		MaxConsumers:       -1,
		MaxMsgsPerSubject:  history,
		MaxMsgSize:         MaxValue + headerRoom,
		Storage:            jetstream.FileStorage,
		Replicas:           cmp.Or(s.opts.Replicas, 3),
		Duplicates:         dedupe,
		DenyDelete:         true,
		AllowRollup:        true,
		AllowAtomicPublish: true,
		RePublish:          &jetstream.RePublish{Source: s.prefix + ">", Destination: s.republished() + ">"},
	}
}

// republished is the subject prefix to which the stream republishes stored messages.
func (s *Store) republished() string { return "regent." + s.opts.Cluster + ".kv." }

func (s *Store) check(ctx context.Context) error {
	info, err := s.api.info(ctx, s.stream, "")
	if err != nil {
		return err
	}
	if d := differences(info.Config, s.config(), s.opts.Replicas != 0); len(d) > 0 {
		return fmt.Errorf("%w: %s", ErrForeignBucket, strings.Join(d, "; "))
	}
	s.mu.Lock()
	first := s.replicas == 0
	s.replicas = info.Config.Replicas
	s.mu.Unlock()
	if first && s.opts.Doubt != nil && s.opts.Replicas == 0 && info.Config.Replicas == 1 && info.Cluster != nil && info.Cluster.Name != "" {
		s.opts.Doubt("the bucket has one replica in a cluster of NATS servers: without "+info.Cluster.Leader+" nothing starts, and what runs stops",
			"with three servers: nats stream edit "+s.stream+" --replicas 3")
	}
	return nil
}

// differences lists, for people, the settings that break the guarantees of this package. It ignores
// all others, because another version of regent may have chosen them differently.
func differences(got, want jetstream.StreamConfig, replicas bool) []string {
	var d []string
	diff := func(setting string, got, want any) {
		if got != want {
			d = append(d, fmt.Sprintf("%s is %v, expected %v", setting, got, want))
		}
	}
	atLeast := func(setting string, enough bool, got, want any) {
		if !enough {
			d = append(d, fmt.Sprintf("%s is %v, expected at least %v", setting, got, want))
		}
	}
	diff("subjects", fmt.Sprint(got.Subjects), fmt.Sprint(want.Subjects))
	diff("republish", republishText(got.RePublish), republishText(want.RePublish))
	diff("storage", got.Storage, want.Storage)
	diff("retention", got.Retention, want.Retention)
	diff("discard", got.Discard, want.Discard) // otherwise a full stream drops old records
	diff("max_age", got.MaxAge, want.MaxAge)
	atLeast("max_msgs_per_subject", got.MaxMsgsPerSubject < 0 || got.MaxMsgsPerSubject >= want.MaxMsgsPerSubject, got.MaxMsgsPerSubject, want.MaxMsgsPerSubject)
	atLeast("max_msg_size", got.MaxMsgSize < 0 || got.MaxMsgSize >= want.MaxMsgSize, got.MaxMsgSize, want.MaxMsgSize)
	atLeast("duplicate_window", got.Duplicates >= want.Duplicates, got.Duplicates, want.Duplicates)
	atLeast("max_msgs", got.MaxMsgs <= 0 || got.MaxMsgs >= history*keysMax, got.MaxMsgs, history*keysMax)
	atLeast("max_bytes", got.MaxBytes <= 0 || got.MaxBytes >= history*MaxValue, got.MaxBytes, history*MaxValue)
	diff("discard_new_per_subject", got.DiscardNewPerSubject, false)
	diff("no_ack", got.NoAck, false)
	diff("sealed", got.Sealed, false)
	diff("mirror", got.Mirror != nil, false)
	diff("sources", len(got.Sources), 0)
	diff("subject_transform", got.SubjectTransform != nil, false)
	if replicas && got.Replicas > want.Replicas {
		diff("num_replicas", got.Replicas, want.Replicas)
	}
	return d
}

func republishText(r *jetstream.RePublish) string {
	if r == nil {
		return "off"
	}
	text := r.Source + " to " + r.Destination
	if r.HeadersOnly {
		text += " (headers only)"
	}
	return text
}

// identityJSON is the value of the key identity.
type identityJSON struct {
	ID        string       `json:"id"`
	CreatedBy string       `json:"created_by"`
	Cookie    string       `json:"cookie_fingerprint,omitempty"`
	Before    string       `json:"cookie_before,omitempty"` // the fingerprint before Cookie
	V         int          `json:"v"`
	Extra     policy.Extra `json:"-"`
}

// othersFirst is how long a node that remembers no identity waits when the identity can't be read.
// Other nodes may remember it and write it again.
const othersFirst = time.Second

// ensureIdentity writes the random half of the identity if none can be read. It prefers the half
// that this node remembers. turn writes our cookie even if the bucket's cookie has replaced ours
// before.
func (s *Store) ensureIdentity(ctx context.Context, turn bool) error {
	found, rev, err := s.readIdentity(ctx)
	if errors.Is(err, errNoMessage) && found.ID == "" && rev > 0 {
		if err := pause(ctx, othersFirst); err != nil {
			return err
		}
		found, rev, err = s.readIdentity(ctx)
	}
	own, _ := s.cookies()
	switch {
	case errors.Is(err, errNoMessage):
		found = identityJSON{ID: cmp.Or(found.ID, uuid.NewString()), CreatedBy: s.opts.Node, V: policy.RecordVersion}
	case err != nil || found.Cookie == "" || own == "" || found.Cookie == own || found.Before == own && !turn:
		return err
	}
	found.Cookie, found.Before = own, found.Cookie
	value, err := policy.EncodeObject(found, found.Extra)
	if err != nil {
		return err
	}
	if _, outcome, err := s.CASKey(ctx, identityKey, value, rev, uuid.NewString()); outcome == policy.OutcomeUnknown {
		return err
	}
	found, _, err = s.readIdentity(ctx) // another node may have written first
	if err == nil && turn && found.Cookie != own {
		return errCookieRaced
	}
	return err
}

// errCookieRaced: another node has written a different cookie at the same time.
var errCookieRaced = errors.New("somebody else has written another cookie")

// readIdentity reads the key identity. If the key is absent, deleted or unreadable, it fails with
// errNoMessage. Then rev is the revision to replace, and found has the ID that this node remembers.
func (s *Store) readIdentity(ctx context.Context) (found identityJSON, rev policy.Revision, err error) {
	info, err := s.api.info(ctx, s.stream, "")
	if err != nil {
		return found, 0, err
	}
	msg, err := s.api.get(ctx, s.stream, getRequest{Last: s.prefix + identityKey})
	if err != nil && !errors.Is(err, errNoMessage) {
		return found, 0, err
	}
	if errors.Is(checkVersion(msg.Data), ErrNewer) {
		return found, msg.Seq, fmt.Errorf("key %s: %w", identityKey, ErrNewer)
	}
	j, ok := parseIdentity(msg)
	if !ok {
		return identityJSON{ID: s.rememberedID(info.Created)}, msg.Seq, fmt.Errorf("key %s: %w", identityKey, errNoMessage)
	}
	if own, accepted := s.cookies(); own != "" && j.Cookie != "" && j.Cookie != own && !slices.Contains(accepted, j.Cookie) {
		return j, msg.Seq, fmt.Errorf("%w: fingerprint %s, ours is %s", ErrOtherCookie, j.Cookie, own)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.identity = identityOf(info.Created, j.ID)
	return j, msg.Seq, nil
}

// rememberedID returns the random half of the remembered identity if the bucket was created at this
// time. Otherwise it returns "".
func (s *Store) rememberedID(created time.Time) string {
	id, same := strings.CutPrefix(string(s.Identity()), string(identityOf(created, "")))
	if !same {
		return ""
	}
	return id
}

func parseIdentity(msg stored) (identityJSON, bool) {
	var j identityJSON
	extra, err := policy.DecodeObject(msg.Data, &j)
	j.Extra = extra
	return j, err == nil && removed(header(msg.Header)) == "" && uuid.Validate(j.ID) == nil && fingerprint.MatchString(j.Cookie)
}

var fingerprint = regexp.MustCompile(`^([0-9a-f]{16})?$`)

func identityOf(created time.Time, id string) policy.Identity {
	return policy.Identity(created.UTC().Format(time.RFC3339Nano) + "/" + id)
}
