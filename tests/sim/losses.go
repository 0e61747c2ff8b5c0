package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
)

// No write is lost unless its holder was lost, has stayed away for the wait, or has lost its data, or an operator has accepted the loss.
// The check asks no state machine. It knows the directories, the store, the commands, and which messages have arrived.

// The waits that docs/dev/data.md lists.
const (
	returnWait  = 5 * time.Minute
	restartWait = 20 * time.Second
)

// lossReason says why a start may lose writes.
type lossReason int

const (
	noReason lossReason = iota
	holderLost
	holderStayedAway
	holderLostData
	lossAccepted
	lossReasons
)

// excuse is the reason to give up one holder.
type excuse struct {
	holder *simNode
	reason lossReason
}

// news is what has reached a node process about another node.
type news struct {
	heartbeat machine.Heartbeat // the newest
	heardAt   Time
	hungUp    bool // the connection has ended since
}

// noteNews sees each input of a state machine.
func (w *World) noteNews(a *simNode, in machine.Input) {
	switch in := in.(type) {
	case machine.Heard:
		b := in.Heartbeat
		n := &a.news[w.nodeOf(b.Node).index]
		if w.pidOf[b.Process] > w.pidOf[n.heartbeat.Process] || b.Process == n.heartbeat.Process && b.N > n.heartbeat.N {
			n.heartbeat, n.heardAt, n.hungUp = b, w.now, false
		}
	case machine.Disconnected:
		a.news[w.nodeOf(in.Node).index].hungUp = true
	case machine.ReadDone:
		a.noteRecord(in.Record)
	case machine.Viewed:
		for _, r := range in.View.Records {
			a.noteRecord(r)
		}
	}
}

func (a *simNode) noteRecord(r policy.Record) {
	if r.Rev > a.records[r.Key].Rev {
		a.records[r.Key] = r
	}
}

// versionsOf returns the values on which a node may act: the last one that has reached it, and the present one.
func (w *World) versionsOf(a *simNode, key policy.Key) []policy.Record {
	return []policy.Record{a.records[key], w.store.register(key).asOf(w.now)}
}

// noteClaim judges a group when a node claims it. The holder may return between the claim and the start.
func (w *World) noteClaim(a *simNode, act machine.Write) {
	if !w.Knobs.Copies || act.Op != machine.OpClaim {
		return
	}
	app := act.Write.Record.App.App
	if app == switcher || w.Knobs.headOf(app) != app || w.claims[act.Write.ID] {
		return
	}
	w.claims[act.Write.ID] = true
	for _, d := range w.groupOf(app) {
		st := a.stampers[d.app]
		acceptedForService := st.excuse == excuse{d.holder, lossAccepted}
		if !w.Knobs.isJob(app) || d.app == app && !acceptedForService {
			st.excuse = excuse{d.holder, w.whyGiveUp(a, d)}
			st.accepted = d.holder != nil && w.isLossAccepted(a, d)
		}
	}
}

// checkLoss is called before the app starts on a node's directory.
func (w *World) checkLoss(a *simNode, d *dataset) {
	has := d.dirs[a.index].content
	if has == d.latest {
		if d.holder != a && d.holder != nil && !d.shared {
			w.Stats.CompleteMoves++
		}
		return
	}
	reason := w.whyGiveUp(a, d)
	claimDecides := reason != holderLostData && reason != lossAccepted // the claim has erased the start command from the record
	if e := a.stampers[d.app].excuse; claimDecides && e.holder == d.holder {
		reason = e.reason
	}
	lost := max(d.latest.writes-has.writes, 1)
	if reason == noReason {
		w.check.Fail("loss", "%s starts %s without %d writes that %s has", a.name, d.app, lost, d.holder.name)
	}
	w.Stats.LostWrites += lost
	w.Stats.Losses[reason]++
}

func (w *World) whyGiveUp(a *simNode, d *dataset) lossReason {
	switch {
	case d.holder == nil:
		return noReason
	case d.dirs[d.holder.index].content != d.latest || d.dirs[d.holder.index].wiped || d.restored:
		return holderLostData
	case w.isLossAccepted(a, d):
		return lossAccepted
	}
	for _, session := range w.versionsOf(a, policy.NodeKey(d.holder.name)) {
		if reason := w.whyAbsent(a, d, session.Node); reason != noReason {
			return reason
		}
	}
	return noReason
}

