package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
)

// Which faults of the connection end the replica?

// refusalCheck is how often the replica asks the connection for its last error. The handler for errors belongs to the program.
const refusalCheck = time.Second

// watchConn stops the replica if the connection is closed, or if the server refuses one of regent's subjects. A hello, an event or
// a subscription has no answer that would show the refusal. earlier is the last error of the connection before the replica began.
func (r *Replica) watchConn(ctx context.Context, earlier error) {
	closed := r.conn.StatusChanged(nats.CLOSED)
	defer r.conn.RemoveStatusListener(closed)
	tick := time.NewTicker(refusalCheck)
	defer tick.Stop()
	for !r.conn.IsClosed() {
		if err := r.conn.LastError(); err != earlier && refusesRegent(err) {
			r.stop(refusedError(err))
		}
		select {
		case <-ctx.Done():
			return
		case <-closed:
		case <-tick.C:
		}
	}
	close(r.closed) // first, so that the functions get the right cause
	r.stop(closedError(r.conn))
}

// checkJobRights finds a missing right before the replica is ready, so that a deploy stops before it has replaced the healthy
// replicas. Otherwise only the owner of a job would notice.
func (r *Replica) checkJobRights() {
	for _, f := range r.functions {
		for f.IsJob && !r.mayWriteJob(f) {
			if !async.Sleep(r.stopping, retryPause) {
				return
			}
		}
	}
	r.hasRights.Store(true)
}

// mayWriteJob stops the replica if the answer is no. It also returns false while there is no answer.
func (r *Replica) mayWriteJob(f Function) bool {
	bucket := r.team.Bucket()
	if bucket == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(r.stopping, requestMax)
	defer cancel()
	err := bucket.TrySingletonJob(ctx, policy.App(f.Name))
	if errors.Is(err, kv.ErrNoRights) {
		r.stop(fmt.Errorf("function %q: %w", f.Name, refusedError(err)))
	}
	return err == nil
}

// refusesRegent reads the text of the error, because nats.go has the subject nowhere else.
func refusesRegent(err error) bool {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return false
	}
	text := err.Error()
	return strings.Contains(text, `"regent.`+cluster+".") || strings.Contains(text, `"$KV.regent_`+cluster+".")
}

func refusedError(err error) error { return fmt.Errorf("%w (%s)", err, hint(kv.ErrNoRights)) }

// hint is kv.Hint for a program, which has no flags.
func hint(err error) string {
	switch {
	case errors.Is(err, kv.ErrNoRights):
		return `give this NATS user the rights that docs/nats.md lists under "Permissions for one worker", for each function`
	case errors.Is(err, kv.ErrNoJetStream):
		return "start the NATS servers with JetStream (jetstream {} in the configuration, or -js), and enable it for this account"
	case errors.Is(err, kv.ErrForeignBucket):
		return "correct the settings of the bucket regent_" + cluster + " with nats stream edit, or use another NATS account"
	}
	return kv.Hint(err)
}

func closedError(nc *nats.Conn) error {
	err := nats.ErrConnectionClosed
	if last := nc.LastError(); last != nil {
		err = fmt.Errorf("%w after %q", err, last)
	}
	return fmt.Errorf("the field Conn: %w. Close it only after Run has returned, and connect with nats.MaxReconnects(-1) and nats.IgnoreAuthErrorAbort()", err)
}
