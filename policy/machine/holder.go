package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Only a lost machine may cost data. The holder of an app's data is the node on which the app has last started. A node with an
// incomplete copy is unable to run the app until it has given up that holder (whyUnable). So it neither claims the app nor
// asks for it, and no owner leaves the app to it. Package appdata has the rule, and this file collects the facts.
//
// A node's report may be old, so the start looks again. It takes an incomplete copy only from the holder that StartApp names.

// outage is the last time in which this node had neither a lease nor the company of a quorum. Its boot is the first.
type outage struct {
	lasts bool
	until Instant
}

func (o *outage) note(now Instant, lasts bool) {
	if lasts || o.lasts {
		o.until = now
	}
	o.lasts = lasts
}

// isAlone reports whether the cluster is down, as far as this node can tell.
func (m *facts) isAlone() bool {
	if m.lease.Valid(m.now) {
		return false
	}
	if len(m.cfg.Voters) == 0 {
		return !m.anyMember((*member).isUp)
	}
	up := 0
	for _, n := range m.cfg.Voters {
		if n == m.cfg.Self || m.memberOf[n].isUp() {
			up++
		}
	}
	return up <= len(m.cfg.Voters)/2
}

// holding is the data of one app on its holder.
type holding struct {
	app        *app
	holder     node.Name
	isStranded bool // nobody copies it: see stranded.go
	isQuestion bool // it is stranded, but nothing proves that the app needs it
}

// lackedOn returns the holdings of the app's group of which node n has only an incomplete copy. For a service,
// that includes the jobs which follow it, as far as holdsService says.
func (m *facts) lackedOn(a *app, n node.Name) (lacked []holding) {
	if a.Spec == nil {
		return nil
	}
	all := m.joined(a)
	if all == nil || m.serviceOf(a) != nil {
		all = []*app{a}
	}
	for _, b := range all {
		if h := b.strandedFrom(n); h.holder != "" {
			lacked = slices.Insert(lacked, 0, h)
		}
		if b != a && m.awaitsAccepted(b, n) {
			lacked = append(lacked, holding{app: b, holder: b.data.Holder})
			continue
		}
		own := m.dataOn(b, n)
		if own.Holder == "" || own.Holder == n || !appdata.Lacks(own, m.lastDataOn(b, own.Holder)) {
			continue
		}
		if h := (holding{app: b, holder: own.Holder}); b == a || m.serviceOf(b) == nil || m.holdsService(h, n) {
			lacked = append(lacked, h)
		}
	}
	return lacked
}

// awaitsAccepted reports whether a job's service must start on another node than n, because an operator has accepted the job's
// data there. Node n may learn that before the heartbeats of the other node show it.
func (m *facts) awaitsAccepted(job *app, n node.Name) bool {
	chosen := job.data.Holder
	service := m.placer(job)
	if m.serviceOf(job) == nil || !job.data.Chosen || chosen == n || m.liveOwner(service) != "" || service.lastNode() == chosen {
		return false
	}
	// The chosen node may be unable to start the service. One lease is enough for its look at the data, and its claim.
	if service.rec == nil || service.isStopped() || m.passed(max(job.chosenAt, service.since).Add(lookMax+m.cfg.Lease.TTL)) {
		return false
	}
	return m.reportOf(service, chosen).phase == PhaseUp && !m.failedOn(service, chosen) && !m.isDrained(chosen)
}

// holdsService reports whether the data of a job keeps its service from moving to node n. Once the service has left the job's
// holder, it restarts and fails over freely, and only the job waits.
func (m *facts) holdsService(job holding, n node.Name) bool {
	service := m.placer(job.app)
	last := service.lastNode()
	if last == job.holder {
		return true
	}
	return last != n && m.reportOf(service, last).phase == PhaseUp && !m.failedOn(service, last) && !m.isDrainedWithLoss(last)
}

func (m *facts) isDrainedWithLoss(n node.Name) bool {
	return m.isDrained(n) && orderAbout(m, policy.KeyDrain, n).LoseData
}

// lastDataOn is like dataOn, but remembers a holder that is down or has not looked yet. The record may lack its last start.
func (m *facts) lastDataOn(a *app, holder node.Name) appdata.Report {
	if a.holderData.Holder == holder && holder != m.cfg.Self {
		return a.holderData
	}
	return m.dataOn(a, holder)
}

