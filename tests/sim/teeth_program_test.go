package sim

func programTooth(name, test string, e edit) tooth {
	return tooth{name: "program: " + name, by: test, pkg: "tests/machinetest", edits: []edit{e}}
}

// programTeeth break the rules for the peers of a Go program.
var programTeeth = []tooth{
	{name: "program: any lock proves the end of a former life", by: `S4`, edits: []edit{
		{"policy/record.go", `l != "" && l == earlier`, `l != ""`},
	}},
	programTooth("a lone peer ignores the lists", "TestAPeerIsAloneOnlyWhileNobodyCouldTakeOver", edit{inMachine + "alone.go", " && !slices.ContainsFunc(m.apps, m.listsOthers)", ""}),
	programTooth("a lone peer ignores a peer that joins", "TestAPeerIsAloneOnlyWhileNobodyCouldTakeOver", edit{inMachine + "alone.go", "mb.isUp() || mb.liveSession() != nil", "false"}),
	programTooth("a lone peer keeps a lost session", "TestALonePeerBeginsAgainAfterALossOfTheStore", edit{inParts + "lease/deadline.go", "s.bucketGone || s.pulses.refused == s.rev", "false"}),
}
