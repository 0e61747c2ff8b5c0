package ownership

// commands adds the steps for operator commands.
func (t *turn) commands() {
	a := &t.Process
	if t.now.Left.Starts > 0 && a.Phase == Up && (!a.Started || a.Failed || t.now.App.Want == Stopped) {
		s, n := t.chance("somebody starts the app on %v", t.id)
		s.Left.Starts--
		n.Process.Start = StartHere
		if a.Started {
			n.Process.Start = StartAgain
		}
		n.Process.Started, n.Process.Failed, n.Process.Stop = true, false, false
	}
	if t.now.Left.Stops > 0 && a.Started {
		s, n := t.chance("somebody stops the app on %v", t.id)
		s.Left.Stops--
		n.Process.Started, n.Process.Start, n.Process.Failed = false, NoCall, false
		n.Process.Stop = a.Claim != NoClaim || t.StopEverywhere && t.now.App.Want != NoRecord
	}
	if t.now.Left.Closes > 0 && a.Phase == Up && a.Session != 0 {
		s, n := t.chance("%v is told to end", t.id)
		s.Left.Closes--
		n.Process.Phase = Closing
	}
}

// restart adds the step in which an operator restarts the node without starting the app.
func (t *turn) restart() {
	_, n := t.chance("%v is started again, without the app", t.id)
	n.Process.Phase, n.Process.Warden = Up, true
}