// lastNode returns the owner, or else the node that has released the app.
func (a *app) lastNode() node.Name {
	switch {
	case a.rec == nil:
		return ""
	case a.rec.Owner.Empty():
		return a.rec.From
	}
	return a.rec.Owner.Node
}

// lostByMove is like lackedOn, but leaves out what a planned move would copy.
func (m *facts) lostByMove(a *app, n node.Name) []holding {
	return slices.DeleteFunc(m.lackedOn(a, n), func(h holding) bool { return m.keepingOf(a).catchesUp(h, n) })
}

// awaitedHolding returns what keeps node n from starting the app on its copy. It is empty if nothing does.
func (m *facts) awaitedHolding(a *app, n node.Name) holding {
	for _, h := range m.lostByMove(a, n) {
		if !m.givesUp(h, n) {
			return h
		}
	}
	return holding{}
}

// awaitsHolder is the rule for claims. An owner has passed it, except for the followers that it has yet to claim.
func (m *facts) awaitsHolder(a *app, n node.Name) bool {
	owns := a.rec != nil && a.rec.Owner.Node == n && m.live(a.rec.Owner)
	if owns {
		return n == m.cfg.Self && m.lacksStateOfFollower(a)
	}
	return m.awaitedHolding(a, n).app != nil
}

// givesUp reports whether node n may start the app without what the holder has.
func (m *facts) givesUp(h holding, n node.Name) bool {
	head := m.placer(h.app)
	if n == m.cfg.Self && head.acceptsLoss() {
		return true
	}
	ends := m.waitEnds(h, n)
	return ends != never && m.passed(ends) && !m.hasBetterStandby(h, n)
}

// hasBetterStandby reports whether a third node can start the app without a loss, or on a better copy that regent has made. It goes first, whatever its priority.
func (m *facts) hasBetterStandby(h holding, n node.Name) bool {
	head := m.placer(h.app)
	return m.liveOwner(head) != n && len(m.lackedOn(head, n)) > 0 && slices.ContainsFunc(head.Spec.Nodes(), func(other node.Name) bool {
		hasCopy := other != h.holder && m.dataOn(h.app, other).Holder == h.holder
		isBetter := hasCopy && (len(m.lackedOn(head, other)) == 0 || m.keepingOf(head).isBetterOn(other, n))
		if !isBetter || m.isDrained(other) || m.failedOn(head, other) {
			return false
		}
		if other == m.cfg.Self { // its other obstacles ask whether node n is able
			return head.started && head.permitted && !head.lacksPass() && h.app.data.State == appdata.Fit
		}
		return m.isAble(head, other, status.StandingIncomplete)
	})
}

// acceptsLoss reports whether an operator has brought the app here although that loses data.
func (a *app) acceptsLoss() bool {
	return a.take == takeCommand && a.losesData || a.claim != nil && a.claim.losesData
}

// leavesByDrain reports whether only a drain would bring the app to node n. The drained node need not be the holder:
// a job has no data of its own on its owner until it has run there.
func (m *facts) leavesByDrain(paused bool, h holding, n node.Name) bool {
	if paused && m.isDrained(h.holder) {
		return true
	}
	head := m.placer(h.app)
	home := head.home()
	if home == h.holder || home == n || !m.isDrained(home) || m.isDrainedWithLoss(home) {
		return false
	}
	forcedOut := orderAbout(m, policy.KeyDrain, home).Force && m.reportOf(head, home).phase == PhaseUp
	return paused || forcedOut || m.liveOwner(head) == home
}

func (m *facts) patience(paused bool, h holding, n node.Name) appdata.Patience {
	head := m.placer(h.app)
	p := appdata.Patience{Timeout: appdata.Forever, Commanded: head.isStopped() || head.startedAgain()}
	if m.leavesByDrain(paused, h, n) {
		p.Commanded = true
	}
	p.Stranded = h.isProven()
	p.Database = m.dataOn(h.app, n).Copy.Waits
	p.Mixed = m.isMixedOn(h.app, n)
	if head.Spec.Timeout != policy.Infinite {
		p.Timeout = head.timeout()
	}
	return p
}

