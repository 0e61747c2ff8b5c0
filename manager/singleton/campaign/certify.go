package campaign

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/fence/wardenconn"
	"github.com/regent/regent/policy"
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

const certifyMax = 400 * time.Millisecond // one attempt

// Connect connects in the background, so that the connection is ready when the candidate dies. Call the
// result only when the work is gone. It frees the record, so that a standby need not wait
// for the end of the lease. The connection ends with ctx.
func (w Watched) Connect(ctx context.Context) (certify func(e candidate.Ended, died bool) error) {
	access, err := cred.Import(w.Login, w.Cluster)
	if err != nil {
		return func(candidate.Ended, bool) error { return err }
	}
	conn := w.dial(ctx, access)
	return func(e candidate.Ended, died bool) error {
		ctx, cancel := context.WithTimeout(context.Background(), w.TTL) // later, the proof saves no time
		defer cancel()
		if !async.Receive(ctx, conn.Connected) {
			return errors.New("no connection to NATS")
		}
		return conn.Prove(ctx, func(ctx context.Context) error { return w.certify(ctx, conn, e, died) })
	}
}

func (w Watched) dial(ctx context.Context, access cred.Access) *wardenconn.Conn {
	limit := max(certifyMax, w.TTL/8)
	return wardenconn.Dial(ctx, wardenconn.Options{
		Access: access, Bus: bus.Options{Name: string(w.Self) + " warden"}, Store: kv.Options{Cluster: w.Cluster, APIPrefix: access.JetStream},
		Log: slog.New(slog.DiscardHandler), Pause: appendPause, First: limit, Longest: limit,
	})
}

func (w Watched) certify(ctx context.Context, conn *wardenconn.Conn, e candidate.Ended, died bool) error {
	stored, err := conn.Store.ReadSingleton(ctx, w.Name)
	t := now()
	death := policy.Death{Process: w.Process, By: w.Self, At: t.Wall, Clock: w.Clock, Mono: t.Boot}
	if died {
		death.Proof = policy.ProofWarden
	}
	record, owned := candidate.Certify(stored, e.Result(w.Self), death)
	if err != nil || !owned {
		return err
	}
	if _, outcome, err := conn.Store.WriteSingleton(ctx, candidate.Write{Record: record, Expect: stored.Rev}); outcome != policy.OutcomeOK {
		return cmp.Or(err, errors.New("the record has changed"))
	}
	if died {
		conn.Report(ctx, w.Self, record.Death)
	}
	return nil
}
