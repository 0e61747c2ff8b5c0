package manager

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	copyEvery      = 200 * time.Millisecond // how often a voter checks its own copy
	copyMax        = 2 * time.Second        // after this time without a check, the copy counts as incomplete
	probeDiskEvery = 2 * time.Second
	copyStop       = time.Second // how long the end of the node waits for a check
)

// ownCopy is what the node knows about the copy of the records on its own disk. The disk can hang,
// so checks run in the background, and the status uses the last result.
type ownCopy struct {
	last  atomic.Pointer[copyCheck]
	fault atomic.Pointer[string] // what the comparison with the leader's copy has found; nil or empty: no fault
}

// copyCheck is the result of one check.
type copyCheck struct {
	at     machine.Instant
	behind string
}

func (c *ownCopy) startChecks(ctx context.Context, s *embedded.Server, post func(machine.Input)) (wait func()) {
	if s == nil {
		return func() {}
	}
	c.last.Store(&copyCheck{at: clock{}.Now(), behind: "not looked at yet"})
	var disk error
	var probed time.Time
	return checkPeriodically(ctx, func() {
		if time.Since(probed) > probeDiskEvery {
			if disk, probed = s.CheckDisk(), time.Now(); disk != nil {
				post(machine.DiskDoubted{})
			}
		}
		behind := s.WhyIncomplete()
		if behind == "" && disk != nil {
			behind = "its disk can't be written: " + disk.Error()
		}
		c.last.Store(&copyCheck{at: clock{}.Now(), behind: behind})
	})
}

// checkPeriodically calls check every copyEvery until ctx ends. wait returns when the last call has
// ended, but at most after copyStop: a disk may hang.
func checkPeriodically(ctx context.Context, check func()) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(copyEvery)
		defer tick.Stop()
		for {
			check()
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
	return func() {
		select {
		case <-done:
		case <-time.After(copyStop):
		}
	}
}

// behind says why the copy is incomplete; "" if it is complete, or if the node has none.
func (c *ownCopy) behind(now machine.Instant) string {
	l := c.last.Load()
	if l == nil {
		return ""
	}
	if age := now.Sub(l.at); age > copyMax {
		return fmt.Sprintf("the server has said nothing of it for %v: does its disk stand still?", age.Round(time.Second))
	}
	fault := c.fault.Load()
	switch {
	case fault == nil || *fault == "":
		return l.behind
	case l.behind == "":
		return *fault
	}
	return l.behind + "; " + *fault
}

const (
	compareEvery = time.Minute      // between two comparisons with the leader's copy
	retryEvery   = time.Second      // after something was not possible
	reviveEvery  = 5 * time.Second  // between two attempts to restart JetStream
	refetchEvery = 10 * time.Minute // copying stops JetStream; a broken disk must not cause that all the time
	refetchRetry = 30 * time.Second // after a repair has failed
	answerMax    = time.Second      // for the answer of another voter about its copy
	removedMax   = 10 * time.Second // how long a voter without files waits for the others to be complete
	lostMax      = 3                // how many lost records a status names
)

// notCompared is the fault of a copy before its first comparison. It may have lost records while
// its server was down.
const notCompared = "not compared with the leader's copy yet"

// repair checks and repairs a voter's copy of the records. What the leader's copy has lost is lost
// for all nodes, so a voter with a damaged copy must not lead. It deletes its copy and copies the
// records again, but only while all other voters are up and complete. So the last good copy is
// never deleted.
type repair struct {
	*parts
	leader    string    // this copy is compared with the leader's
	damage    string    // what is wrong with this copy; empty: nothing known
	next      time.Time // when the next comparison or repair is due
	copyTried refetchAttempt
	logsTried refetchAttempt
	revived   time.Time
	swept     bool
	removed   bool // somebody has deleted files of this copy
	removedAt time.Time
	lacked    bool // a directory of this copy was missing at the last check
}

func (p *parts) repairCopy(ctx context.Context) (wait func()) {
	if p.server == nil {
		return func() {}
	}
	r := &repair{parts: p}
	alone := len(p.node.plan.voters) < 2
	if !alone {
		r.setFault(notCompared)
	}
	return checkPeriodically(ctx, func() {
		r.revive()
		r.swept = r.swept || r.store.opened.Load() != nil && r.sweep(ctx) == nil
		if r.server.HasDamagedLogs() {
			r.refetchLogs(ctx)
		} else if o := p.store.opened.Load(); o != nil && !alone {
			r.checkCopy(ctx, o.kv)
		}
	})
}

