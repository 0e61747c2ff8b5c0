package voter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy/audit"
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

// Settings are what Changes needs.
type Settings struct {
	Seat   *Seat
	Roster *roster.Roster
	Store  *link.Store
	Agent  *agent.Agent
	Apps   func() []string
	After  time.Duration // replace a voter that is down for so long; negative: never
	Leave  func()        // moves this node's connections away from its own server
	Follow func()        // gives the current addresses to all users of NATS in this node
}

// Changes keeps the roster, the store and JetStream in agreement.
type Changes struct {
	Settings
	looks   *async.Turns // for the list of all streams and consumers, which an app can make large
	changed atomic.Bool  // the stored roster may have changed

	// Only Run() uses these fields.
	readAt                time.Time
	downSince             map[node.Name]time.Time
	said                  string
	unapplied, unfinished lastingError
	recovery              recoveryWait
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

// Listen listens for changes of the voters, and for the questions of other nodes about them.
func Listen(ctx context.Context, s Settings) (*Changes, error) {
	v, nc, answers := &Changes{Settings: s, looks: async.NewTurns()}, s.Store.NATS, async.NewTurns() // a question can't wait for a look
	s.Seat.nc.Store(nc)
	_, noChanges := nc.Subscribe("regent."+string(s.Roster.Cluster)+".kv."+kv.RosterKey, func(*nats.Msg) { v.Reread() })
	_, noQuestions := nc.Subscribe(s.Roster.Cluster.Voters(s.Roster.Self), func(question *nats.Msg) {
		if done, err := answers.Take(context.WithoutCancel(ctx), ""); err == nil {
			defer done()
			s.Seat.answer(question)
		}
	})
	return v, cmp.Or(noChanges, noQuestions) // the subscriptions end with the connection
}

// Reread makes Run read the stored roster.
func (v *Changes) Reread() {
	v.changed.Store(true)
	v.Roster.Wake()
}

// Run follows the roster until ctx ends.
func (v *Changes) Run(ctx context.Context) {
	for ctx.Err() == nil {
		v.unapplied.note(v.Roster.Log, "this node can't follow the list of voters", v.Seat.apply(ctx, v.Leave), 0)
		v.WatchCopy(ctx)
		v.Follow()
		if v.changed.Swap(false) || time.Since(v.readAt) > rereadEvery {
			v.readAt = time.Now()
			if err := v.sync(ctx); err != nil {
				v.changed.Store(true)
			}
		}
		if server := v.Seat.Server.Load(); server != nil && v.Roster.Get().Fixed() {
			v.unfinished.note(v.Roster.Log, "a step of the change of voters keeps failing", v.work(ctx, server), stepFailsMax)
		}
		wait := async.UntilBeat(restEvery)
		if r := v.Roster.Get(); r.Changing() || !r.Fixed() {
			wait = stepEvery
		}
		async.ReceiveWithin(ctx, v.Roster.News, wait)
	}
}

// say logs a text, unless it was the last one.
func (v *Changes) say(level slog.Level, text string) {
	if text != v.said && text != "" {
		v.Roster.Log.Log(context.Background(), level, text)
	}
	v.said = text
}

func (v *Changes) note(format string, args ...any) {
	v.Agent.Note(audit.Event{Type: audit.Voters, Node: v.Roster.Self, Detail: fmt.Sprintf(format, args...)})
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
func (v *Changes) work(ctx context.Context, server *embedded.Server) error {
	r, leader := v.Roster.Get(), server.Leader()
	downFor := v.countDown(r, server)
	if r.Recovering {
		if err := v.recoveryBegun(ctx, r, server); err != nil {
			return err
		}
		v.recovery.begin(r.Era, v.Seat.Clock.Now())
		if leader == "" {
			return server.Rescue(len(r.Seats))
		}
	}
	stuck := leader == "" && r.Changing() && len(server.Members()) == 2 // see voters.Retreat
	if leader != string(v.Roster.Self) && !stuck || server.Standalone() {
		return nil
	}
	overdue := len(voters.Overdue(r, downFor, v.After)) > 0
	if q, _ := v.Store.Quorum(ctx); !r.Changing() && !overdue && slices.Equal(names(server.Members()), r.Voters) && cmp.Or(q.Servers, len(r.Voters)) == len(r.Voters) {
		v.said = ""
		return nil
	}
	// Without a quorum of the records the roster can't change, so this node's copy is good enough.
	_, _, rev, unread := v.read(ctx)
	r = v.Roster.Get()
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
		v.Roster.Learn(r.After(step), false)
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
		return v.Store.Opened().Resize(ctx, texts(r.Target()))
	case step.Action == voters.Rest, step.Action == voters.Wait:
		return v.replace(ctx, r, rev, state, downFor)
	case step.Action == voters.Fence:
		if over, err := v.recovery.isOver(ctx, v.Store.Opened(), v.Seat.Clock.Now()); !over {
			return err
		}
		if err := v.Store.Opened().ShortenLeases(ctx, r); err != nil {
			return err
		}
		if err := v.Store.Opened().FenceLostWrites(ctx); err != nil {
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
func (v *Changes) countDown(r voters.Roster, server *embedded.Server) map[node.Name]time.Duration {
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
func (v *Changes) recoveryBegun(ctx context.Context, r voters.Roster, server *embedded.Server) error {
	servers, electing := append(names(server.Peers()), v.Roster.Self), server.Leader() == ""
	if electing {
		servers = union(servers, r.Seated())
	}
	answers := v.Roster.AskAll(ctx, v.Store.NATS, servers, roster.Question{})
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
func (v *Changes) look(ctx context.Context, server *embedded.Server, asker string) (voters.State, error) {
	// An asker's second look begins after the first has ended. It doesn't wait long, or a flood of requests
	// would keep this node busy long after the askers have given up.
	patient, cancel := context.WithTimeoutCause(ctx, lookWaitMax, errStillLooking)
	defer cancel()
	leave, err := v.looks.Enter(patient, "all of "+asker)
	if err != nil {
		return voters.State{}, err
	}
	defer leave()
	// Read the streams before and after the answers. An answer says nothing about a copy that was placed later.
	before, err := async.InTurn(ctx, v.looks, asker, server.Placements)
	s := voters.State{Leader: node.Name(server.Leader()), Members: names(server.Members()), Up: append(names(server.Peers()), v.Roster.Self)}
	answers := v.Roster.AskAll(ctx, v.Store.NATS, s.Up, roster.Question{Copies: true})
	s.Empty, s.Partial = slices.DeleteFunc(slices.Clone(s.Up), func(n node.Name) bool { return !answers[n].Empty }), !server.HasHadLeader()
	s.NewDisks = slices.DeleteFunc(slices.Clone(s.Up), func(n node.Name) bool { return !v.Roster.Get().LostDisk(n, answers[n].Disk) })
	if lost, answered := v.Roster.LostDisks(ctx); len(lost) > 0 { // these voters run, but have no routes to all others
		s.Up, s.Empty = union(s.Up, answered), union(s.Empty, lost)
	}
	s.WithQuorum = v.Roster.LastHeard().WithQuorum
	placements, later := async.InTurn(ctx, v.looks, asker, server.Placements)
	s.Joining = names(server.Joining()) // after the slow questions: a server that connects again must report again
	id := v.Roster.Keys.Get().Identity()
	owners := map[string]string{}
	for _, app := range v.Apps() {
		owners[id.AppAccount(app)] = "app " + app
	}
	placedBefore := map[embedded.Item][]string{}
	for _, p := range before {
		placedBefore[p.Item] = p.Placed
	}
	for _, p := range placements {
		st := voters.Stream{Replicas: p.Replicas, Placed: names(p.Placed), Holders: names(p.Holders), Moving: p.Moving}
		st.Name = "stream " + p.Stream
		if title := kv.Title(string(v.Roster.Cluster), p.Stream); title != "" && p.Account == id.Cluster {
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
