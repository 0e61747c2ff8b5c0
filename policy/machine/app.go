package machine

// app is everything that this node knows about one app, and what it still has to do.
type app struct {
	AppConfig
	dropped         bool // no longer in the specification: counts as not loaded
	startsIfApplied bool // dropped although the node was told to start it at boot
	local

	recordState // what the app's record says
	epochs
	commands // what this node was told
	takeover
	failure

	claim        *claim
	run          *run
	firstAttempt bool // this node makes the first start since the app was started again, and that start is not complete
	crashes      crashes

	silence    silence    // of the owner
	firstStart firstStart // for whom this node waits
	yielding   yielding
	alarms     alarms
}

// decideApps goes through the apps in name order. Where it places one app counts when it places the
// next.
func (m *Machine) decideApps() {
	for _, a := range m.apps {
		if a.Spec == nil {
			m.decideLocal(a)
			if a.Spec == nil {
				continue
			}
		}
		m.reconsider(a)
		m.supervise(a)
		m.decideApp(a)
	}
}

// decideApp sends at most one write. Which one depends on the record.
func (m *Machine) decideApp(a *app) {
	a.firstStart.waits, a.firstStart.node = false, "" // mayClaim may set them again
	m.watchOwner(a)
	m.endForgotten(a)
	m.noteBroken(a)
	m.recallFailure(a)
	m.sayRetry(a)
	m.decideIntent(a)
	m.drive(&a.cellState)
	m.forgetClaim(a)
	m.startOwned(a)
	if a.req != nil || !m.passed(a.hold) {
		return
	}
	if m.unrecorded(a) {
		m.reassert(a)
		return
	}
	if !m.mayWriteApps() || m.queue.full() {
		return
	}
	switch rec := a.rec; {
	case rec == nil:
		m.decideMissing(a)
	case a.order == orderStop:
		m.requestStop(a)
	case a.order.starts() && !m.overHere(a):
		m.requestStart(a)
	case m.outdated(a):
		m.reassert(a)
	case m.mine(rec.Owner):
		m.decideOwned(a)
	case m.mine(rec.Next):
		m.decideAsked(a)
	case m.mayClaim(a):
		m.sendClaim(a)
	default:
		m.decideTakeover(a)
	}
}

// mayWriteApps reports whether this node may change the records of apps.
func (m *Machine) mayWriteApps() bool {
	return m.session.valid(m.now) && !m.session.bucketGone && m.mayWrite() && m.life == lifeUp && m.spec.settled()
}

// forgetClaim drops a claim that the record no longer names, once no instance needs it. The answer
// to the write that ended the claim may have been lost.
func (m *Machine) forgetClaim(a *app) {
	if a.run == nil && a.req == nil && a.rec != nil && !a.ownsByClaim(m) {
		a.claim = nil
	}
}

func (m *Machine) dropClaim(a *app, why string) {
	a.claim, a.firstAttempt = nil, false
	if a.req != nil {
		m.forget(a.req)
	}
	m.kill(a, why)
}

func (m *Machine) killAll(why string) {
	for _, a := range m.apps {
		m.kill(a, why)
	}
}