// revive restarts JetStream: nats-server turns it off when the disk is full.
func (r *repair) revive() {
	if time.Since(r.revived) < reviveEvery {
		return
	}
	r.revived = time.Now()
	o, before := r.store.opened.Load(), r.lacked
	r.lacked = o != nil && !r.removed && r.server.LacksFiles(o.kv.Stream())
	if removed, err := r.server.RestoreMarker(); removed || before && r.lacked {
		r.removed, r.removedAt, r.next = true, time.Now(), time.Time{}
		r.node.log.Error("somebody has removed files of this node's data directory", "err", err)
	}
	if err := r.server.RestartJetStream(); err != nil {
		r.node.log.Error("this node keeps no records: JetStream is off", "err", err, "hint", "the disk of the data directory needs free space, and must be writable")
	}
}

// setFault sets what the status shows as wrong with this copy. Empty: nothing.
func (r *repair) setFault(why string) { r.node.copy.fault.Store(&why) }

func (r *repair) checkCopy(ctx context.Context, records *kv.Store) {
	if leader := r.server.StreamLeader(records.Stream()); leader != r.leader {
		r.leader, r.next = leader, time.Time{}
	}
	if r.removed && time.Since(r.removedAt) > removedMax && len(r.server.Missing()) == 0 {
		r.reopen()
		return
	}
	if r.removed {
		r.damaged("somebody has removed its files")
	}
	// If there is no other leader, a voter with a damaged copy may lead: that is better than no
	// leader.
	r.server.AvoidLeading(records.Stream(), r.damage != "" && r.leader != "")
	if r.leader == string(r.node.plan.self) { // the other voters compare their copies with this one
		r.setFault(r.damage)
		if r.removed {
			r.stepDown(ctx, records)
		}
		return
	}
	if time.Now().Before(r.next) {
		return
	}
	r.next = time.Now().Add(retryEvery)
	known := r.damage != ""
	if known && r.mustWait(ctx) {
		return
	}
	if (r.removed || r.compare(ctx, records)) && known { // compare again, because the leader may have changed
		r.refetch(ctx, &r.copyTried, func(safe func() bool) error { return r.server.Refetch(ctx, records.Stream(), safe) })
	}
}

// refetchLogs repairs the raft logs. Without its log a copy gets no writes, and can't be compared.
func (r *repair) refetchLogs(ctx context.Context) {
	if time.Now().Before(r.next) {
		return
	}
	r.next = time.Now().Add(retryEvery)
	if r.damage == "" {
		r.damaged("a raft snapshot can't be read")
	}
	if !r.mustWait(ctx) {
		r.refetch(ctx, &r.logsTried, func(safe func() bool) error { return r.server.RefetchLogs(ctx, safe) })
	}
}

// mustWait reports whether another voter is down or incomplete, and names it in the status.
func (r *repair) mustWait(ctx context.Context) bool {
	missing := r.incomplete(ctx)
	if len(missing) > 0 {
		r.setFault(r.damage + "; this node copies it again when these voters are up and complete: " + strings.Join(missing, ", "))
	}
	return len(missing) > 0
}

// compare compares this copy with the leader's. It returns true if this copy is damaged and the
// leader's has everything that this one has.
func (r *repair) compare(ctx context.Context, records *kv.Store) (replaceable bool) {
	last, newest, err := r.server.ReadCopy(records.Stream())
	if err != nil {
		r.damaged(err.Error())
		return true
	}
	if r.server.WhyIncomplete() != "" { // this copy still fetches records from the leader
		return false
	}
	leader, err := records.Copy(ctx)
	if err != nil {
		return false
	}
	maps.DeleteFunc(newest, func(subject string, _ uint64) bool { return !records.Has(subject) })
	own := policy.Copy{Last: last, Newest: newest}
	lost, leaderLost := own.Lost(leader), leader.Lost(own)
	switch {
	case len(lost) > 0:
		r.damaged("it has lost " + listKeys(records, lost))
		return len(leaderLost) == 0
	case len(leaderLost) > 0:
		r.replaceLeader(ctx, records, leaderLost)
	default:
		r.damage = ""
		r.setFault("")
		r.next = time.Now().Add(compareEvery)
	}
	return false
}

func (r *repair) damaged(how string) {
	if r.damage == "" {
		r.node.log.Warn("this node's copy of the records is damaged", "because", how)
	}
	r.damage = "damaged, " + how
	r.setFault(r.damage)
}

func (r *repair) replaceLeader(ctx context.Context, records *kv.Store, lost []string) {
	ctx, cancel := context.WithTimeout(ctx, quorumMax)
	defer cancel()
	err := records.StepDown(ctx, string(r.node.plan.self))
	r.node.log.Warn("the leader's copy of the records is damaged: this node leads now", "leader", r.leader, "lost", listKeys(records, lost), "err", err)
}

