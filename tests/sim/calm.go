package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/sim/checkers"
)

// rest says what happens during a calm, which is a period without faults.
type rest int

const (
	restStart rest = iota // all nodes are up; every app is permitted and started on all of them
	restLeave             // all nodes are up and get no commands
	restFew               // some nodes stay down; the others get no commands
	restStop              // every app is stopped
)

var restNames = [...]string{"start all", "leave alone", "some stay down", "stop all"}

// Simulate runs a whole simulation. Periods with faults (storms) and without (calms) alternate for the
// given number of simulated hours. It returns the first violation, or nil.
func (w *World) Simulate(hours float64) *checkers.Violation {
	if w.Knobs.Big {
		hours *= bigShare
		w.Knobs.Round = min(w.Knobs.Round, Time(hours*float64(time.Hour))/2)
	}
	end := Time(hours * float64(time.Hour))
	for _, a := range w.nodes {
		w.after(w.faulty.upTo(3*time.Second), func() { w.boot(a) })
	}
	for w.now < end && w.check.Err() == nil {
		w.Stats.Rounds++
		w.begin(w.storm())
		w.runUntil(w.now + w.faulty.between(w.Knobs.Round/2, w.Knobs.Round*3/2))
		w.rest()
	}
	if w.check.Err() == nil {
		w.outlastOutage()
	}
	if w.check.Err() == nil {
		w.verify()
	}
	return w.check.Err()
}

// panelMax is the largest panel on an external NATS.
const panelMax = 5

// rest ends all faults and checks that every app then runs on the right node.
func (w *World) rest() {
	how := pick(w.work, restStart, restStart, restStart, restLeave, restLeave, restFew, restStop)
	w.heal(w.round.number + 1)
	down := w.wakeNodes(how)
	w.lacksWitness = w.mayLackWitness(down)
	w.fewAreUp = 2*len(down) >= min(len(w.nodes), panelMax)
	if w.trace.on {
		w.trace.line(w, "", "CALM", "%s, down %v", restNames[how], down)
	}
	if w.Knobs.Kept {
		w.awaitCopiers()
	}
	w.settle(how)
	if w.check.Err() != nil {
		return
	}
	w.Stats.Calm++
	w.quiet(how)
	if w.check.Err() == nil && w.Knobs.Apart && how == restStart && w.needs.happens(0.6) {
		w.disturbMember()
		return
	}
	if w.check.Err() == nil && w.Knobs.Kept && w.data.happens(0.7) {
		w.moveAtRest(how)
		return
	}
	if w.check.Err() == nil && w.Knobs.Stranded {
		w.checkStrandedAtRest()
	}
	if w.check.Err() == nil && w.Knobs.Settings && !w.Knobs.Kept && w.settings.happens(0.5) {
		w.loseOwnerAtRest(how)
		return
	}
	if w.check.Err() == nil && !w.Knobs.ByFiles && w.work.happens(0.5) {
		w.relist()
	}
	if w.check.Err() == nil && w.Knobs.Rehearsals {
		w.rehearseAtRest()
	}
}

// lastCrash is the period at the start of a calm in which nodes may still crash and stay down. These
// crashes hit the takeovers by nodes that have just returned.
const lastCrash = 3 * time.Second

// wakeNodes starts the nodes that are down, or crashes some nodes for the rest of the calm.
func (w *World) wakeNodes(how rest) (down []node.Name) {
	for i, a := range w.nodes {
		clear(a.told)
		if a.old {
			w.crash(a)
		}
		if how == restFew && w.work.happens(0.4) {
			at := w.work.upTo(lastCrash)
			if (w.round.number+i)%2 == 0 {
				w.after(0, func() { w.fallAmidTakeover(a, w.now+Time(lastCrash)) })
			} else {
				w.after(at, func() { w.fall(a) })
			}
			down = append(down, a.name)
		}
		w.after(w.work.upTo(500*time.Millisecond), func() { w.boot(a) })
	}
	return down
}

// fall crashes a node that then stays down.
func (w *World) fall(a *simNode) {
	a.held = true
	w.crash(a)
}

// fallAmidTakeover crashes a node as soon as it is the next owner of some app, or at the given time.
// The record must not name the dead node as next owner for ever.
func (w *World) fallAmidTakeover(a *simNode, end Time) {
	if w.now >= end || w.isNext(a) {
		w.fall(a)
		return
	}
	w.after(20*time.Millisecond, func() { w.fallAmidTakeover(a, end) })
}

func (w *World) isNext(a *simNode) bool {
	return slices.ContainsFunc(w.Knobs.Specs, func(s *policy.Spec) bool {
		rec := w.store.register(policy.AppKey(s.App)).asOf(w.now).App
		return rec != nil && rec.Next.Node == a.name
	})
}

