package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
)

// identityKey stores a random ID, which distinguishes the bucket from an earlier one with the same name.
const identityKey = "identity"

type identityRecord struct {
	ID        string              `json:"id"`
	CreatedBy string              `json:"created_by"`
	Cookie    string              `json:"cookie_fingerprint,omitempty"`
	Before    string              `json:"cookie_before,omitempty"` // fingerprint of the previous cookie
	Floor     policy.Epoch        `json:"epoch_floor,omitempty"`   // see policy.View.Floor
	V         policy.VersionField `json:"v"`

	extra policy.Extra
	rev   policy.Revision
	valid bool // false: the key is absent, deleted or unreadable
}

var fingerprint = lazy.Compile(`^([0-9a-f]{16})?$`)

func parseIdentity(m message) (r identityRecord) {
	extra, err := policy.DecodeObject(m.value(), &r)
	if err != nil || uuid.Validate(r.ID) != nil || !fingerprint.MatchString(r.Cookie) || r.Floor.Impossible(0) {
		return identityRecord{rev: m.Seq}
	}
	r.extra, r.rev, r.valid = extra, m.Seq, true
	return r
}

func identityOf(created time.Time, id string) policy.Identity {
	return policy.Identity(created.UTC().Format(time.RFC3339Nano) + "/" + id)
}

// Identity returns the identity that Open, Bind or Ensure has found. Watch reports changes.
func (s *Store) Identity() policy.Identity { return *s.identity.Load() }

// HasIdentity asks the leader whether the bucket has this identity. It makes a single request, so it fits
// into the time limit of a write also on a slow link. The answer may be old, and alt is as in ReadVia.
func (s *Store) HasIdentity(ctx context.Context, id policy.Identity, alt bool) (bool, error) {
	m, err := s.through(alt).last(ctx, s.prefix+identityKey)
	if err != nil {
		return false, wrap(err, "read %s", identityKey)
	}
	r := parseIdentity(m)
	return r.valid && id.Same(policy.Identity(r.ID)), nil
}

// EpochFloor returns the last policy.View.Floor that Watch has delivered.
func (s *Store) EpochFloor() policy.Epoch { return policy.Epoch(s.floor.Load()) }

// readIdentity reads the identity and checks its cookie. If the stored record is not valid, the
// result has the ID that this node remembers for this bucket, if any.
func (s *Store) readIdentity(ctx context.Context) (identityRecord, error) {
	info, err := s.records.info(ctx, "")
	if err != nil {
		return identityRecord{}, err
	}
	m, err := s.records.last(ctx, s.prefix+identityKey)
	r, ours := parseIdentity(m), s.cookies.Load()
	switch {
	case err != nil:
		return r, err
	case errors.Is(checkVersion(m.Data), ErrNewer):
		return r, fmt.Errorf("key %s: %w", identityKey, ErrNewer)
	case ours.own != "" && r.Cookie != "" && ours.refuse(r.Cookie):
		return r, fmt.Errorf("%w: fingerprint %s, ours is %s", ErrOtherCookie, r.Cookie, ours.own)
	case r.valid:
		s.identity.Store(new(identityOf(info.Created, r.ID)))
	default:
		if id, same := strings.CutPrefix(string(s.Identity()), string(identityOf(info.Created, ""))); same {
			r.ID = id
		}
	}
	return r, nil
}

// repairDelay is how long a node waits before it replaces a damaged identity or a wrong bucket.
// Other nodes may remember the identity and write it again.
const repairDelay = time.Second

// ensureIdentity writes the identity record if the bucket has no valid one. It also replaces the cookie
// fingerprint in that record with this node's. But a node that still has the previous cookie must not
// undo a cookie change, so it replaces the fingerprint only if force is true.
func (s *Store) ensureIdentity(ctx context.Context, force bool) error {
	found, err := s.readIdentity(ctx)
	if err == nil && found.ID == "" && found.rev > 0 {
		if !async.Sleep(ctx, repairDelay) {
			return context.Cause(ctx)
		}
		found, err = s.readIdentity(ctx)
	}
	own := s.cookies.Load().own
	switch {
	case err != nil:
		return err
	case !found.valid:
		found = identityRecord{ID: cmp.Or(found.ID, uuid.NewString()), CreatedBy: s.opts.Node, Floor: s.EpochFloor(), rev: found.rev}
	case found.Cookie == "", own == "", found.Cookie == own, found.Before == own && !force:
		return nil
	}
	found.Cookie, found.Before = own, found.Cookie
	if _, err := s.writeJSON(ctx, identityKey, found, found.extra, found.rev); err != nil {
		return err
	}
	found, err = s.readIdentity(ctx) // another node may have written first
	if err == nil && (!found.valid || force && found.Cookie != own) {
		return errors.New("somebody else has changed the bucket's identity at the same time")
	}
	return err
}

// cookies are the current values of Options.Fingerprint and Options.Accepted.
type cookies struct {
	own      string
	accepted []string
}

func (c *cookies) refuse(fingerprint string) bool {
	return fingerprint != c.own && !slices.Contains(c.accepted, fingerprint)
}

// ChangeCookies sets Options.Fingerprint and Options.Accepted. If the fingerprint is new, or an accepted
// one is dropped, it also updates the bucket's fingerprint. After an error the old cookies remain in use.
func (s *Store) ChangeCookies(ctx context.Context, own string, accepted []string) error {
	old, next := s.cookies.Load(), &cookies{own, accepted}
	if own != old.own || slices.ContainsFunc(old.accepted, next.refuse) {
		s.cookies.Store(&cookies{own, slices.Concat(accepted, old.accepted, []string{old.own})}) // the bucket may have any of these fingerprints
		if err := s.retry(ctx, func(bool) error { return s.ensureIdentity(ctx, true) }); err != nil {
			s.cookies.Store(old)
			return wrap(err, "bucket %q: change to another cookie", s.Bucket())
		}
	}
	s.cookies.Store(next)
	return nil
}
