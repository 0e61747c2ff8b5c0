package ownership

// wrongStarts adds starts that only a flawed protocol allows.
func (t *turn) wrongStarts() {
	a, app, next := &t.Process, &t.now.App, t.now.isNext(t.id)
	if t.Flaw == StartsAfterClose && a.Phase == Closing && a.App == None && a.Answer != None && t.SessionRecord.live() {
		s, _ := t.step("%v closes its session, with a claim unanswered", t.id)
		t.endSession(s, t.id)
	}
	if a.Claim != NoClaim || a.App != None || !a.idle() || !a.mayRun() {
		return
	}
	if t.Flaw == TrustsReadClaim && t.now.owns(t.id) && app.Want == Run && app.First == Claimed {
		s, n := t.step("%v reads that it owns the app, and starts it", t.id)
		n.Process.Claim = Owns
		t.start(s, t.id, Current)
	}
	if t.Flaw == StartsOnStopping && next || t.Flaw == StartsOnRelease && next && app.Owner.empty() ||
		t.Flaw == StartsOnAsk && a.Asked && app.Owner.empty() {
		s, n := t.step("%v starts the app without a claim", t.id)
		t.start(s, t.id, Outdated)
		n.Process.Asked = false
	}
}