// bound is the longest time that an app may need to settle after the faults end. It is the sum of
// lastCrash, three leases, five seconds, the failover timeout, and the app's longest stop and start.
func (w *World) bound(app int) time.Duration {
	d := lastCrash + 3*w.Knobs.leaseMax() + 5*time.Second
	if w.Knobs.BucketLoss || w.Knobs.Rollback || w.Knobs.Corruption {
		d += 4 * w.Knobs.leaseMax() // nodes wait this long before they act on a new bucket or a lost record
	}
	if longest := w.Knobs.freezeMax(); longest > 0 && w.fewAreUp { // such nodes can't tell a pause from a loss
		if d += longest + 3*time.Second; w.Knobs.Voters == 0 { // external servers get time to regroup
			d += min(longest, 45*time.Second)
		}
	} else if longest > 0 { // the head start
		d += max(w.Knobs.leaseMax(), 3*time.Second)
	}
	if w.lacksWitness {
		d += w.Knobs.Leases[0].Grace
	}
	if t := w.Knobs.Specs[app].Timeout; t != policy.Infinite {
		d += time.Duration(t)
	}
	if w.Knobs.Orders {
		d += orderMax + time.Second
	}
	for i, member := range w.Knobs.Apps[:w.Knobs.Together] {
		if i != app && app < w.Knobs.Together {
			d += member.StopMax + member.StartMax
		}
	}
	if w.Knobs.after(app) != nil {
		d += w.bound(app - 1)
	}
	return d + w.Knobs.Apps[app].StopMax + w.Knobs.Apps[app].StartMax
}

func (w *World) boundOfAll() time.Duration {
	d := time.Duration(0)
	for i := range w.Knobs.Specs {
		d = max(d, w.bound(i))
	}
	if t := w.Knobs.Sync.Timeout; w.Knobs.Sync.Defined && t != policy.Infinite {
		d += time.Duration(t)
	}
	return d + w.dataBound()
}

// settle waits for the longest time that the cluster may need to recover, and then checks the apps. It
// does not check earlier, because a cluster that looks settled may still change.
func (w *World) settle(how rest) {
	began, behind := w.now, w.anyBehind()
	w.waitForRest(how)
	if how == restStart && w.Knobs.Apart && w.bringBack() {
		w.waitForRest(how)
	}
	if how == restStart && behind || w.overtaken(how, began) {
		neededWasStopped := slices.ContainsFunc(w.Knobs.Specs, w.needsStoppedApp)
		if w.instructAgain(how); how == restStart && neededWasStopped { // a start is refused until the needed app is started
			w.instructAgain(how)
		}
	}
	if why := w.unsettled(how); why != "" {
		w.check.Fail("I5/I6", "%s, after the last fault (%s)", why, restNames[how])
	} else if why := w.wrongExplanation(how); why != "" {
		w.check.Fail("why", "%s, after the last fault (%s)", why, restNames[how])
	}
	if how == restStart {
		w.checkSwitcher()
		w.checkCalls()
	}
	w.checkBootStarts()
}

func (w *World) instructAgain(how rest) {
	for _, a := range w.nodes {
		clear(a.told)
	}
	w.waitForRest(how)
}

func (w *World) needsStoppedApp(s *policy.Spec) bool {
	needed := w.Knobs.after(slices.Index(w.Knobs.Specs, s))
	return needed != nil && !w.check.Wanted(needed[0])
}

// anyBehind reports whether a node has not read the latest specification yet. Such a node handles a
// start command under the old specification, so the command moves no app.
func (w *World) anyBehind() bool {
	rev := w.store.register(policy.ConfigKey()).asOf(w.now).Rev
	return slices.ContainsFunc(w.nodes, func(a *simNode) bool { return a.pid != 0 && a.heartbeat.Spec < rev })
}

// checkBootStarts checks that an app that was started at boot stays started until a stop command.
func (w *World) checkBootStarts() {
	for _, a := range w.nodes {
		for i, s := range w.Knobs.Specs {
			told := w.Knobs.AutoStart[a.index][i] && !w.Knobs.isJob(s.App) && !w.Knobs.lacks(a.name, i) && a.stops[w.Knobs.headOf(s.App)] == 0
			if told && !w.everStopped[w.Knobs.headOf(s.App)] && a.pid != 0 && a.heartbeat.Phase == machine.PhaseUp && !appHeartbeat(&a.heartbeat, s.App).Started {
				w.check.Fail("I5", "%s has forgotten that it was told to start %s when it booted", a.name, s.App)
			}
		}
	}
}

