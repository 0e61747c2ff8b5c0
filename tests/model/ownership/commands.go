package ownership

// commands adds what people ask for.
func (t *turn) commands() {
	a := &t.Agent
	if t.now.Left.Starts > 0 && a.Phase == Up && (!a.Started || a.Failed || t.now.App.Want == Stopped) {
		s, n := t.chance("somebody starts the app on %v", t.id)
		s.Left.Starts--
		n.Agent.Start = StartHere
		if a.Started {
			n.Agent.Start = StartAgain
		}
		n.Agent.Started, n.Agent.Failed, n.Agent.Stop = true, false, false
	}
	if t.now.Left.Stops > 0 && a.Started {
		s, n := t.chance("somebody stops the app on %v", t.id)
		s.Left.Stops--
		n.Agent.Started, n.Agent.Start, n.Agent.Failed = false, NoCall, false
		n.Agent.Stop = a.Claim != NoClaim || t.StopEverywhere && t.now.App.Want != NoRecord
	}
	if t.now.Left.Closes > 0 && a.Phase == Up && a.Session != 0 {
		s, n := t.chance("%v is told to end", t.id)
		s.Left.Closes--
		n.Agent.Phase = Closing
	}
}

// restart: somebody starts the node again. The app is not started there.
func (t *turn) restart() {
	_, n := t.chance("%v is started again, without the app", t.id)
	n.Agent.Phase, n.Agent.Warden = Up, true
}