func (m *facts) waitEnds(h holding, n node.Name) Instant {
	paused := m.pauseOf(m.placer(h.app)) != nil
	wait := m.patience(paused, h, n).Wait(m.fateOf(h, n))
	if wait == appdata.Forever {
		return never
	}
	since := m.outage.until
	if mb := m.memberOf[h.holder]; mb.isUp() {
		since = max(since, mb.firstHeardAt)
	} else if mb != nil {
		since = max(since, mb.lastHeardAt, mb.successorAt)
	}
	return since.Add(wait)
}

// fateOf returns what has become of the holder, for a start on node n.
func (m *facts) fateOf(h holding, n node.Name) appdata.Fate {
	mb, phase := m.memberOf[h.holder], m.reportOf(h.app, h.holder).phase
	switch {
	case m.isDrainedWithLoss(h.holder):
		return appdata.Needless
	case phase == PhaseUp && !appdata.MayHold(h.holder, m.dataOn(h.app, h.holder)):
		return m.fateWithoutData(h)
	case phase == PhaseUp && m.supersedesHolder(h, n):
		return appdata.Behind
	case phase != "", mb != nil && mb.liveSession() != nil, m.hearsSuccessor(mb):
		return appdata.Present
	case mb == nil && !h.app.listed(h.holder) && !h.isStranded: // the data comes from another cluster
		return appdata.Needless
	case mb == nil || mb.lastHeardAt <= m.outage.until || mb.hasShutDown():
		return appdata.Left
	case mb.value.Node != nil && mb.value.Node.State == policy.SessionDead:
		return appdata.Crashed
	}
	return appdata.Lost
}

// supersedesHolder reports whether node n has later data than the holder, which then leaves the group to it. One member is enough,
// because the others may have written nothing. A holder that has claimed the group starts on what it has.
func (m *facts) supersedesHolder(h holding, n node.Name) bool {
	isLater := func(b *app) bool { return m.dataOn(b, n).Supersedes(m.dataOn(b, h.holder)) }
	return !h.isStranded && slices.ContainsFunc(m.groupOrSelf(h.app), isLater) && !m.isOwnedByHolder(h)
}

func (m *facts) isOwnedByHolder(h holding) bool {
	rec := m.placer(h.app).rec
	return rec != nil && rec.Owner.Node == h.holder && m.live(rec.Owner)
}

// fateWithoutData is for a holder that is up, and does not find its data.
func (m *facts) fateWithoutData(h holding) appdata.Fate {
	switch {
	case m.isOwnedByHolder(h): // it repairs its stamp, or its next start is refused
		return appdata.Present
	case m.dataOn(h.app, h.holder).Vanished:
		return appdata.Emptied
	}
	return appdata.Left // after a boot, its disk may come later than regent
}

// hearsSuccessor reports whether the node has restarted. It counts as down until the next heartbeat of its new process.
func (m *facts) hearsSuccessor(mb *member) bool {
	return mb != nil && mb.successorAt != 0 && !m.passed(mb.successorAt.Add(m.cfg.Lease.Suspicion()))
}

// hasShutDown also counts a shutdown that was cut short.
func (mb *member) hasShutDown() bool {
	closed := mb.value.Node != nil && mb.value.Node.State == policy.SessionClosed
	return closed || mb.heartbeat.Phase == PhaseClosing || mb.heartbeat.Phase == PhaseLeft
}

// noteGivenUp is called for each claim. A group decides once, so that a holder's return can't divide it.
func (m *Machine) noteGivenUp(a *app) {
	if m.head(a) != a {
		return
	}
	for _, b := range m.groupOrSelf(a) {
		h := holding{app: b, holder: b.data.Holder}
		b.givenUp = appdata.Parting{}
		if h.holder != "" && (b.wasCopiedAtRest() || m.givesUp(h, m.cfg.Self)) {
			b.givenUp = m.partingOf(h.holder)
		}
	}
}

// partingOf says until when a holder may have written. The end of a lease proves only that its apps are gone by now.
func (m *facts) partingOf(holder node.Name) appdata.Parting {
	p := appdata.Parting{Holder: holder}
	mb := m.memberOf[holder]
	if mb == nil || mb.isUp() || mb.process == "" {
		return p
	}
	p.Heard = m.wallAt(mb.lastHeardAt)
	p.Ended = mb.heartbeat.Phase == PhaseLeft
	if rec := mb.value.Node; rec != nil && rec.State == policy.SessionDead && rec.Death.Proof != policy.ProofNextRun {
		p.Heard = max(p.Heard, rec.Death.At) // the apps of a node that hangs run until its warden kills them
		p.Ended = true
	}
	return p
}

