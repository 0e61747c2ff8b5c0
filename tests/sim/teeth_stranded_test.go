package sim

// strandedTeeth break the rules for state that nobody copies, and for the first data.
var strandedTeeth = []tooth{
	{name: "stranded: a lost holder is given up", by: "T1", also: "I5|I6|why", stranded: true, edits: []edit{
		{inMachine + "holder.go", "p.Stranded = h.isProven()", ""},
	}},
	{name: "stranded: a question holds no app", by: "T4", also: "I5|I6|why", stranded: true, edits: []edit{
		{inMachine + "stranded.go", "case a.rec.Unfiled.Has(a.lastNode()):", "case false:"},
	}},
	{name: "stranded: a question takes the failover away", pkg: "tests/machinetest", by: "TestAQuestionCostsNoFailover", edits: []edit{
		{inMachine + "holder.go", "p.Stranded = h.isProven()", "p.Stranded = h.isStranded"},
	}},
	{name: "stranded: a release forgets the last look", by: "T2", stranded: true, edits: []edit{
		{inMachine + "owner.go", "a.noteState(rec)\n\tm.handBack", "m.handBack"},
	}},
	{name: "stranded: only a release tells of it", by: "T3", stranded: true, edits: []edit{
		{inMachine + "app.go", "case a.hasNewsOfState() &&", "case false &&"},
	}},
	{name: "stranded: the owner of a head claims any follower", pkg: "tests/machinetest", by: "TestAGroupGoesBackIfAFollowersStateIsReadLate", edits: []edit{
		{inMachine + "holder.go", "n == m.cfg.Self && m.lacksStateOfFollower(a)", "false"},
	}},
	{name: "stranded: a follower ignores an accepted loss", pkg: "tests/machinetest", by: "TestAnOperatorMayGiveAFollowersStateUp", edits: []edit{
		{inMachine + "stranded.go", " && !m.givesUp(h, m.cfg.Self)", ""},
	}},
	{name: "stranded: a copy of other data counts", pkg: "tests/machinetest", by: "TestCopiesDoNotCarryStrandedState", edits: []edit{
		{fileCopies, "if h.isStranded || owner == n", "if owner == n"},
	}},
	{name: "stranded: the last owner ignores an acceptance", pkg: "tests/machinetest", by: "TestAnOperatorMayGiveStrandedStateUp", edits: []edit{
		{inMachine + "stranded.go", " && !a.rec.Stranded.Accepted", ""},
	}},
	{name: "stranded: the list chooses the first data", pkg: "tests/machinetest", by: "TestTheListDoesNotChooseTheFirstData", edits: []edit{
		{"policy/appdata/report.go", "state == Fit && r.First.Known", "false"},
	}},
}
