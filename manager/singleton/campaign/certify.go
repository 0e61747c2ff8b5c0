package campaign

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/node"
)

// Watched tells a warden how to reach the record of its candidate. It contains secrets.
type Watched struct {
	Name    policy.App
	Self    node.Name
	Process policy.Nonce
	Clock   string
	TTL     time.Duration
	Cluster string
	Login   []byte // from cred.Access.Export
}

const (
	certifyPause = 10 * time.Millisecond  // short, because a failover is waiting
	certifyMax   = 400 * time.Millisecond // one attempt
)

// Connect connects in the background, so that the connection is ready when the candidate dies. Call the
// result only when the work is gone. It frees the record, so that a standby need not wait
// for the end of the lease. The connection ends with ctx.
func (w Watched) Connect(ctx context.Context) (certify func(e candidate.Ended, died bool) error) {
	connected := make(chan *kv.Store, 1)
	go func() {
		for ctx.Err() == nil {
			if s, err := w.dial(ctx); err == nil {
				connected <- s
				return
			}
			time.Sleep(appendPause)
		}
	}()
	return func(e candidate.Ended, died bool) error {
		ctx, cancel := context.WithTimeout(context.Background(), w.TTL) // later, the proof saves no time
		defer cancel()
		select {
		case <-ctx.Done():
			return errors.New("no connection to NATS")
		case s := <-connected:
			for {
				if err := w.certify(ctx, s, e, died); err == nil || !bus.Sleep(ctx, certifyPause) {
					return err
				}
			}
		}
	}
}

func (w Watched) dial(ctx context.Context) (*kv.Store, error) {
	access, err := cred.Import(w.Login, w.Cluster)
	if err != nil {
		return nil, err
	}
	conn, err := bus.Dial(ctx, access, bus.Options{Name: string(w.Self) + " warden"})
	if err != nil {
		return nil, err
	}
	s, err := kv.Bind(ctx, conn.NATS(), kv.Options{Cluster: w.Cluster, APIPrefix: access.JetStream})
	if err != nil {
		conn.Close()
		return nil, err
	}
	context.AfterFunc(ctx, conn.Close)
	return s, nil
}

func (w Watched) certify(ctx context.Context, s *kv.Store, e candidate.Ended, died bool) error {
	ctx, cancel := context.WithTimeout(ctx, max(certifyMax, w.TTL/8))
	defer cancel()
	stored, err := s.ReadSingleton(ctx, w.Name)
	t := now()
	death := policy.Death{Process: w.Process, By: w.Self, At: t.Wall, Clock: w.Clock, Mono: t.Boot}
	if died {
		death.Proof = policy.ProofWarden
	}
	record, owned := candidate.Certify(stored, e.Result(w.Self), death)
	if err != nil || !owned {
		return err
	}
	if _, outcome, err := s.WriteSingleton(ctx, candidate.Write{Record: record, Expect: stored.Rev}); outcome != policy.OutcomeOK {
		return cmp.Or(err, errors.New("the record has changed"))
	}
	if died {
		_ = kv.BindHistory(s).AppendAll(ctx, audit.ReportDeath(w.Self, record.Death)...) // the next owner reports the death too
	}
	return nil
}