// returnsToHolder returns the node that gets a job back, or "". A job needs its data only at its next run, and its holder may return before that.
func (m *facts) returnsToHolder(a *app) node.Name {
	if !a.schedule().IsSet() {
		return ""
	}
	if h := m.awaitedHolding(a, m.cfg.Self); h.app == a && m.memberOf[h.holder].isUp() {
		return h.holder
	}
	return ""
}

// anyHolder asks about the holder of each incomplete copy.
func (m *facts) anyHolder(a *app, is func(*member) bool) bool {
	fits := func(r appdata.Report) bool {
		return dependsOnHolder(r) && r.Holder != m.cfg.Self && is(m.memberOf[r.Holder])
	}
	if holder := a.strandedHolder(); holder != "" && holder != m.cfg.Self && is(m.memberOf[holder]) {
		return true
	}
	return fits(a.data) || a.sawCopy && m.anyReport(a, func(_ *member, ab *AppHeartbeat) bool { return fits(ab.Data) })
}

func dependsOnHolder(r appdata.Report) bool { return r.Incomplete || r.Final }

// staysWithData reports whether only incomplete copies keep the app on node n.
func (m *facts) staysWithData(a *app, n node.Name) bool {
	return a.home() == n && !m.hasOtherNode(a, n) && m.hasOtherNode(a, n, status.StandingIncomplete)
}

// bestIncomplete returns the node that would get the app if an operator accepted the loss, or "".
func (m *facts) bestIncomplete(a *app) (best node.Name) {
	for _, n := range a.Spec.Nodes() {
		if why, _ := m.whyUnable(a, n); why != status.StandingIncomplete {
			continue
		} else if !m.failedOn(m.head(a), n) {
			return n
		} else if best == "" {
			best = n
		}
	}
	return best
}

// refuseLoss refuses to bring the app to node n if that would lose data.
func (m *facts) refuseLoss(a *app, n node.Name) *Refusal {
	lacked := m.lostByMove(a, n)
	if len(lacked) == 0 {
		return nil
	}
	loss := lacked[0].wouldLose(n)
	if lacked[0].escaped().IsSet() {
		return m.refuseSecondRun(a, n, loss)
	}
	if lacked[0].isStranded && m.liveOwner(a) != "" {
		return refuse(RefuseLosesData, "%s. %s", loss, trouble.ToMoveData(trouble.ByNobody, a.App, n))
	}
	if why := m.keepingOf(a).whyBehind(n); why != "" && a.home() != "" {
		return refuse(RefuseLosesData, "%s. %s. To accept the loss, run: regent takeover %s --to %s --lose-data", loss, why, a.App, n)
	}
	if holder := lacked[0].holder; m.liveOwner(a) == "" {
		if m.isDrained(holder) && lacked[0].app.isKept() {
			loss += ". Wait for the next copy, or run: regent undrain " + string(holder)
		} else if m.isDrained(holder) {
			loss += ". Copy the data again, or run: regent undrain " + string(holder)
		}
		return refuse(RefuseLosesData, "%s. See: regent why %s. %s", loss, a.App, trouble.ToAcceptLoss(a.App, n))
	}
	return refuse(RefuseLosesData, "%s. %s", loss, trouble.ToMoveData(m.keepingOf(a).copier(), a.App, n))
}

// onlyCopiesCouldRun reports whether the app is free, and waits for its holder.
func (m *facts) onlyCopiesCouldRun(a *app) bool {
	return a.rec != nil && !m.live(a.rec.Owner) && m.bestIncomplete(a) != "" && !m.anyMayRun(a)
}

// lookMax is how long a start command gives the nodes to notice a copy that has just been made.
const lookMax = 3 * time.Second

// startOnCopyResult answers a start command while onlyCopiesCouldRun.
func (m *Machine) startOnCopyResult(a *app, c *call) (done bool, _ *Refusal) {
	refusal := m.refuseLoss(a, m.bestIncomplete(a))
	refusal.Reason = fmt.Sprintf("%s is started, but waits for its data: %s", a.App, refusal.Reason)
	return m.passed(c.at.Add(lookMax)), refusal
}
