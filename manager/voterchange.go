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

	"github.com/google/uuid"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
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

// read returns the newest roster, and what the store has.
func (v *voterChanges) read(ctx context.Context) (newest, stored voters.Roster, rev policy.Revision, err error) {
	b := v.store.opened.Load()
	if b == nil {
		return newest, stored, 0, errNotOpen
	}
	stored, rev, err = b.ReadRoster(ctx)
	if !v.roster.get().Rejects(stored) {
		v.roster.learn(stored, false)
	}
	return v.roster.get(), stored, rev, err
}

var errRosterChanged = service.Errorf(service.CodeUnavailable, "somebody else has changed the voters at the same time")

// write stores next, unless the stored roster has changed since read() returned rev.
func (v *voterChanges) write(ctx context.Context, next voters.Roster, rev policy.Revision) error {
	ctx, cancel := context.WithTimeout(ctx, askPeerMax)
	defer cancel()
	next.Serial++
	if err := next.Check(); err != nil {
		return err
	}
	switch outcome, err := v.store.opened.Load().WriteRoster(ctx, next, rev); outcome {
	case policy.OutcomeOK:
		v.roster.learn(next, false)
		return nil
	case policy.OutcomeRefused:
		return errRosterChanged
	default:
		return service.Errorf(service.CodeUnavailable, "%v", err)
	}
}

// recoverDisks begins a recovery if the answers show that most voters have lost their disks.
func (v *voterChanges) recoverDisks(answers map[node.Name]answer) {
	disks := map[node.Name]voters.Disk{}
	for n, a := range answers {
		disks[n] = voters.Disk{ID: a.Disk, Empty: a.Empty, Quorum: a.Quorum}
	}
	if next, ok := voters.RecoverDisks(v.roster.get(), v.roster.self, disks); ok {
		v.roster.learn(next, false)
		v.note("recovery: most voters have lost their disks, so the cluster continues from the data of %s; the last writes may be lost", voters.List(next.Seated()))
	}
}

// sync reads the stored roster. A voter writes it at the first boot, after the store has lost or damaged it,
// and if its own address or disk has changed.
func (v *voterChanges) sync(ctx context.Context) error {
	r, stored, rev, err := v.read(ctx)
	server := v.seat.server.Load()
	own, seated := r.Seat(v.roster.self)
	if err != nil || r.Recovering {
		return err
	}
	if !seated && r.Rejects(stored) { // only the voters know whether this is damage, or a new cluster
		_, _, err = v.roster.search(ctx, 0)
	}
	if slices.Contains(r.GivenUp, v.roster.self) && err == nil {
		if applied := v.seat.applied.Load(); applied == nil || applied.Era != r.Era {
			return errors.New("this node has not set its old data aside yet")
		}
		return v.write(ctx, r.Returned(v.roster.self), rev)
	}
	if server == nil || !seated {
		return err
	}
	moved := v.roster.seats(r)[slices.Index(r.Seated(), own.Node)]
	disk := cmp.Or(server.DiskID(), r.Disks[own.Node])
	switch {
	case !r.Fixed():
		members := names(server.Members())
		if !voters.Founded(r, members, append(names(server.Peers()), own.Node)) {
			return fmt.Errorf("JetStream has the members %v", members)
		}
		r.ID = uuid.NewString()
		for n, a := range v.roster.askAll(ctx, v.store.nc, names(server.Peers()), question{}) { // saves each voter a write
			r = r.WithDisk(n, a.Disk)
		}
	case r.Rejects(stored) && server.Leader() != string(own.Node): // two voters that disagree must not write in turn
		return errors.New("the leader has not repaired the list of voters yet")
	case r.Rejects(stored):
		v.say(slog.LevelWarn, "the list of voters in the store is damaged: this node writes its own list again")
	case moved == own && disk == r.Disks[own.Node] && !r.Supersedes(stored):
		return nil
	}
	return v.write(ctx, r.WithSeat(moved).WithDisk(own.Node, disk), rev)
}

func names(texts []string) (all []node.Name) {
	for _, text := range texts {
		all = append(all, node.Name(text))
	}
	return all
}

func texts(names []node.Name) (all []string) {
	for _, n := range names {
		all = append(all, string(n))
	}
	return all
}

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
		servers = slices.Compact(slices.Sorted(slices.Values(append(servers, r.Seated()...))))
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

// offers asks all nodes that are up. It returns the spares, and an error if a node prevents any change.
func (v *voterChanges) offers(ctx context.Context, r voters.Roster) (spares []node.Name, err error) {
	var up []node.Name
	st := v.agent.Status()
	for _, n := range st.Nodes {
		if n.State == status.NodeUp && !n.Hidden {
			up = append(up, n.Name)
		}
	}
	answers := v.roster.askAll(ctx, v.store.nc, up, question{Offer: true, Taken: v.roster.seats(r)})
	for _, n := range st.Nodes {
		_, seated := r.Seat(n.Name)
		// a.Spare comes from the files that the node booted with. "config apply" may have listed the node since then.
		listed := slices.ContainsFunc(st.Specs, func(s policy.Spec) bool { return slices.Contains(s.Nodes(), n.Name) })
		switch a, answered := answers[n.Name]; {
		case !answered && slices.Contains(up, n.Name):
			err = fmt.Errorf("%s does not answer, or runs an older regent. Upgrade or stop that node first", n.Name)
		case seated && a.Objection != "":
			err = fmt.Errorf("no voter can join %s: %s", n.Name, a.Objection)
		case !n.Drained && (a.Spare || listed && a.Seat.Node == n.Name && a.Objection == ""):
			spares = append(spares, n.Name)
		}
	}
	return spares, err
}

