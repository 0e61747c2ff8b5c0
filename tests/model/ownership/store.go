package ownership

// Request is a write that a node asks of the store. The store accepts it only if the
// record was not written since the node read it. So a request is dropped as soon as
// somebody else writes the record.
type Request struct {
	Kind    Kind
	Session Session // the session in which the request was sent
}

// Kind is what a request does. The codes in parentheses are rows of docs/dev/protocol.md.
type Kind uint8

// Kinds of requests.
const (
	NoRequest      Kind = iota
	CloseSession        // the node ends its session (S5)
	CreateApp           // creates the app's record (A0)
	ClaimApp            // the node becomes the owner (A1)
	ReleaseApp          // the owner gives the app up (A3)
	ReleaseForGood      // releases an app that has ended by itself (A3)
	AskForApp           // the node asks to take over (A4)
	ClearNext           // removes a request to take over (A5, A6)
	StopApp             // records a stop command (A11)
	StartApp            // records a start command (A11)
)

func (k Kind) String() string {
	return [...]string{
		CloseSession:   "closes its session",
		CreateApp:      "writes the first record of the app",
		ClaimApp:       "claims the app",
		ReleaseApp:     "releases the app",
		ReleaseForGood: "releases the app and marks it as stopped",
		AskForApp:      "asks the owner to hand over the app",
		ClearNext:      "removes the next node from the record",
		StopApp:        "marks the app as stopped",
		StartApp:       "marks the app as started",
	}[k]
}

// send adds the steps for sending a request. The store accepts the request at once, or the request is
// delayed.
func (t *turn) send(k Kind) {
	r := Request{k, t.Process.Session}
	s, _ := t.step("%v %v", t.id, k)
	t.answered(s, t.id, r)
	t.sendSlowly(r)
}

func (t *turn) sendSlowly(r Request) {
	if t.now.Left.Slow > 0 {
		s, n := t.chance("%v %v, but the request is slow", t.id, r.Kind)
		s.Left.Slow--
		n.Process.Request = r
	}
}

// network adds the steps for requests that are in flight.
func (t *turn) network() {
	if r := t.Process.Request; r.Kind != NoRequest {
		s, n := t.step("the store accepts the slow request: %v %v", t.id, r.Kind)
		n.Process.Request = Request{}
		t.answered(s, t.id, r)
		if t.Late.Kind == NoRequest {
			t.giveUp(r)
		}
	}
	if r := t.Late; r.Kind != NoRequest {
		s, n := t.step("the store accepts a request that was given up: %v %v", t.id, r.Kind)
		n.Late = Request{}
		t.write(s, t.id, r)
		_, n = t.chance("the request that %v has given up is lost", t.id)
		n.Late = Request{}
	}
}

// giveUp adds the step in which the node stops waiting for an answer. The node does not know whether the
// store has accepted the request, or still will.
func (t *turn) giveUp(r Request) {
	s, n := t.chance("%v waits no longer for an answer: the outcome is unknown", t.id)
	n.Late, n.Process.Request = r, Request{}
	switch {
	case r.Kind == CloseSession:
		t.kill(s, t.id)
	case r.Kind == ReleaseApp && t.Flaw == RestartsAfterRelease && s.owns(t.id):
		n.Process.Claim = Owns
	case r.Kind == ClaimApp && t.Flaw == UnknownClaimCounts:
		n.Process.Claim = Owns
		t.start(s, t.id, Outdated)
	}
}

// answered applies a request and informs its sender. Only the answer to a claim is delayed, because no
// other answer allows a start.
func (m *Model) answered(s *State, id ID, r Request) {
	m.write(s, id, r)
	a := &s.Nodes[id].Process
	switch r.Kind {
	case ClaimApp:
		a.Answer = Current
	case CloseSession:
		if m.Flaw != ClosesBeforeGone {
			*a = Process{}
			m.sessionEnded(s, id)
		}
	case ReleaseApp, ReleaseForGood:
		a.Claim, a.First = NoClaim, false
		if m.Flaw == ReleasesBeforeGone {
			a.Claim = GaveUp
		}
	case StopApp:
		a.Stop = false
	case StartApp:
		a.Start = NoCall
	case AskForApp:
		a.Asked = true
	}
}

// write applies a node's request to the record.
func (m *Model) write(s *State, id ID, r Request) {
	app := &s.App
	switch r.Kind {
	case CloseSession:
		m.endSession(s, id)
		return
	case CreateApp:
		app.Want, app.First = Run, WaitForBetter
	case ClaimApp:
		m.writeClaim(s, id, r.Session)
	case ReleaseApp:
		app.Owner = Slot{}
	case ReleaseForGood:
		m.writeEnd(s, id)
	case AskForApp:
		app.Next = Slot{id, r.Session}
	case ClearNext:
		app.Next = Slot{}
	case StopApp:
		app.Want, app.First, app.Next = Stopped, Claimed, Slot{}
	case StartApp:
		if app.Want == Stopped {
			app.First = WaitForBetter
			if s.Nodes[id].Process.Start == StartAgain && m.Flaw != EveryStartWaits {
				app.First = Go
			}
		}
		app.Want, app.Exited = Run, false
	}
	m.appWritten(s)
}

// writeClaim makes a node the owner.
func (m *Model) writeClaim(s *State, id ID, session Session) {
	a, app := &s.Nodes[id].Process, &s.App
	if app.Exited {
		m.breach(s, ExitIsFinal)
	}
	if app.First != Claimed {
		a.First = m.Temporary
	} else if app.Owner.empty() || app.Owner.Node != id {
		a.First = false
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.Process.App.outdate()
		n.Process.Answer.outdate()
		n.Former.App.outdate()
	}
	app.Owner, app.Ran = Slot{id, session}, false
	if m.Flaw != ClaimKeepsFirst {
		app.First = Claimed
	}
	if m.Flaw != ClaimKeepsNext {
		app.Next = Slot{}
	}
}

// outdate marks the right as outdated after a newer claim.
func (r *Right) outdate() {
	if *r == Current {
		*r = Outdated
	}
}

// writeEnd releases an app that has ended by itself. The app runs again when somebody starts it.
func (m *Model) writeEnd(s *State, id ID) {
	app := &s.App
	if app.First != Claimed {
		m.breach(s, StartsAreKept)
	}
	*app = Record{Want: Stopped, Ran: app.Ran, Exited: m.Temporary}
	switch m.Flaw {
	case StopsInTwoWrites:
		app.Want, s.Nodes[id].Process.Stop = Run, true
	case FailureIsWritten:
		for i := range s.Nodes {
			if a := &s.Nodes[i].Process; a.Phase == Up && a.Started && !a.Failed {
				m.breach(s, StartsAreKept)
			}
		}
	}
}

// appWritten drops the requests that expect an older revision of the app's record.
func (m *Model) appWritten(s *State) {
	s.TimeoutOver = false
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for _, r := range []*Request{&n.Process.Request, &n.Late} {
			overwrites := r.Kind == ClaimApp && m.Flaw == ClaimOverwrites || r.Kind == ReleaseApp && m.Flaw == ReleaseOverwrites
			if r.Kind != CloseSession && !overwrites {
				*r = Request{}
			}
		}
	}
}

// sessionWritten drops the requests that expect an older revision of a node's record.
func (m *Model) sessionWritten(s *State, id ID) {
	n := &s.Nodes[id]
	for _, r := range []*Request{&n.Process.Request, &n.Late} {
		if r.Kind == CloseSession {
			*r = Request{}
		}
	}
	if n.Former.Proof == Certified && m.Flaw != ProofOverwrites {
		n.Former.Proof = Gone
	}
}
