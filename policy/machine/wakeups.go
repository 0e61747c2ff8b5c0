package machine

// When must the machine decide again, although no input has come? A question whose answer will change says so to the
// collector of the facts. The machine hands its wakeups over as the collector, but only while it decides. At all other
// times there is none, and the display never has one. No question reads the collector, so the answers are the same.

// wakeups has what the answers to the machine's questions depend on. Its methods do nothing if it is nil.
type wakeups struct {
	at     Instant // the earliest time at which an answer of this round changes
	forApp Instant // the same for the answers about the app that is being decided; 0: none

	onChange  bool    // an answer depends on the mirror's next change, even if that is only a renewal
	calmUntil Instant // an answer depends on the end of all pulses, so this node lets nobody rest before this time
}

func (m *Machine) collectWakeups() { m.collector = &m.wakeups }

func (m *Machine) ignoreWakeups() { m.collector = nil }

func (w *wakeups) awaitTime(at Instant) {
	if w != nil {
		w.at = min(w.at, at)
	}
}

func (w *wakeups) awaitTimeForApp(at Instant) {
	if w != nil {
		w.forApp = earlier(w.forApp, at)
	}
}

func (w *wakeups) awaitChange() {
	if w != nil {
		w.onChange = true
	}
}

func (w *wakeups) awaitCalm(until Instant) {
	if w != nil {
		w.calmUntil = max(w.calmUntil, until)
	}
}

// passed reports whether the time has come. If not, it tells the collector.
func (m *facts) passed(at Instant) bool {
	if m.now < at {
		m.collector.awaitTimeForApp(at)
	}
	return m.basisPassed(at)
}

// basisPassed is like passed, for a time that changes the basis. No app stays on the agenda for such a time.
func (m *facts) basisPassed(at Instant) bool {
	if m.now < at {
		m.collector.awaitTime(at)
	}
	return m.now >= at
}
