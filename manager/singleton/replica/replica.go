// Package replica (not for users) runs the functions of a regent.Cluster on a connection of its program. Each function is a
// singleton, and has one candidate in each replica.
package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/manager/singleton/function"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/node"
)

// cluster is the one that the command regent and package singleton use unless they are told otherwise.
const cluster = "default"

// Function is a function with its code. The caller has checked it.
type Function struct {
	program.Function
	Code func(context.Context, run.Start) error // a function of Go returns nil only after its context has ended
}

// Options have the fields of regent.Cluster.
type Options struct {
	Conn         *nats.Conn
	Self         string
	Lease, Grace time.Duration
	Functions    []Function
	OnLate       func(name string)
	Log          *slog.Logger
}

// Replica is one process of the program. Its methods may be called from any goroutine.
type Replica struct {
	conn      *nats.Conn
	node      node.Name
	timing    program.Timing
	functions []Function
	log       *slog.Logger
	late      *late.Rule

	team  campaign.Team
	known *candidate.Replica // under the lock of team

	stopping context.Context // ends when the replica begins to stop
	stop     context.CancelCauseFunc
	closed   chan struct{} // the connection is closed

	hasRights atomic.Bool // see checkJobRights
}

// errAsked is the cause of a stop that the program has asked for.
var errAsked = errors.New("the context of Run has ended")

// New checks the options. It starts nothing.
func New(o Options) (*Replica, error) {
	if o.Conn.IsClosed() {
		return nil, closedError(o.Conn)
	}
	host, _ := os.Hostname() // the name is only for people and for Owner
	self := cmp.Or(o.Self, host, "localhost")
	name, err := candidate.ReplicaNode(self)
	if err != nil {
		return nil, err
	}
	timing, err := program.NewTiming(cmp.Or(o.Lease, defaultLease(o.Grace)), o.Grace, program.InProgram)
	if err != nil {
		return nil, err
	}
	var names []policy.App
	for _, f := range o.Functions {
		names = append(names, policy.App(f.Name))
	}
	id := candidate.ReplicaID{Began: policy.TimeOf(time.Now()), Nonce: policy.Nonce(uuid.NewString())}
	log := cmp.Or(o.Log, slog.Default())
	r := &Replica{
		conn: o.Conn, node: name, timing: timing, functions: o.Functions, log: log, late: &late.Rule{Log: log, Instead: o.OnLate},
		known: candidate.NewReplica(id, self, names), closed: make(chan struct{}),
	}
	r.stopping, r.stop = context.WithCancelCause(context.Background())
	return r, nil
}

// defaultLease outlasts an election of stock servers. A function has the last quarter to return, so a longer grace adds to the lease.
func defaultLease(grace time.Duration) time.Duration {
	return max(policy.ExternalTTL, policy.ExternalTTL*3/4+grace)
}

// Run runs the candidates until ctx ends, and then returns nil. If the replica can't go on, Run stops all functions, and
// returns the reason. Call it once.
func (r *Replica) Run(ctx context.Context) error {
	guard, err := function.NewGuard(r.late)
	if err != nil {
		return err
	}
	defer guard.Close()
	function.WarnOfClose(r.conn, r.log, "Run then returns an error")
	untilReturn, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	go function.LeaveSilentServers(untilReturn, r.conn, r.timing.Lease)
	go r.watchConn(untilReturn, r.conn.LastError())
	var candidates sync.WaitGroup
	candidates.Go(r.checkJobRights)
	for _, f := range r.functions {
		candidates.Go(func() { r.stop(r.campaign(untilReturn, f, guard)) })
	}
	select {
	case <-ctx.Done():
		r.stop(errAsked)
	case <-r.stopping.Done():
	}
	candidates.Wait()
	if err := context.Cause(r.stopping); !errors.Is(err, errAsked) {
		return err
	}
	return nil
}

// campaign runs the candidate of one function, and returns why it has ended. The calls of the function get the values of ctx.
func (r *Replica) campaign(ctx context.Context, f Function, guard *function.Guard) error {
	config, err := campaign.NewConfig(f.Name, r.timing.Lease)
	if err != nil {
		return err
	}
	config.Self = r.node
	config.Command = candidate.InGo
	config.Replica = r.known
	config.SetGrace(r.timing.Grace)
	body := func(t *function.Tenure) candidate.Ended { return r.serve(ctx, f, t) }
	if f.IsJob {
		config.Schedule = f.schedule()
		body = func(t *function.Tenure) candidate.Ended { return r.keepTimes(ctx, f, t) }
	}
	work := &function.Work{Config: config, Guard: guard, Lost: run.ErrFenced, Body: body}
	o := campaign.Options{Config: config, Conn: r.conn, Store: kv.Options{Cluster: cluster, Recreate: true}, Note: function.NotesTo(r.log), Team: &r.team, Hint: hint}
	switch end := campaign.Run(r.stopping, o, work); {
	case r.conn.IsClosed():
		return closedError(r.conn)
	case end.Hint != "":
		return fmt.Errorf("function %q: %s (%s)", f.Name, end.Text, end.Hint)
	default:
		return fmt.Errorf("function %q: %s", f.Name, end.Text)
	}
}

// State only reads memory.
func (r *Replica) State() program.State {
	isConnected := r.conn.IsConnected() // not under the lock: a connection can block, and the renewals must go on
	r.team.Lock()
	defer r.team.Unlock()
	s := program.State{Quorum: isConnected && r.known.StoreWorks(), Functions: map[string]program.FunctionState{}}
	s.Ready = s.Quorum && r.known.HasReadAll() && r.hasRights.Load() && r.stopping.Err() == nil
	now := samehost.Boottime()
	for _, f := range r.functions {
		seen := r.known.Sight(policy.App(f.Name), now)
		s.Functions[f.Name] = program.FunctionState{Owner: seen.Owner, Epoch: seen.Epoch, Ended: seen.Last.Ended, Error: seen.Last.Error}
	}
	return s
}

// Owner returns the Owner of one function in State.
func (r *Replica) Owner(name string) string {
	r.team.Lock()
	defer r.team.Unlock()
	return r.known.Sight(policy.App(name), samehost.Boottime()).Owner
}
