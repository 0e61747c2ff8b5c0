// Package singleton KILLS YOUR WHOLE PROCESS if your function has not returned when its lease ends. That is how
// it can promise that the function never runs in two processes at once.
//
// Call [Run] in several processes, on any machines. One of them runs the function, and the others stand by:
//
//	err := singleton.Run(ctx, nc, "scheduler", func(ctx context.Context, epoch uint64) error {
//		return schedule(ctx, epoch) // must return soon after ctx ends
//	})
//
// The NATS needs JetStream. The package needs no regent node, and does not link the NATS server.
// "regent status", "regent why", "regent events" and "regent verify" show the singleton.
//
// On Linux the kernel does the kill, so it also works if the process is frozen. On other systems the process
// exits by itself, which a frozen process can't do. docs/run.md has the details.
//
// [Options].OnLate keeps the process alive instead. For several functions, times of cron or the name of the owner,
// use a regent.Cluster with the field Conn.
//
// This package is meant for users.
package singleton

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/manager/singleton/function"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

// ErrLost is the cause of the function's context when the lease is about to end. The function then has
// almost a quarter of the lease to return. It has only 50 ms if the machine was paused, or if somebody has
// overwritten the record.
var ErrLost = errors.New("the lease of the singleton is lost")

// Run waits until this process may run the singleton with this name, and then calls fn. Each call of fn gets a
// higher epoch than all calls before it, in any process.
//
//   - If fn returns by itself, Run returns its result, and a standby takes over.
//   - If the lease is lost, the context of fn ends with ErrLost. When fn has returned, Run stands by again.
//   - If ctx ends, Run keeps the lease until fn has returned. A standby returns the cause of ctx.
//
// When fn returns, nothing that it has started may still work. Run also returns if NATS has no JetStream,
// refuses a permission, or if nc is closed. So connect with nats.MaxReconnects(-1) and
// nats.IgnoreAuthErrorAbort(). If the server stops answering, Run makes nc reconnect.
func Run(ctx context.Context, nc *nats.Conn, name string, fn func(ctx context.Context, epoch uint64) error) error {
	return Options{}.Run(ctx, nc, name, fn)
}

// Options change the defaults of Run.
type Options struct {
	Cluster  string        // names the bucket, regent_CLUSTER; default: "default"
	Lease    time.Duration // a failover takes this long after a crash; default: 20 s. Use the same lease in all processes
	Priority int           // the standby with the highest priority takes over
	Domain   string        // the JetStream domain, if there is one
	Logger   *slog.Logger  // default: slog.Default()

	// OnLate, if set, is called in place of the end of the process, when the function has not returned by the end of its lease.
	// That gives up the promise of one instance: another process may start the function while this call still runs.
	// So set it only if all that the function writes is fenced with the epoch. Run does not call the function again until it has returned.
	OnLate func(name string)
}

// Run is like the function Run.
func (o Options) Run(ctx context.Context, nc *nats.Conn, name string, fn func(ctx context.Context, epoch uint64) error) error {
	config, badConfig := campaign.NewConfig(name, cmp.Or(o.Lease, policy.ExternalTTL))
	cluster, badCluster := bus.ParseCluster(cmp.Or(o.Cluster, "default"))
	if err := cmp.Or(badConfig, badCluster); err != nil {
		return fmt.Errorf("singleton: %w", err)
	}
	config.Command = candidate.InGo
	config.Priority = o.Priority
	log := cmp.Or(o.Logger, slog.Default())
	function.WarnOfClose(nc, log, "end the singleton "+name+" in this process")
	c := campaign.Options{Config: config, Conn: nc, Store: kv.Options{Cluster: string(cluster), Recreate: true}, Note: function.NotesTo(log)}
	if o.Domain != "" {
		c.Store.APIPrefix = "$JS." + o.Domain + ".API"
	}
	guard, err := function.NewGuard(&late.Rule{Log: log, Instead: o.OnLate})
	if err != nil {
		return fmt.Errorf("singleton %s: %w", name, err)
	}
	defer guard.Close()
	f := &caller{ctx: ctx, fn: fn}
	work := &function.Work{Config: config, Guard: guard, Lost: ErrLost, Body: f.call}
	untilReturn, cancel := context.WithCancel(context.Background())
	defer cancel()
	go function.LeaveSilentServers(untilReturn, nc, config.Lease.TTL)
	switch end := campaign.Run(ctx, c, work); {
	case end.Reason == candidate.Finished:
		return f.result
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case end.Hint != "":
		return fmt.Errorf("singleton %s: %s (%s)", name, end.Text, end.Hint)
	default:
		return fmt.Errorf("singleton %s: %s", name, end.Text)
	}
}
