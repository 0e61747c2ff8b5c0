package sim

const fileRecheck = inMachine + "recheck.go"

// settingsTeeth break the rules for settings that differ, and for a typo in the data.
var settingsTeeth = []tooth{
	{name: "settings: a failback leads to other settings", by: "S1", settings: true, edits: []edit{
		{inMachine + "failback.go", " && !m.differsOn(a, n)", ""},
	}},
	{name: "settings: a failover ignores them", by: "S2", also: "why", settings: true, edits: []edit{
		{inMachine + "placement.go", "m.shortlist(a, m.contenders(a))", "m.skipFailed(a, m.contenders(a))"},
	}},
	{name: "settings: a move trusts a check from before its copy", by: "S3", settings: true, edits: []edit{
		{fileCopies, "isDone := !k.awaitsRecheckOn(n)", "isDone := true"},
	}},
	{name: "settings: any newer copy outranks them", pkg: "tests/machinetest", by: "TestOnlyAMuchNewerCopyOutranksTheSameSettings", edits: []edit{
		{fileCopies, "r.Version.Age -= r.Copy.Handicap()", ""},
	}},
	{name: "settings: a repair waits for the next interval", pkg: "tests/machinetest", by: "TestTheRepairOfATypoIsCopiedAtOnce", edits: []edit{
		{fileRecheck, "return b.EligibleRetries > 0 &&", "return false &&"},
	}},
}