// overtaken reports whether the commands of this calm must be given again, as a user would do. A delayed
// command from the fault period may have stopped an app, refused a start or changed a node list. A node
// may also have abandoned a stop while all nodes waited after the loss of the bucket.
func (w *World) overtaken(how rest, began Time) bool {
	if how == restStart && w.round.applied > began-w.Knobs.leaseMax() { // some nodes may have read the new specification late
		return true
	}
	for i, s := range w.Knobs.Specs {
		switch st := w.standing(restStart, i); {
		case w.Knobs.head(i) != i:
		case how == restStart && (len(st.Idle)+len(st.Barred) > 0 || !w.check.Wanted(s.App)):
			return true
		case how == restStop && w.check.Wanted(s.App):
			return true
		}
	}
	return false
}

func (w *World) waitForRest(how rest) {
	began, healed := w.now, w.now
	for w.check.Err() == nil && w.now-healed <= w.boundOfAll() {
		if w.instruct(how) || w.hasSetback() {
			healed = w.now
		}
		if healed-began > time.Hour {
			w.check.Fail("I5", "nodes still restart an hour after the last fault")
		}
		forData := w.dataBound()
		w.runUntil(w.now + time.Second)
		if w.dataBound() < forData { // a holder was given up: its successor starts only now, and the holder may get its data and its app back
			healed = w.now
		}
	}
}

// checkCalls checks that every caller got an answer in time.
func (w *World) checkCalls() {
	for _, id := range slices.Sorted(maps.Keys(w.calls)) {
		c := w.calls[id]
		switch waits := c.pid == c.node.pid && !c.alone; {
		case !waits:
			delete(w.calls, id)
		case c.verb == machine.VerbStart && w.nobodyRuns(c.app): // the start waits until the app runs
		case w.now-c.at > w.answerMax():
			w.check.Fail("I5", "%s has not answered call %d (%s)", c.node.name, id, c.verb)
		}
	}
}

// nobodyRuns reports whether no node can run the app.
func (w *World) nobodyRuns(app policy.App) bool {
	i := slices.IndexFunc(w.Knobs.Specs, func(s *policy.Spec) bool { return s.App == app })
	if i >= 0 {
		i = w.Knobs.head(i)
	}
	return i >= 0 && (len(w.standing(restStart, i).Candidates) == 0 || w.awaits(i))
}

// instruct gives the commands of this calm to every node process that has not had them yet. It reports
// whether there was such a process.
func (w *World) instruct(how rest) (told bool) {
	if how != restStart && how != restStop {
		return false
	}
	for _, a := range w.nodes {
		for i, done := range a.told {
			if done || a.pid == 0 || a.heartbeat.Phase != machine.PhaseUp {
				continue
			}
			if a.told[i] = true; w.Knobs.ListMax > 0 && !slices.Contains(w.specOf(w.Knobs.Specs[i]).Nodes(), a.name) {
				continue
			}
			told = true
			w.instructOne(a, how, w.Knobs.Specs[i].App)
			if i == 0 && w.Knobs.Local {
				w.instructOne(a, how, switcher)
			}
		}
	}
	return told
}

func (w *World) instructOne(a *simNode, how rest, app policy.App) {
	if how == restStop {
		w.command(a, machine.Command{Verb: machine.VerbStop, App: app, All: true})
		return
	}
	w.command(a, machine.Command{Verb: machine.VerbPermit, App: app, Permitted: true})
	w.command(a, machine.Command{Verb: machine.VerbStart, App: app, By: "an operator"})
}

func (w *World) unsettled(how rest) string {
	for i, s := range w.Knobs.Specs {
		if why := w.unsettledApp(how, i, s.App); why != "" {
			return fmt.Sprintf("%s: %s", s.App, why)
		}
	}
	return ""
}

func (w *World) unsettledApp(how rest, i int, app policy.App) string {
	if why := w.wrongIdleness(app); why != "" {
		return why
	}
	if w.Knobs.isJob(app) {
		return w.strayJob(how, i)
	}
	if w.Knobs.head(i) != i {
		return w.apart(app)
	}
	if how == restStop && w.anyUp() {
		return w.check.Stopped(app)
	}
	if w.awaits(i) {
		return ""
	}
	st := w.standing(how, i)
	if how == restStart {
		if len(st.Idle)+len(st.Barred) > 0 {
			return fmt.Sprintf("all were permitted and told to start it, but %v have not, %v may not", st.Idle, st.Barred)
		}
		if len(st.Candidates) > 0 && !w.check.Wanted(app) {
			return "all nodes were told to start it, but it is not to run"
		}
	}
	return w.check.Converged(app, st)
}

func (w *World) anyUp() bool {
	for _, a := range w.nodes {
		if a.pid != 0 && a.heartbeat.Phase == machine.PhaseUp {
			return true
		}
	}
	return false
}