func (r *repair) stepDown(ctx context.Context, records *kv.Store) {
	for _, n := range r.node.plan.voters {
		if n != r.node.plan.self && r.complete(ctx, n) {
			if err := records.StepDown(ctx, string(n)); err != nil {
				r.node.log.Debug("another voter leads the records", "err", err)
			}
			return
		}
	}
}

func listKeys(records *kv.Store, subjects []string) string {
	var keys []string
	for _, subject := range subjects[:min(len(subjects), lostMax)] {
		keys = append(keys, records.Key(subject))
	}
	text := strings.Join(keys, ", ")
	if more := len(subjects) - len(keys); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// refetchAttempt is the last repair of one kind.
type refetchAttempt struct {
	next   time.Time // the earliest time for another attempt
	result string    // for the status until then
}

func (r *repair) refetch(ctx context.Context, last *refetchAttempt, fetch func(safe func() bool) error) {
	if time.Now().Before(last.next) {
		r.setFault(r.damage + last.result)
		return
	}
	r.node.log.Warn("this node copies the records again from the other voters", "because", r.damage)
	safe := func() bool {
		time.Sleep(3 * copyEvery) // until the other voters have checked their copies again
		return len(r.incomplete(ctx)) == 0
	}
	if err := fetch(safe); err != nil {
		*last = refetchAttempt{time.Now().Add(refetchRetry), "; the repair failed, and this node tries again: " + err.Error()}
		r.node.log.Error("the node could not copy the records again", "err", err)
		return
	}
	*last = refetchAttempt{time.Now().Add(refetchEvery), ", soon after it was copied again: check the disk"}
	r.damage, r.removed = "", false
	r.setFault(notCompared)
}

// reopen ends the wait of a voter whose files are gone, although another voter is incomplete too.
// Two such voters would wait for each other for ever. No copy on a disk is lost by this.
func (r *repair) reopen() {
	r.node.log.Warn("this node restarts JetStream without its removed files", "err", r.server.Reopen())
	r.damage, r.removed = "", false
	r.setFault(notCompared)
}

// incomplete returns the other voters that don't confirm that their copy is complete.
func (p *parts) incomplete(ctx context.Context) (names []string) {
	for _, n := range p.node.plan.voters {
		if n != p.node.plan.self && !p.complete(ctx, n) {
			names = append(names, string(n))
		}
	}
	return names
}

// complete asks a voter whether its copy is complete. Only the voter itself knows.
func (p *parts) complete(ctx context.Context, n node.Name) bool {
	ctx, cancel := context.WithTimeout(ctx, answerMax)
	defer cancel()
	var said status.Document
	c := service.Client{Conn: p.conn.NATS(), Cluster: bus.Cluster(p.node.opts.Cluster)}
	err := c.Call(ctx, n, service.Request{Verb: service.VerbStatus}, &said)
	return err == nil && said.Quorum.Behind == ""
}

// sweep removes all foreign streams and all consumers from the cluster's own NATS account. Only
// somebody with a cookie can have made them. An external NATS may share the account, so sweep does
// nothing there.
func (p *parts) sweep(ctx context.Context) error {
	o := p.store.opened.Load()
	if p.server == nil || o == nil {
		return nil
	}
	removed, err := o.kv.Sweep(ctx)
	if len(removed) > 0 {
		p.node.log.Warn("removed from the cluster's NATS account: only regent's own streams belong there", "removed", removed)
	}
	return err
}

const (
	leaderEvery = 2 * time.Second  // between two checks of the bucket's leader
	leaderCalm  = 10 * time.Second // after a change, so that two nodes don't pass the leadership back and forth
)

// watchLeader moves the bucket's leadership away from nodes that own apps, to the voter with a
// complete copy that owns the fewest. Then the most common failure, the death of a node with apps,
// needs no election of a leader.
//
// It also gives new voters a copy of the records. And if renewals of the lease get no answer, it
// makes another voter the leader, even if the old one looks healthy.
func (p *parts) watchLeader(ctx context.Context) {
	n := p.node
	for slow := 0; ; {
		slow = n.watchRenewals(p.agent.Status().Renewal, slow)
		wait := leaderEvery
		if p.moveLeader(ctx) {
			wait = leaderCalm
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

func (p *parts) moveLeader(ctx context.Context) bool {
	n := p.node
	o := p.store.opened.Load()
	if o == nil || n.plan.external { // an external NATS manages its own leaders
		return false
	}
	ask, cancel := context.WithTimeout(ctx, quorumMax)
	defer cancel()
	q, err := o.kv.Quorum(ask)
	if err != nil || !q.OK {
		return false
	}
	if q.Leader == string(n.plan.self) && q.Servers < len(n.plan.voters) {
		n.log.Info("more voters get a copy of the records", "from", q.Servers, "to", len(n.plan.voters), "err", o.kv.Grow(ask))
		return true
	}
	st := p.agent.Status()
	to, move := leaderTarget(q, st, n.plan.self)
	switch {
	case move && !p.complete(ask, node.Name(to)):
		return false
	case !move && !leaderStuck(q, n.plan.lease, p.agent.Fence(), clock{}.Now()):
		return false
	case !move:
		n.log.Warn("the leader of the records does not answer: another voter takes its place", "leader", q.Leader)
	}
	if err := o.kv.StepDown(ask, to); err != nil {
		n.log.Debug("step down", "err", err)
		return false
	}
	n.log.Debug("another voter leads the records", "from", q.Leader, "to", to)
	return true
}

// leaderTarget returns the follower that owns the fewest apps, if this node leads and owns more.
func leaderTarget(q kv.Quorum, st *machine.Status, self node.Name) (string, bool) {
	owned := map[string]int{}
	for _, a := range st.Apps {
		owned[string(a.Node)]++
	}
	peers := slices.DeleteFunc(slices.Clone(q.Peers), func(p kv.Peer) bool { return p.Offline || !p.Current })
	if q.Leader != string(self) || len(peers) == 0 {
		return "", false
	}
	best := slices.MinFunc(peers, func(a, b kv.Peer) int {
		return cmp.Or(cmp.Compare(owned[a.Name], owned[b.Name]), cmp.Compare(a.Name, b.Name))
	})
	return best.Name, owned[best.Name] < owned[string(self)]
}

// leaderStuck reports whether no renewal was acknowledged for two thirds of the fence time. A leader
// that was just elected is not the cause, and a second election would take the rest of all leases.
func leaderStuck(q kv.Quorum, lease policy.Lease, fence, now machine.Instant) bool {
	return fence > 0 && fence.Sub(now) < lease.Fence()/3 && q.Led > lease.Fence()/2
}

const (
	blindCheckEvery = time.Second
	reconnectPause  = 10 * time.Second // between two attempts
)

// reconnectIfBlind connects this node to another server if its current server does not reach the
// records. Renewals of the lease use another server by themselves, so the node stays alive, but it
// would see no changes. A voter stays on its own server: the records get another leader then.
func (p *parts) reconnectIfBlind(ctx context.Context) {
	n := p.node
	if p.server != nil {
		return
	}
	tick := time.NewTicker(blindCheckEvery)
	defer tick.Stop()
	for next := time.Now(); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if st := p.agent.Status(); st == nil || !st.Detour || time.Now().Before(next) {
			continue
		}
		next = time.Now().Add(reconnectPause)
		n.log.Warn("the NATS server of this node does not reach the records: the node connects to another server", "server", p.conn.NATS().ConnectedServerName())
		if err := p.conn.Redial(ctx); err != nil && ctx.Err() == nil {
			n.log.Warn("could not connect to another server", "err", err)
		}
	}
}

// warnIfSlow warns if renewals are too slow for the lease, and says which lease is needed. Up to
// twice the current lease, there is no warning: the nodes renew less often.
func (n *Node) warnIfSlow(what string, took, renewal time.Duration) {
	if need := policy.LeaseFor(renewal); need > 2*n.plan.lease.TTL {
		n.log.Warn(fmt.Sprintf("%s takes %v", what, took.Round(time.Millisecond)),
			"hint", fmt.Sprintf("use faster disks for the voters, or set lease: %v on all nodes", need))
	}
}

// timeDisk measures the disk of a voter. Each renewal of each node is synced twice. An election
// needs as long a lease as the renewals of ten nodes.
func (n *Node) timeDisk(state stateFile) {
	if !n.plan.voter {
		return
	}
	nodes := time.Duration(max(len(n.opts.Config.Nodes()), 10))
	took := embedded.SlowSync(filepath.Dir(state.path), n.plan.lease.Request/nodes)
	n.warnIfSlow("a synced write to the data directory", took, took*nodes/2)
}

// slowChecks is how many checks in a row must find slow renewals. An election makes one slow.
const slowChecks = 3

// watchRenewals gets the number of slow checks in a row, and returns the new one.
func (n *Node) watchRenewals(took time.Duration, slow int) int {
	switch {
	case policy.LeaseFor(took) <= 2*n.plan.lease.TTL:
		return 0
	case slow == slowChecks:
		n.warnIfSlow("a renewal of the lease", took, took)
	}
	return slow + 1
}
