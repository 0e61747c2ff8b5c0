package ownership

// tidy clears fields that no longer matter, so that equivalent states compare equal.
func (m *Model) tidy(s *State) {
	for i := range m.Nodes {
		n := &s.Nodes[i]
		f, a := &n.Former, &n.Process
		if f.Proof == Gone && f.App == None && (f.Session != n.SessionRecord.Session || !n.SessionRecord.live()) && m.Flaw != CertifiesAnySession {
			*f = Former{}
		}
		if a.Start != NoCall && a.Request.Kind != StartApp && n.Late.Kind != StopApp && (s.App.Want == Run || a.Failed) {
			a.Start = NoCall
		}
		if a.Stop && a.Request.Kind != StopApp && (s.App.Want == Stopped || !m.StopEverywhere && m.Flaw != StopsInTwoWrites && !s.owns(ID(i))) {
			a.Stop = false
		}
		if s.App.First != WaitForBetter {
			a.Skips = 0
		}
		if m.Flaw != StartsOnAsk {
			a.Asked = false
		}
	}
}