// standing collects the state of app i that each node reports in its heartbeat.
func (w *World) standing(how rest, i int) checkers.Standing {
	s := w.specOf(w.Knobs.Specs[i])
	st := checkers.Standing{Spec: s, Moved: w.moved[i], Returned: how == restStart}
	nodes := s.Nodes()
	rec := w.store.register(policy.AppKey(s.App)).asOf(w.now).App
	if rec != nil && !slices.Contains(nodes, rec.Owner.Node) {
		if a := w.nodeOf(rec.Owner.Node); a != nil && a.heartbeat.Session == rec.Owner.Session {
			nodes = append(nodes, a.name) // a node that was removed from the list keeps the app that it runs
		}
	}
	for _, n := range nodes {
		a := w.nodeOf(n)
		if a.pid == 0 || a.heartbeat.Phase != machine.PhaseUp {
			continue
		}
		if w.differsOn(n, s.App) {
			st.Differing = append(st.Differing, n)
		}
		b := appHeartbeat(&a.heartbeat, s.App)
		if b.PassedOver {
			st.PassedOver = append(st.PassedOver, n)
		}
		switch {
		case w.Knobs.lacks(a.name, i) || b.Unable == status.StandingDisk || b.Unable == status.StandingNoRecords: // the node can't run the app
		case w.dataBars(a, s.App), w.stateBars(a, s.App):
		case b.Unable != "":
			st.Barred = append(st.Barred, n)
		case b.Started && a.heartbeat.Session != "":
			st.Candidates = append(st.Candidates, n)
		case !b.Started:
			st.Idle = append(st.Idle, n)
		}
	}
	return st
}

// specOf returns the current specification of an app, given its initial one.
func (w *World) specOf(s *policy.Spec) *policy.Spec {
	if rec := w.store.register(policy.ConfigKey()).asOf(w.now).Config; rec != nil {
		return rec.Spec(s.App)
	}
	return s
}

func appHeartbeat(b *machine.Heartbeat, app policy.App) machine.AppHeartbeat {
	if i, found := findApp(b.Apps, app); found {
		return b.Apps[i]
	}
	return machine.AppHeartbeat{}
}

// quiet checks that a settled cluster stays as it is: nobody starts or moves an app or writes a
// record.
func (w *World) quiet(how rest) {
	starts, writes := w.Stats.Starts, w.round.written
	began := w.now
	if w.triesAgain() {
		w.checkExpiry()
		return // the node may retry the failed start at any time in the next ten minutes
	}
	w.runUntil(w.now + w.Knobs.leaseMax() + 3*time.Second)
	w.check.Sweep()
	switch {
	case w.check.Err() != nil:
	case w.Stats.Starts != starts:
		w.check.Fail("I6", "an app was started in a cluster at rest since %v (%s)", began, restNames[how])
	case w.round.written > writes && w.round.written > began:
		w.check.Fail("I6", "a record was written in a cluster at rest since %v (%s)", began, restNames[how])
	}
	if why := w.unsettled(how); why != "" {
		w.check.Fail("I6", "%s, after rest since %v (%s)", why, began, restNames[how])
	}
}

// triesAgain reports whether a node will try again to start an app, because the last start failed
// there.
func (w *World) triesAgain() bool {
	hasEndedNodes := func(s *policy.Spec) bool { return !w.check.Wanted(s.App) && len(w.appRecord(s.App).Ended) > 0 }
	if w.Knobs.Copies && slices.ContainsFunc(w.Knobs.Specs, hasEndedNodes) { // the start from the boot waits for some minutes
		return true
	}
	return slices.ContainsFunc(w.nodes, func(a *simNode) bool {
		return a.pid != 0 && slices.ContainsFunc(a.heartbeat.Apps, func(b machine.AppHeartbeat) bool { return b.Unable == status.StandingFailed })
	})
}

// relist changes the node lists of the apps in a settled cluster, and checks that no running app moves
//
func (w *World) relist() {
	runs, began := w.allRuns(), w.now
	if last := len(w.Knobs.Specs) - 1; w.awaits(last) { // a delayed takeover may go on
		runs = slices.DeleteFunc(runs, func(r *run) bool { return r.app == w.Knobs.Specs[last].App })
	}
	before := w.specOf(w.Knobs.Specs[0]).Groups
	sameSet := func(a, b []node.Name) bool {
		return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
	}
	w.command(pick(w.work, w.nodes...), machine.Command{Verb: machine.VerbConfig, Apply: w.specification(w.switched())})
	w.runUntil(w.now + w.Knobs.leaseMax() + 3*time.Second)
	if len(runs) > 0 && !slices.EqualFunc(before, w.specOf(w.Knobs.Specs[0]).Groups, sameSet) {
		w.Stats.Relisted++
	}
	for _, r := range runs {
		if r.gone {
			w.check.Fail("I6", "%s was stopped on %s by the lists applied at %v", r.app, r.node.name, began)
		}
	}
}