// replace begins to replace a voter that has been down for too long.
func (v *voterChanges) replace(ctx context.Context, r voters.Roster, rev policy.Revision, s voters.State, downFor map[node.Name]time.Duration) error {
	spares, objection := v.offers(ctx, r)
	for {
		lost, spare, why := voters.Replacement(r, s, voters.Overdue(r, downFor, v.after), spares, objection)
		if lost == "" {
			v.say(slog.LevelWarn, why)
			return nil
		}
		seat, err := v.seatFor(ctx, r, spare)
		if err == nil {
			if err = v.write(ctx, r.Replace(lost, seat), rev); err == nil {
				v.note("%s has been down for %v: %s replaces it as a voter", lost, downFor[lost].Round(time.Second), spare)
			}
			return err
		}
		if spares = slices.DeleteFunc(spares, func(n node.Name) bool { return n == spare }); len(spares) == 0 {
			v.say(slog.LevelWarn, fmt.Sprintf("%s is not replaced automatically: %v", lost, err))
			return nil
		}
	}
}

// seatFor asks a node where its server would listen. The node first checks that it reaches this voter's cluster port.
func (v *voterChanges) seatFor(ctx context.Context, r voters.Roster, n node.Name) (voters.Seat, error) {
	a, err := v.roster.ask(ctx, v.store.nc, n, question{Offer: true, Taken: v.roster.seats(r), Dial: v.roster.self})
	switch {
	case err != nil:
		return a.Seat, fmt.Errorf("%s is not running. Start it first. To list the nodes, run: regent nodes", n)
	case a.Objection != "" || a.Seat.Node != n:
		return a.Seat, fmt.Errorf("%s can't become a voter: %s", n, cmp.Or(a.Objection, "it is still stopping its old server. Try again"))
	}
	return a.Seat, nil
}

// handle carries out the requests about voters. Only a voter can.
func (v *voterChanges) handle(ctx context.Context, req service.Request, login string) (any, error) {
	if v == nil {
		return nil, service.Errorf(service.CodeRefused, "the cluster uses an external NATS, so it has no voters")
	}
	server := v.seat.server.Load()
	if server == nil {
		return nil, service.Errorf(service.CodeUnavailable, "%s is not a voter. The voters are %s", v.roster.self, voters.List(v.roster.get().Current()))
	}
	var rev policy.Revision
	var unread error
	if req.Verb == service.VerbSetVoters {
		_, _, rev, unread = v.read(ctx)
	}
	r := v.roster.get()
	state, err := v.look(ctx, server, req.Verb+" "+login)
	if err = cmp.Or(unread, err); err != nil {
		return nil, service.Errorf(service.CodeUnavailable, "%v", err)
	}
	var reply any
	switch req.Verb {
	case service.VerbSetVoters:
		err = v.begin(ctx, r, rev, state, req)
	case service.VerbRecover:
		reply, err = v.recover(r, state, req.Lost)
	default:
		reply = v.report(ctx, r, state, server.Standalone())
	}
	if err != nil && service.Code(err) == 0 {
		err = service.Errorf(service.CodeRefused, "%v", err)
	}
	return reply, err
}

func (v *voterChanges) report(ctx context.Context, r voters.Roster, s voters.State, standalone bool) voters.Report {
	r.Seats = v.roster.seats(r)
	report := voters.Describe(r, s)
	spares, objection := v.offers(ctx, r)
	report.Spares, report.AfterMS = append(report.Spares, spares...), v.after.Milliseconds()
	if v.after < 0 {
		report.AfterMS = -1
	} else if _, _, why := voters.Replacement(r, s, r.Target(), spares, objection); why != "" {
		report.Notes = append(report.Notes, why)
	}
	report.Voters[0].Complete = report.Voters[0].Complete || standalone
	return report
}

// begin writes the roster for a change. The leader then carries the change out.
func (v *voterChanges) begin(ctx context.Context, r voters.Roster, rev policy.Revision, s voters.State, req service.Request) error {
	if !r.Fixed() || s.Leader == "" {
		return service.Errorf(service.CodeUnavailable, "the store has no leader yet")
	}
	want, _ := voters.CheckList(req.Voters) // the service has checked the request
	next, err := voters.Change(r, s, want, req.LoseData)
	if err != nil || slices.Equal(next.Want, r.Want) && slices.Equal(next.Abandoned, r.Abandoned) {
		return err
	}
	if _, err := v.offers(ctx, r); err != nil {
		return err
	}
	for _, n := range want {
		if _, seated := r.Seat(n); seated {
			continue
		}
		seat, err := v.seatFor(ctx, next, n)
		if err != nil {
			return err
		}
		next = next.WithSeat(seat)
	}
	return v.write(ctx, next, rev)
}

// recover says what a recovery would do. It begins the recovery if the operator has confirmed exactly the
// voters that are lost now.
func (v *voterChanges) recover(r voters.Roster, s voters.State, confirmed []node.Name) (voters.Recovery, error) {
	next, plan, err := voters.Recover(r, s, v.roster.self)
	switch {
	case err != nil || len(confirmed) == 0:
		return plan, err
	case !slices.Equal(confirmed, plan.Lost):
		return plan, errors.New("other voters are down now than a moment ago. Run the command again")
	}
	next.ID = cmp.Or(next.ID, uuid.NewString())
	v.roster.learn(next, false)
	v.note("recovery: %s continues without %s; the last writes may be lost", voters.List(plan.Voters), voters.List(next.Abandoned))
	return plan, nil
}
