package sim

const filePassOver = inMachine + "passover.go"

// passOverTeeth break the rule for a standby that a failover has passed over.
var passOverTeeth = []tooth{
	{name: "passed over: it takes the app when its settings are the same", by: "P1", settings: true, edits: []edit{
		{filePassOver, "isFailover && !a.fitness.Failed()", "isFailover && false"},
	}},
	{name: "passed over: it takes the app when its copy has caught up", by: "P1", copies: true, kept: true, edits: []edit{
		{filePassOver, "isFailover && !a.fitness.Failed()", "isFailover && false"},
	}},
	{name: "passed over: a short loss of the connection is a return", pkg: "tests/machinetest", by: "TestAFailoverIsNotFollowedByAMove", edits: []edit{
		{filePassOver, "> 2*m.cfg.Lease.TTL", "> m.cfg.Lease.TTL/3"},
	}},
	{name: "passed over: a long absence is no return", pkg: "tests/machinetest", by: "TestWhatMovesAnAppAfterAFailover", edits: []edit{
		{filePassOver, "m.absence.lasts = true", "m.absence.lasts = false"},
	}},
	{name: "passed over: a command is no return", pkg: "tests/machinetest", by: "TestWhatMovesAnAppAfterAFailover", edits: []edit{
		{inMachine + "return.go", `a.noTakeoverIn, a.passOver = "", passOver{}`, `a.noTakeoverIn = ""`},
	}},
	{name: "passed over: a rehearsal is a return", pkg: "tests/machinetest", by: "TestARehearsalIsNoReturn", edits: []edit{
		{filePassOver, "was.holds && a.rec.Pinned", "false"},
	}},
}