// whyAbsent is the table in docs/dev/data.md.
func (w *World) whyAbsent(a *simNode, d *dataset, session *policy.SessionRecord) lossReason {
	if session == nil || !session.State.Over() || w.waitsForEver(a, d) {
		return noReason
	}
	n := a.news[d.holder.index]
	reason, wait := holderStayedAway, time.Duration(w.timeoutOf(d))
	switch {
	case wait > 0:
	case n.heardAt == 0 || session.State == policy.SessionClosed:
		wait = returnWait
	case session.State == policy.SessionDead:
		wait = restartWait
	case n.hungUp:
		reason = holderLost
	default:
		reason, wait = holderLost, a.lease.Suspicion()
	}
	if silent := w.now - max(n.heardAt, a.bootedAt); silent < wait-wait/million*2*DriftPPM {
		return noReason
	}
	return reason
}

// timeoutOf never changes, so all nodes agree on it.
func (w *World) timeoutOf(d *dataset) policy.Timeout {
	return w.Knobs.Specs[slices.IndexFunc(w.Knobs.Specs, func(s *policy.Spec) bool { return s.App == d.app })].Timeout
}

// waitsForEver reports whether the app has no failover, or none to this copy of a database, or its next start is a command.
func (w *World) waitsForEver(a *simNode, d *dataset) bool {
	rec := w.appRecord(w.groupOf(d.app)[0].app)
	return d.waitsOn(a) || w.timeoutOf(d) == policy.Infinite || rec.First != policy.FirstNone || rec.Want == policy.WantStopped
}

// losesData adds --lose-data to some commands.
func (w *World) losesData(verb machine.Verb) bool {
	return w.Knobs.Copies && w.round.faults && (verb == machine.VerbTakeover || verb == machine.VerbDrain) && w.data.happens(0.25)
}

func (w *World) isLossAccepted(a *simNode, d *dataset) bool {
	accepts := func(r policy.Record) bool { return r.Order.Is(policy.OrderDrain) && r.Order.LoseData }
	if d.record.Accepted == a.name || slices.ContainsFunc(w.versionsOf(a, policy.Key{Kind: policy.KeyDrain, Name: string(d.holder.name)}), accepts) {
		return true
	}
	for _, c := range w.calls {
		if c.losesData && c.verb == machine.VerbTakeover && c.pid == a.pid && slices.Contains(w.groupOf(c.app), d) {
			return true
		}
	}
	return false
}

// dataBars reports whether the data keeps an app from a node at the end of a calm. All waits are over by then.
func (w *World) dataBars(a *simNode, app policy.App) bool {
	if !w.Knobs.Copies || slices.ContainsFunc(a.runs, func(r *run) bool { return r.app == app }) {
		return false
	}
	return slices.ContainsFunc(w.groupOf(app), func(d *dataset) bool {
		if w.Knobs.isJob(d.app) {
			return w.holdsService(a, d) && w.awaitsHolder(a, d)
		}
		return d.judge(a).State != appdata.Fit || w.awaitsHolder(a, d) || w.isSuperseded(a, d)
	})
}

// holdsService reports whether the data of a job counts for a move of its service to the node.
func (w *World) holdsService(a *simNode, job *dataset) bool {
	rec := w.appRecord(w.Knobs.Specs[0].App)
	last := w.nodeOf(cmp.Or(rec.Owner.Node, rec.From))
	return last != nil && (last == job.holder || last != a && last.pid != 0)
}

func (d *dataset) judge(a *simNode) appdata.Report {
	return appdata.Judge(d.record, a.name, d.found(a))
}

func (w *World) awaitsHolder(a *simNode, d *dataset) bool {
	if d.holder == nil || d.holder == a {
		return false
	}
	said := d.holder.stampers[d.app].told // a node outside the list does not look
	switch {
	case !appdata.Lacks(d.judge(a), said), w.catchesUp(d):
		return false
	case d.holder.pid == 0:
		return w.waitsForEver(a, d) || w.isMixed(a, d)
	case w.instanceOn(d.holder, w.groupOf(d.app)[0].app) != nil: // an owner is never given up, even if its job has no data
		return true
	}
	hasLostData := said.State == appdata.Unfit && said.Holder == d.holder.name
	return !hasLostData && !w.supersedes(a, d) || w.waitsForEver(a, d) || w.isMixed(a, d)
}

func (w *World) hasHolderLostData(s *policy.Spec) bool {
	d := w.datasets[s.App]
	return d.holder != nil && d.judge(d.holder).State == appdata.Unfit
}

// dataBound is the time that the data adds to a calm.
func (w *World) dataBound() time.Duration {
	switch {
	case !w.Knobs.Copies:
		return 0
	case slices.ContainsFunc(w.nodes, func(a *simNode) bool { return a.held }), slices.ContainsFunc(w.Knobs.Specs, w.hasHolderLostData):
		return returnWait + 2*lookMax
	}
	return 2 * lookMax
}
