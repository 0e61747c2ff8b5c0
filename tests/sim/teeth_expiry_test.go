package sim

// expiryTeeth break the rules for the end of the mark "failed here".
var expiryTeeth = []tooth{
	{name: "expiry: a mark lasts for ever", by: "X1", edits: []edit{
		{inMachine + "expiry.go", "\t\tf.Expire()\n\t\tm.markChanged()\n", ""},
	}},
	{name: "expiry: the app moves back to where it has failed", by: "X2", edits: []edit{
		{inMachine + "passover.go", " || a.fitness.StandsBack()", ""},
	}},
	{name: "expiry: a mark ends although its cause is in sight", pkg: "tests/machinetest", by: "TestAMarkStaysWhileItsCauseIsKnown", edits: []edit{
		{inParts + "fitness/expiry.go", " && !s.failure.hasEvidence()", ""},
	}},
	{name: "expiry: a group follows a member that crashes slowly", pkg: "tests/machinetest", by: "TestAMemberThatCrashesSlowlyTriesEachMachineOnce", edits: []edit{
		{inMachine + "apart.go", "m.wasTriedOn(", "m.failedOn("},
	}},
	{name: "expiry: two nodes pass an app between them", pkg: "tests/machinetest", by: "TestAnAppThatCrashesSlowlyTriesItsWholeList", edits: []edit{
		{inMachine + "placement.go", "m.wasTriedOn(", "m.failedOn("},
	}},
	{name: "expiry: an ineligible owner leaves each minute", pkg: "tests/machinetest", by: "TestEligibleCausesNoOutage", edits: []edit{
		{inMachine + "expiry.go", " && !m.ownerWouldLeave(a)", ""},
	}},
	{name: "expiry: a stopped member keeps the marks of its group", pkg: "tests/machinetest", by: "TestTheMarksOfAGroupEndWhenItsBrokenMemberIsStopped", edits: []edit{
		{inMachine + "expiry.go", " && !m.isHalted(b)", ""},
	}},
}
