package ownership

// claim adds the step in which a node that can run the app claims it, unless another node should get it.
func (t *turn) claim() {
	app := &t.now.App
	owner, mine := app.Owner, t.now.owns(t.id)
	returned := owner.Node != t.id && t.now.Nodes[owner.Node].Process.Session > owner.Session
	timeout := owner.Node != t.id && !t.now.TimeoutOver && (app.First == Claimed || t.Flaw == StartWaitsForTimeout)
	switch {
	case mine && t.Flaw == OwnClaimIsForeign:
		return
	case !mine && !owner.empty() && (!t.ended(t.now, owner) || timeout || returned && t.Flaw == ReturnStopsFailover):
		return
	}
	r := Request{ClaimApp, t.Process.Session}
	var s *State
	if why := t.exception(); why == "" {
		s, _ = t.step("%v claims the app", t.id)
	} else {
		s, _ = t.chance("%v claims the app, because %v", t.id, why)
	}
	t.answered(s, t.id, r)
	t.sendSlowly(r)
}

// exception says why a node claims the app although another node should get it. The result is empty if
// no other node should.
func (t *turn) exception() string {
	app, next := &t.now.App, t.now.isNext(t.id)
	switch {
	case app.Owner.empty() && !app.Next.empty() && !next && (!t.ended(t.now, app.Next) || t.Flaw == DeadNextStays):
		return "the next node has done nothing for too long"
	case t.awaits(t.now, t.id, t.Flaw),
		(app.Owner.empty() || app.Owner.Node != t.id) && (!next || t.Flaw == IgnoresNext) && t.candidateBefore(t.id):
		return "it has not heard of a better node"
	}
	return ""
}

// candidateBefore reports whether a node with higher priority than the given node can run the app.
func (t *turn) candidateBefore(id ID) bool {
	for i := range id {
		if a := &t.now.Nodes[i].Process; i != t.id && a.mayRun() && a.Session != 0 {
			return true
		}
	}
	return false
}

// awaits reports whether a node must delay the app's first claim, because a better node may still get a
// start command.
func (m *Model) awaits(s *State, id ID, flaw Flaw) bool {
	if s.App.First != WaitForBetter {
		return false
	}
	for i := range id {
		a := &s.Nodes[i].Process
		there := (a.Phase == Up || flaw == WaitsForDead) && (!a.Banned || flaw == WaitsForBanned)
		skipped := s.Nodes[id].Process.Skips.has(i) && flaw != WaitsAgain
		if there && (!a.Started && !a.Failed && !skipped || a.Failed && flaw == WaitsForFailed) {
			return true
		}
	}
	return false
}

// askOwner adds the step in which a node asks the owner to hand over the app. The node must have a
// higher priority, or have got a takeover command.
func (t *turn) askOwner() {
	app := &t.now.App
	if app.Owner.empty() || app.Owner.Node == t.id || t.ended(t.now, app.Owner) || t.startedAnew() {
		return
	}
	free := app.Next.empty() || t.ended(t.now, app.Next) && t.Flaw != DeadNextStays
	better := app.Owner.Node > t.id && (free || app.Next.Node > t.id)
	if better || t.AnyTakeover && !t.now.isNext(t.id) {
		t.send(AskForApp)
	}
}
