package sim

const fileReach, fileCrashCount = inParts + "fitness/reach.go", inParts + "crashes/crashes.go"

// reachTeeth break the rules that move an app which its clients can't use.
var reachTeeth = []tooth{
	{name: "reach: an owner leaves before the others have noticed", pkg: "tests/machinetest", by: "TestFaultOfTheWholeNetworkMovesNothing", edits: []edit{
		{fileReach, "owner, now.Add(leaveSilentAfter)", "owner, now"},
	}},
	{name: "reach: a node takes the app before its first test", pkg: "tests/machinetest", by: "TestNodeThatBootsBehindABlockedPortTakesNothing", edits: []edit{
		{fileReach, "return p.Answered+p.Lost > 0", "return false"},
	}},
	{name: "reach: the router does not count", pkg: "tests/machinetest", by: "TestAppLeavesABlockedUplink", edits: []edit{
		{fileReach, "\t\treturn p.hasMoreRouters(own)", "\t\treturn false"},
	}},
	{name: "reach: the members of a group compare alone", pkg: "tests/machinetest", by: "TestGroupRunsThoughEachStandbyLacksANetwork", edits: []edit{
		{inMachine + "reach.go", "own = fitness.Sum(own, b.fitness.Reach())", "own, _ = a.fitness.Reach(), b"},
		{inMachine + "reach.go", "fitness.Sum(p.Reach, b.reportBy(mb.name).Reach)", "a.reportBy(mb.name).Reach; _ = b"},
	}},
	{name: "reach: an app waits for a node that can't take it", pkg: "tests/machinetest", by: "TestSilentNodeWaitsForNoIneligibleOne", edits: []edit{
		{inMachine + "reach.go", "|| m.waitsFor(head, mb.name)", "|| true"},
	}},
	{name: "reach: restarts go on though they cure no health check", pkg: "tests/machinetest", by: "TestUncuredHealthCheckMovesTheApp", edits: []edit{
		{fileCrashCount, "s.unhealthy++", ""},
	}},
	{name: "reach: an unhealthy app leaves with nowhere to go", pkg: "tests/machinetest", by: "TestUncuredHealthCheckMovesTheApp", edits: []edit{
		{fileCrashCount, " && canMove()", ""},
	}},
}
