package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// This file carries out the decisions of policy/voters. The voter that leads JetStream takes the steps.

const (
	stepEvery    = 100 * time.Millisecond // during a change
	restEvery    = time.Second
	stepFailsMax = 10 * time.Second // single steps often fail, and are repeated
	rereadEvery  = time.Minute      // how often the node reads the stored roster if it hears of no change
)

// voterChanges keeps the roster, the store and JetStream in agreement.
type voterChanges struct {
	seat    *seat
	roster  *roster
	store   *store
	agent   *agent.Agent
	log     *slog.Logger
	apps    func() []string
	looks   *turns        // for the list of all streams and consumers, which an app can make large
	after   time.Duration // replace a voter that is down for so long; negative: never
	leave   func()        // moves this node's connections away from its own server
	follow  func()        // gives the current addresses to all users of NATS in this node
	changed atomic.Bool   // the stored roster may have changed

	// Only run() uses these fields.
	readAt                time.Time
	downSince             map[node.Name]time.Time
	said                  string
	unapplied, unfinished lastingError
}

// lastingError logs once that an action has failed in all its attempts for some time.
type lastingError struct {
	since  time.Time
	logged bool
}

func (e *lastingError) note(log *slog.Logger, text string, err error, after time.Duration) {
	if err == nil {
		*e = lastingError{}
		return
	}
	e.since = cmp.Or(e.since, time.Now())
	level := slog.LevelDebug
	if !e.logged && time.Since(e.since) >= after {
		e.logged, level = true, slog.LevelError
	}
	log.Log(context.Background(), level, text, "err", err)
}

func (v *voterChanges) reread() {
	v.changed.Store(true)
	v.roster.wake()
}

func (v *voterChanges) run(ctx context.Context) {
	for ctx.Err() == nil {
		v.unapplied.note(v.log, "this node can't follow the list of voters", v.seat.apply(ctx, v.leave), 0)
		v.seat.watchCopy(ctx, v.store, func() { v.agent.Post(machine.DiskDoubted{}) })
		v.follow()
		if v.changed.Swap(false) || time.Since(v.readAt) > rereadEvery {
			v.readAt = time.Now()
			if err := v.sync(ctx); err != nil {
				v.changed.Store(true)
			}
		}
		if server := v.seat.server.Load(); server != nil && v.roster.get().Fixed() {
			v.unfinished.note(v.log, "a step of the change of voters keeps failing", v.work(ctx, server), stepFailsMax)
		}
		wait := restEvery
		if r := v.roster.get(); r.Changing() || !r.Fixed() {
			wait = stepEvery
		}
		select {
		case <-ctx.Done():
		case <-v.roster.news:
		case <-time.After(wait):
		}
	}
}

// say logs a text, unless it was the last one.
func (v *voterChanges) say(level slog.Level, text string) {
	if text != v.said && text != "" {
		v.log.Log(context.Background(), level, text)
	}
	v.said = text
}

func (v *voterChanges) note(format string, args ...any) {
	v.agent.Note(audit.Event{Type: audit.Voters, Node: v.roster.self, Detail: fmt.Sprintf(format, args...)})
}

