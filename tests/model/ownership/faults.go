package ownership

// faults adds the steps in which a running node fails.
func (t *turn) faults() {
	if t.now.Left.Faults == 0 {
		return
	}
	a := &t.Process
	if t.Former.Session == 0 {
		s, _ := t.fault("the process of %v is killed", t.id)
		t.kill(s, t.id)
	}
	if a.Session != 0 {
		t.fence()
	}
	if a.Warden {
		_, n := t.fault("the warden of %v is killed", t.id)
		n.Process.Warden = false
	}
	if a.App != None {
		t.appEnds()
	}
	if a.Session != 0 && !a.Banned {
		_, n := t.fault("%v loses the permission to run the app", t.id)
		n.Process.Banned = true
	}
}

// kill ends a node process. Its warden and its app are left behind.
func (m *Model) kill(s *State, id ID) {
	n := &s.Nodes[id]
	a := n.Process
	n.Process = Process{}
	if a.Request.Kind != NoRequest {
		n.Late = a.Request
	}
	m.sessionEnded(s, id)
	if a.Session != 0 {
		n.Former = Former{Session: a.Session, App: a.App, Warden: a.Warden}
		if !a.Warden && m.Flaw != AppOutlivesBoth {
			n.Former.App = None // the kernel kills the app with its parent
		}
	}
}

// fence adds the step in which the session's deadline passes. The node kills its app. If the node is
// frozen, the warden kills the node and the app.
func (t *turn) fence() {
	s, n := t.fault("%v could not renew its session in time, and kills its app", t.id)
	a := &n.Process
	n.SessionRecord.State = Lapsed
	if a.Request.Kind != NoRequest && n.Late.Kind == NoRequest {
		n.Late = a.Request
	}
	a.loseSession()
	a.Phase, a.Fenced = Up, true
	t.sessionEnded(s, t.id)
	if t.Flaw == StartsAfterFence {
		a.Answer = t.Process.Answer
	}
	if t.Process.Warden && t.Former.Session == 0 {
		s, n := t.fault("%v stands still until its deadline, and its warden kills node process and app", t.id)
		t.kill(s, t.id)
		n.SessionRecord.State, n.Former.App, n.Former.Proof = Lapsed, None, Gone
	}
	if t.Process.Warden && t.Flaw == SparesNodeProcess {
		s, n := t.fault("%v loses the connection to its warden, which kills the app and certifies a death", t.id)
		n.Process.App, n.Process.Warden = None, false
		t.endSession(s, t.id)
	}
}

// appEnds adds the ways in which the app ends by itself.
func (t *turn) appEnds() {
	owns := t.Process.Claim != NoClaim
	if !t.Temporary {
		_, n := t.fault("the app crashes on %v", t.id)
		n.Process.App = None
	}
	_, n := t.fault("the app can't be started on %v", t.id)
	a := &n.Process
	a.App, a.Failed, a.Start = None, true, NoCall
	if owns {
		a.Claim = GaveUp
		if a.First {
			a.Claim = Finished
		}
	}
	if !owns || !t.Temporary && a.Phase == Closing {
		return
	}
	_, n = t.fault("the app ends by itself on %v", t.id)
	a = &n.Process
	a.App, a.Start, a.Claim = None, NoCall, Finished
	if !t.Temporary {
		a.Claim, a.Phase = GaveUp, Closing // the node shuts down when the app ends
	}
}
