package lease

// stuck adds the step in which the node is killed, at its deadline or earlier, and its app survives
// SIGKILL. The warden feeds the watchdog until the deadline.
func (t *turn) stuck() {
	if t.Reset > 0 && t.App != None {
		_, n := t.chance("the process of %v is killed, and its app is stuck", t.id)
		n.giveUp()
		*n = Node{Live: n.Live, Late: n.Late, Mode: Down, Age: t.Fence + 1, ResetIn: t.Fence + t.Reset - t.Age}
	}
	if t.ResetIn > 0 && t.Flaw == RestartFeeds {
		_, n := t.chance("%v starts again, and feeds the watchdog", t.id)
		n.ResetIn = t.Fence + t.Reset
	}
}
