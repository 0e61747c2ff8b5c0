package ownership

// warden adds the steps after a node process was killed. The warden kills the app, waits until it is
// gone, and writes the proof of death. If the warden is dead as well, the next node process on the
// host does this before it registers.
func (t *turn) warden() {
	f := &t.Former
	if f.Session == 0 {
		return
	}
	sameHost := t.Process.Phase != Down && t.Process.Session == 0
	if f.Warden || sameHost {
		t.confirm()
		confirmed := f.Proof == Gone || f.Proof == Open && (t.Flaw == CertifiesBeforeKill || t.Flaw == CertifiesByPid && sameHost)
		if confirmed && t.SessionRecord.live() && (f.Session == t.SessionRecord.Session || t.Flaw == CertifiesAnySession) {
			t.certify()
		}
	}
	if f.Proof == Certified {
		s, n := t.step("the store accepts the slow proof of death of %v", t.id)
		n.Former.Proof = Gone
		if n.SessionRecord.live() {
			t.endSession(s, t.id)
		}
		_, n = t.chance("the proof of death of %v is lost", t.id)
		n.Former.Proof = Gone
	}
	if f.Warden && t.now.Left.Faults > 0 {
		_, n := t.fault("the warden of the dead process of %v dies, too", t.id)
		n.Former.Warden = false
		if t.Flaw != AppOutlivesBoth {
			n.Former.App = None // the kernel kills the app with its parent
		}
	}
}

// confirm adds the step that kills the remaining app processes and confirms that they are gone.
func (t *turn) confirm() {
	if t.Former.Proof != Open {
		return
	}
	_, n := t.step("what the former process of %v has left behind is killed, and seen gone", t.id)
	n.Former.App, n.Former.Proof = None, Gone
	if t.Flaw == KillsKnownGroups && t.Former.App != None {
		_, n := t.chance("what the warden of %v knows is killed, but it did not know the app yet", t.id)
		n.Former.Proof = Gone
	}
}

// certify writes into the node's record that its session is dead.
func (t *turn) certify() {
	s, _ := t.step("the death of the former process of %v is certified", t.id)
	t.endSession(s, t.id)
	if t.now.Left.Slow > 0 && t.Former.Proof == Gone {
		s, n := t.chance("the proof of death of %v is under way, and slow", t.id)
		s.Left.Slow--
		n.Former.Proof = Certified
	}
}

// newWarden adds the step in which a node process replaces its dead warden.
func (t *turn) newWarden() {
	if !t.Process.Warden {
		_, n := t.step("%v starts a new warden", t.id)
		n.Process.Warden = true
	}
}
