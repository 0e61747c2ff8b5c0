package sim

// apartTeeth break the rules for members that need only some of one another.
var apartTeeth = []tooth{
	{name: "apart: a start ignores a halt", by: "N1", also: "I5|I6|why|N5", apart: true, edits: []edit{
		{inMachine + "run.go", `case m.whyIdle(a) != "":`, `case m.whyIdle(a) != "" && c.progress != startNotBegun:`},
	}},
	{name: "apart: a stop is confirmed too early", by: "N1", apart: true, edits: []edit{
		{inMachine + "order.go", "return m.haltResult(c.app, c.writtenRev)", "return true, nil"},
	}},
	{name: "apart: a start ignores the needs", by: "G1|J2", apart: true, edits: []edit{
		{inMachine + "together.go", "ownsAll && m.missingMember(a) == nil && ", "ownsAll && "},
	}},
	{name: "apart: a member stops before those that need it", by: "G1", apart: true, edits: []edit{
		{inMachine + "together.go", "a.run.isIdle() || m.dependantsAreGone(a) && ", "a.run.isIdle() || "},
	}},
	{name: "apart: a stop reaches all later members", by: "N2", also: "I5|I6|why|N5", apart: true, edits: []edit{
		{inMachine + "apart.go", "\tif a.knowsNeeds() {", "\tif false {"},
		{inMachine + "apart.go", "return len(group) > 1+len(m.dependants(a))", "return true"},
	}},
	{name: "apart: the group keeps moving after a crash loop", by: "N4", apart: true, edits: []edit{
		{inMachine + "apart.go", "m.haltsAfter(a, e) || !m.hasUntriedNode(a)", "m.haltsAfter(a, e)"},
	}},
	{name: "apart: a group stays where a member has never started", pkg: "cmd/regent", by: "TestABrokenStandbyOutdatesNoCopy", edits: []edit{
		{inMachine + "apart.go", "!m.haltsAfter(a, e) && m.passesGroupOn(a, e)", "false"},
	}},
	{name: "apart: a member stays idle after its start", by: "I5/I6: \\w+: N3|N5", apart: true, edits: []edit{
		{inMachine + "apart.go", `case why == "" && a.run.idle:`, "case false:"},
	}},
	{name: "apart: a stop trusts an old report", pkg: "tests/machinetest", by: "TestAStopTrustsNoOldReportOfAnOwnerThatShutsDown", edits: []edit{
		{inMachine + "halt.go", "m.hasOwnerBehind(b, rev) || ", ""},
	}},
	{name: "apart: a new owner trusts its old mirror", pkg: "tests/machinetest", by: "TestANodeWithAnOldMirrorStartsNoStoppedMember", edits: []edit{
		{inMachine + "run.go", "case m.mayLackHalt(a):", "case false:"},
	}},
}