func union(a, b []node.Name) []node.Name {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func convert[To, From ~string](from []From) (all []To) {
	for _, x := range from {
		all = append(all, To(x))
	}
	return all
}

var names, texts = convert[node.Name, string], convert[string, node.Name]

// work takes the next step, if this voter leads.
func (v *voterChanges) work(ctx context.Context, server *embedded.Server) error {
	r, leader := v.roster.get(), server.Leader()
	downFor := v.countDown(r, server)
	if r.Recovering {
		if err := v.recoveryBegun(ctx, r, server); err != nil {
			return err
		}
		if leader == "" {
			return server.Rescue(len(r.Seats))
		}
	}
	stuck := leader == "" && r.Changing() && len(server.Members()) == 2 // see voters.Retreat
	if leader != string(v.roster.self) && !stuck || server.Standalone() {
		return nil
	}
	overdue := len(voters.Overdue(r, downFor, v.after)) > 0
	if q, _ := v.store.quorum(ctx); !r.Changing() && !overdue && slices.Equal(names(server.Members()), r.Voters) && cmp.Or(q.Servers, len(r.Voters)) == len(r.Voters) {
		v.said = ""
		return nil
	}
	// Without a quorum of the records the roster can't change, so this node's copy is good enough.
	_, _, rev, unread := v.read(ctx)
	r = v.roster.get()
	state, err := v.look(ctx, server, "")
	if err != nil {
		return err
	}
	step := voters.Next(r, state)
	if step.Action != voters.Rest && (step.Action != voters.Wait || !overdue) { // otherwise replace() says why
		v.say(slog.LevelInfo, "voters: "+step.Why)
	}
	switch {
	case step.Action == voters.Retreat: // without a leader the store can't be read; sync() writes the roster later
		v.roster.learn(r.After(step), false)
		v.note("%s", step.Why)
		return nil
	case step.Action == voters.Rescue:
		return server.Rescue(1)
	case step.Action == voters.Evacuate:
		return server.Evacuate(ctx, string(step.Node))
	case step.Action == voters.Refill:
		return server.Refill()
	case step.Action == voters.Remove:
		return server.Remove(ctx, string(step.Node))
	case step.Action == voters.Wait && !overdue, unread != nil:
		return unread
	case step.Action == voters.Resize:
		return v.store.opened.Load().Resize(ctx, texts(r.Target()))
	case step.Action == voters.Rest, step.Action == voters.Wait:
		return v.replace(ctx, r, rev, state, downFor)
	case step.Action == voters.Fence:
		if err := v.store.opened.Load().FenceLostWrites(ctx); err != nil {
			return err
		}
	}
	if err = v.write(ctx, r.After(step), rev); err == nil && step.Action == voters.Finish {
		v.note("the voters are now %s", voters.List(r.Want))
	}
	return err
}

// countDown returns for how long each voter has been down. Time without a majority does not count: the
// voters may all be starting.
func (v *voterChanges) countDown(r voters.Roster, server *embedded.Server) map[node.Name]time.Duration {
	missing, since, downFor := names(server.Missing()), map[node.Name]time.Time{}, map[node.Name]time.Duration{}
	for _, n := range missing {
		if 2*len(missing) < len(r.Seats) || server.Leader() != "" {
			since[n] = cmp.Or(v.downSince[n], time.Now())
			downFor[n] = time.Since(since[n])
		}
	}
	v.downSince = since
	return downFor
}

// recoveryBegun tells the other servers of the recovery. It returns an error while a server may still accept
// writes from nodes. Without a leader, all seated voters must answer, and no other server may be connected.
func (v *voterChanges) recoveryBegun(ctx context.Context, r voters.Roster, server *embedded.Server) error {
	servers, electing := append(names(server.Peers()), v.roster.self), server.Leader() == ""
	if electing {
		servers = union(servers, r.Seated())
	}
	answers := v.roster.askAll(ctx, v.store.nc, servers, question{})
	for _, n := range servers {
		if _, seated := r.Seat(n); seated && answers[n].Roster.Era != r.Era || !seated && electing {
			return fmt.Errorf("%s has not begun the recovery yet", n)
		}
	}
	return nil
}

const lookWaitMax = 2 * time.Second

var errStillLooking = errors.New("the node still works on an earlier request of this login. Try again later")

// look returns the state of JetStream. Different askers take turns.
func (v *voterChanges) look(ctx context.Context, server *embedded.Server, asker string) (voters.State, error) {
	// An asker's second look begins after the first has ended. It doesn't wait long, or a flood of requests
	// would keep this node busy long after the askers have given up.
	patient, cancel := context.WithTimeoutCause(ctx, lookWaitMax, errStillLooking)
	defer cancel()
	leave, err := v.looks.enter(patient, "all of "+asker)
	if err != nil {
		return voters.State{}, err
	}
	defer leave()
	// Read the streams before and after the answers. An answer says nothing about a copy that was placed later.
	before, err := inTurn(ctx, v.looks, asker, server.Placements)
	s := voters.State{Leader: node.Name(server.Leader()), Members: names(server.Members()), Up: append(names(server.Peers()), v.roster.self)}
	answers := v.roster.askAll(ctx, v.store.nc, s.Up, question{Copies: true})
	s.Empty, s.Partial = slices.DeleteFunc(slices.Clone(s.Up), func(n node.Name) bool { return !answers[n].Empty }), !server.HasHadLeader()
	s.NewDisks = slices.DeleteFunc(slices.Clone(s.Up), func(n node.Name) bool { return !v.roster.get().LostDisk(n, answers[n].Disk) })
	if lost, answered := v.roster.lostDisks(); len(lost) > 0 { // these voters run, but have no routes to all others
		s.Up, s.Empty = union(s.Up, answered), union(s.Empty, lost)
	}
	s.WithQuorum = v.roster.lastHeard().WithQuorum
	placements, later := inTurn(ctx, v.looks, asker, server.Placements)
	id := v.roster.keys.Get().Identity()
	owners := map[string]string{}
	for _, app := range v.apps() {
		owners[id.AppAccount(app)] = "app " + app
	}
	placedBefore := map[embedded.Item][]string{}
	for _, p := range before {
		placedBefore[p.Item] = p.Placed
	}
	for _, p := range placements {
		st := voters.Stream{Replicas: p.Replicas, Placed: names(p.Placed), Holders: names(p.Holders), Moving: p.Moving}
		st.Name = "stream " + p.Stream
		if title := kv.Title(string(v.roster.cluster), p.Stream); title != "" && p.Account == id.Cluster {
			st.Name, st.Own = title, p.Consumer == ""
		}
		if p.Consumer != "" {
			st.Name = "consumer " + p.Consumer + " of " + st.Name
		}
		if p.Account != id.Cluster {
			st.Name += " of " + cmp.Or(owners[p.Account], "an unknown app")
		}
		for _, n := range p.Placed {
			a, answered := answers[node.Name(n)]
			known := slices.Contains(placedBefore[p.Item], n)
			// A stream that asks for three copies works on a single voter, but JetStream calls it unhealthy.
			if answered && known && (len(p.Placed) == 1 || !slices.Contains(a.Incomplete, p.Item)) && !slices.Contains(a.Incomplete, embedded.Item{}) {
				st.Complete = append(st.Complete, node.Name(n))
			}
		}
		s.Streams = append(s.Streams, st)
	}
	return s, cmp.Or(err, later)
}
