package ownership

// faults adds what can go wrong with a running node.
func (t *turn) faults() {
	if t.now.Left.Faults == 0 {
		return
	}
	a := &t.Agent
	if t.Former.Life == 0 {
		s, _ := t.fault("the agent of %v is killed", t.id)
		t.kill(s, t.id)
	}
	if a.Session != 0 {
		t.fence()
	}
	if a.Warden {
		_, n := t.fault("the warden of %v is killed", t.id)
		n.Agent.Warden = false
	}
	if a.App != None {
		t.appEnds()
	}
	if a.Session != 0 && !a.Banned {
		_, n := t.fault("%v loses the permission to run the app", t.id)
		n.Agent.Banned = true
	}
}

// kill ends a node process. Its warden and its app are left behind.
func (m *Model) kill(s *State, id ID) {
	n := &s.Nodes[id]
	a := n.Agent
	n.Agent = Agent{}
	if a.Request.Kind != NoRequest {
		n.Late = a.Request
	}
	m.sessionEnded(s, id)
	if a.Session != 0 {
		n.Former = Former{Life: a.Session, App: a.App, Warden: a.Warden}
		if !a.Warden && m.Flaw != AppOutlivesBoth {
			n.Former.App = None // the kernel kills the app with its parent
		}
	}
}

// fence: the deadline of the session passes. The node kills its app. If the node is frozen, the warden
// kills both.
func (t *turn) fence() {
	s, n := t.fault("%v could not renew its session in time, and kills its app", t.id)
	a := &n.Agent
	n.Cell.State = Lapsed
	if a.Request.Kind != NoRequest && n.Late.Kind == NoRequest {
		n.Late = a.Request
	}
	a.loseSession()
	a.Phase, a.Fenced = Up, true
	t.sessionEnded(s, t.id)
	if t.Flaw == StartsAfterFence {
		a.Answer = t.Agent.Answer
	}
	if t.Agent.Warden && t.Former.Life == 0 {
		s, n := t.fault("%v stands still until its deadline, and its warden kills agent and app", t.id)
		t.kill(s, t.id)
		n.Cell.State, n.Former.App, n.Former.Proof = Lapsed, None, Gone
	}
	if t.Agent.Warden && t.Flaw == SparesAgent {
		s, n := t.fault("%v loses the connection to its warden, which kills the app and certifies a death", t.id)
		n.Agent.App, n.Agent.Warden = None, false
		t.endSession(s, t.id)
	}
}

// appEnds adds the ways in which the app ends by itself.
func (t *turn) appEnds() {
	owns := t.Agent.Claim != NoClaim
	if !t.Temporary {
		_, n := t.fault("the app crashes on %v", t.id)
		n.Agent.App = None
	}
	_, n := t.fault("the app can't be started on %v", t.id)
	a := &n.Agent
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
	a = &n.Agent
	a.App, a.Start, a.Claim = None, NoCall, Finished
	if !t.Temporary {
		a.Claim, a.Phase = GaveUp, Closing // its node ends with it
	}
}
