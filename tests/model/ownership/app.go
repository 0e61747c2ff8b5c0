package ownership

// mayRun reports whether the app may run on this node.
func (a *Process) mayRun() bool { return a.Phase == Up && a.Started && !a.Failed && !a.Banned }

// idle reports whether the node has no request in flight. A node sends one request at a time.
func (a *Process) idle() bool { return a.Request.Kind == NoRequest && a.Answer == None }

// answer adds the step in which the answer to a claim arrives. Only then may the node start the app.
func (t *turn) answer() {
	a := &t.Process
	switch {
	case a.Answer == None:
		return
	case a.Phase == Closing && t.Flaw != StartsAfterClose:
		_, n := t.step("%v learns that it owns the app, but the node is ending", t.id)
		n.Process.Answer = None
	case !a.Started || a.Failed || a.Banned:
		_, n := t.step("%v learns that it owns the app, but may not run it any more", t.id)
		n.Process.Answer, n.Process.Claim = None, GaveUp
	default:
		s, n := t.step("%v learns that it owns the app, and starts it", t.id)
		n.Process.Answer, n.Process.Claim = None, Owns
		t.start(s, t.id, a.Answer)
	}
	if t.now.Left.Slow > 0 {
		s, n := t.chance("the answer to the claim of %v is lost", t.id)
		s.Left.Slow--
		n.Process.Answer = None
	}
}

// start starts the app on a node under the given claim.
func (m *Model) start(s *State, id ID, by Right) {
	if s.App.Ran {
		m.breach(s, EpochsGrow)
	}
	if by != Current || !s.owns(id) {
		m.breach(s, StartsByClaim)
	}
	s.Nodes[id].Process.App, s.App.Ran = by, s.App.Ran || by == Current
}

// startedAnew reports whether the app was stopped and started again since it was last
// claimed.
func (t *turn) startedAnew() bool { return t.now.App.First != Claimed && t.Flaw != IgnoresNewStart }

// mustStop reports whether the owner has to stop the app.
func (t *turn) mustStop() bool {
	a, next := &t.Process, t.now.App.Next
	unwanted := t.now.App.Want != Run || t.startedAnew()
	forbidden := a.Phase == Closing || a.Banned || !a.Started && !a.Stop
	handsOver := !next.empty() && !t.now.isNext(t.id) && !t.ended(t.now, next)
	return unwanted || forbidden || handsOver
}

// obey adds the steps in which a node reacts to the app's record.
func (t *turn) obey() {
	a, owns := &t.Process, t.now.owns(t.id)
	if a.Claim != NoClaim && !owns {
		_, n := t.step("%v reads that it does not own the app any more, and kills it", t.id)
		n.Process.App, n.Process.Claim, n.Process.First = None, NoClaim, false
	}
	if a.Claim == Owns && owns && t.mustStop() && t.Flaw != ReleasesBeforeGone {
		_, n := t.step("%v stops the app, and sees it gone", t.id)
		n.Process.App, n.Process.Claim = None, GaveUp
	}
	if a.Claim == Owns && a.App == None && a.mayRun() {
		s, n := t.step("%v starts the app again", t.id)
		n.Process.App = Current
		if !owns {
			t.breach(s, StartsByClaim)
		}
	}
}

// forgetFailure adds the step in which a node forgets its failed start after a new start command.
func (t *turn) forgetFailure() {
	a := &t.Process
	if a.Failed && a.Claim == NoClaim && a.idle() && t.now.App.First != Claimed && t.Flaw != WaitsForFailed {
		_, n := t.step("%v reads of a new start, and forgets that the app has failed there", t.id)
		n.Process.Failed = false
	}
}

// ask adds the requests that a node sends.
func (t *turn) ask() {
	a, app := &t.Process, &t.now.App
	if !a.idle() {
		return
	}
	if a.Phase == Closing && (a.App == None || t.Flaw == ClosesBeforeGone) {
		t.send(CloseSession)
	}
	if app.Want == NoRecord {
		if a.Started {
			t.send(CreateApp)
		}
		return
	}
	owns := t.now.owns(t.id)
	if a.Stop && app.Want == Run && (owns || t.StopEverywhere || t.Flaw == StopsInTwoWrites) {
		t.send(StopApp)
	}
	if a.Start != NoCall && (app.Want == Stopped || t.Late.Kind == StopApp) {
		t.send(StartApp)
	}
	if owns {
		t.release()
	}
	t.clearNext()
	if a.mayRun() && app.Want == Run && a.Claim == NoClaim && a.App == None {
		t.claim()
		t.askOwner()
	}
}

// release adds the step in which the owner releases the app after the instance is gone. The owner first
// writes a pending stop command to the record. Otherwise another node would start the app.
func (t *turn) release() {
	a, app := &t.Process, &t.now.App
	if t.Flaw == ReleasesBeforeGone && a.Claim == Owns && t.mustStop() {
		t.send(ReleaseApp)
	}
	gone := a.Claim == GaveUp || a.Claim == Finished
	unused := a.Claim == NoClaim && (!a.mayRun() || app.Want != Run || t.startedAnew())
	if a.App != None || !gone && !unused || a.Stop && app.Want == Run {
		return
	}
	finished := a.Claim == Finished && (app.First == Claimed || t.Flaw == ExitCancelsStart)
	lastFailure := a.Failed && app.First == Claimed && t.Flaw == FailureIsWritten && !t.candidateBefore(maxNodes)
	if app.Want == Run && (finished || lastFailure) {
		t.send(ReleaseForGood)
	} else {
		t.send(ReleaseApp)
	}
}

// clearNext adds the steps that clear Record.Next. The owner removes a dead node, and a node that can't
// run the app removes itself.
func (t *turn) clearNext() {
	a, app, next := &t.Process, &t.now.App, t.now.isNext(t.id)
	if t.now.owns(t.id) && a.Claim != NoClaim && !next && t.ended(t.now, app.Next) && t.Flaw != DeadNextStays {
		t.send(ClearNext)
	}
	if next && a.Claim == NoClaim && a.App == None && (!a.mayRun() || app.Want != Run) && t.Flaw != OwnNextStays {
		t.send(ClearNext)
	}
}
