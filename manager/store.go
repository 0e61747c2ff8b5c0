package manager

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// store implements agent.Store and agent.Ledger. Watch opens the bucket in the background. So a
// node can hear heartbeats and pass its barrier before JetStream has a quorum.
type store struct {
	nc     *nats.Conn
	opts   kv.Options
	log    *slog.Logger
	fatal  func(error) // called if the bucket can never be opened
	loaded func()      // called when the whole bucket was read; changes before that may have been missed
	opened atomic.Pointer[opened]
}

type opened struct {
	kv     *kv.Store
	ledger *kv.Ledger
}

// errNotOpen: the bucket is not open yet, so nothing was sent.
var errNotOpen = errors.New("the bucket is not open yet")

func (s *store) bucket() (*kv.Store, error) {
	if o := s.opened.Load(); o != nil {
		return o.kv, nil
	}
	return nil, errNotOpen
}

func (s *store) Watch(ctx context.Context, deliver func(policy.View)) error {
	if s.opened.Load() == nil {
		if err := s.open(ctx, deliver); err != nil {
			return err
		}
	}
	return s.opened.Load().kv.Watch(ctx, func(v policy.View) {
		if v.Snapshot {
			s.loaded()
		}
		deliver(v)
	})
}

func (s *store) open(ctx context.Context, deliver func(policy.View)) error {
	opts := s.opts
	opts.Waiting = func(err error) {
		s.log.Debug("store", "waits", err)
		// Later only Watch may say that the picture is lost, because only Watch loads it again.
		if s.opened.Load() == nil {
			deliver(policy.View{Lost: err.Error()})
		}
	}
	b, err := kv.Open(ctx, s.nc, opts)
	if err != nil {
		if ctx.Err() == nil && s.fatal != nil {
			s.fatal(err)
		}
		return err
	}
	ledger, err := s.openLedger(ctx, b)
	if err != nil {
		if ctx.Err() == nil && s.fatal != nil {
			if left := b.Abandon(ctx); left != nil {
				s.log.Warn("the bucket that was just made is left behind", "bucket", b.Bucket(), "err", left)
			}
			s.fatal(err)
		}
		return err
	}
	b.AwaitCopies(ctx)
	s.opened.Store(&opened{b, ledger})
	return nil
}

// openLedger waits only ledgerMax for the history: apps can run without it. Events wait in the node
// until the history answers.
func (s *store) openLedger(ctx context.Context, b *kv.Store) (*kv.Ledger, error) {
	limited, cancel := context.WithTimeout(ctx, ledgerMax)
	defer cancel()
	ledger, err := kv.OpenLedger(limited, b)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		s.log.Warn("the history does not answer: the node goes on, and writes its events later", "err", err)
		return kv.BindLedger(b), nil
	}
	return ledger, err
}

// changeCookies changes the cookies of the bucket. See [kv.Store.Turn].
func (s *store) changeCookies(ctx context.Context, own string, accepted []string) error {
	o := s.opened.Load()
	if o == nil {
		return errNotOpen
	}
	return o.kv.Turn(ctx, own, accepted)
}

func (s *store) CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error) {
	o := s.opened.Load()
	if o == nil {
		return 0, policy.OutcomeUnknown, errNotOpen
	}
	return o.kv.CAS(ctx, w)
}

func (s *store) Read(ctx context.Context, key policy.Key) (policy.Cell, error) {
	o := s.opened.Load()
	if o == nil {
		return policy.Cell{}, errNotOpen
	}
	return o.kv.Read(ctx, key)
}

func (s *store) ReadThrough(ctx context.Context, key policy.Key, alt bool) (policy.Cell, error) {
	o := s.opened.Load()
	if o == nil {
		return policy.Cell{}, errNotOpen
	}
	return o.kv.ReadThrough(ctx, key, alt)
}

// Append adds an event to the history.
func (s *store) Append(ctx context.Context, e audit.Event) error {
	o := s.opened.Load()
	if o == nil {
		return errNotOpen
	}
	_, err := o.ledger.Append(ctx, e)
	if errors.Is(err, kv.ErrNoQuorum) { // perhaps somebody has deleted the history: create it again
		again, cancel := context.WithTimeout(ctx, ledgerMax)
		defer cancel()
		if _, made := kv.OpenLedger(again, o.kv); made == nil {
			_, err = o.ledger.Append(ctx, e)
		}
	}
	return err
}

// ledgerMax limits one attempt to open or create the history.
const ledgerMax = 5 * time.Second

// quorum asks the store for its state.
func (s *store) quorum(ctx context.Context) (kv.Quorum, error) {
	o := s.opened.Load()
	if o == nil {
		return kv.Quorum{}, errNotOpen
	}
	return o.kv.Quorum(ctx)
}

func (s *store) identity() policy.Identity {
	if o := s.opened.Load(); o != nil {
		return o.kv.Identity()
	}
	return ""
}

// externalWait is how long an external NATS may look unusable: its servers may be starting.
const externalWait = 10 * time.Second

func (p *parts) storeOptions(remembered policy.Identity) kv.Options {
	n := p.node
	o := kv.Options{
		Cluster: n.opts.Cluster, Node: n.opts.Name, Remembered: remembered, OwnAccount: !n.plan.external,
		Alternate: p.conn.Alternate, Recreate: true, Replicas: max(len(n.plan.voters), 1), APIPrefix: n.opts.JetStream,
		Doubt: func(what, hint string) { n.log.Warn(what, "hint", hint) },
	}
	if p.server != nil {
		o.Current = p.server.Ready
	}
	if n.plan.external {
		o.Replicas, o.WaitFor = 0, externalWait
		// Only for an external NATS: our own servers check the cookie themselves, and their bucket
		// stays when the cookie is replaced.
		o.Fingerprint, o.Accepted = n.authority.Get().Fingerprint(), n.authority.Get().Fingerprints()
	}
	return o
}
