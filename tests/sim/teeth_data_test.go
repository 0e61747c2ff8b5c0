package sim

// dataTooth is a bug in policy/appdata, which the simulation of the directories must notice.
func dataTooth(name, file, old, broken string) tooth {
	return tooth{name: "data: " + name, by: "TestDataIsNeitherLostNorRefused", pkg: "tests/sim/data", edits: []edit{{"policy/appdata/" + file, old, broken}}}
}

// writesTooth is such a bug that only a count of the writes can show.
func writesTooth(name, file, old, broken string) tooth {
	tt := dataTooth("writes: "+name, file, old, broken)
	tt.by = "TestEachLossNeedsConsentAndIsReported"
	return tt
}

// lossTooth is a bug in the state machine, for which the main simulation must report lost writes.
func lossTooth(name, old, broken string) tooth {
	return tooth{name: "data: copies: " + name, by: "loss", also: "I5|I6|why", copies: true, edits: []edit{{inMachine + "holder.go", old, broken}}}
}

// holderTooth is a bug in the state machine, which a scenario must notice.
func holderTooth(name, test, old, broken string) tooth {
	return tooth{name: "data: holder: " + name, by: test, pkg: "tests/machinetest", edits: []edit{{inMachine + "holder.go", old, broken}}}
}

var dataTeeth = []tooth{
	writesTooth("a start takes any incomplete copy", "rule.go", "r.holder(f) != s.GivenUp.Holder", "false"),
	writesTooth("a start keeps the final stamp", "rule.go", "s.Now, f.Empty, 0", "s.Now, f.Empty, next.Final"),
	writesTooth("an earlier final stamp counts", "complete.go", "f.Stamp.Final >= last.Final", "f.Stamp.Final != 0"),
	writesTooth("a shared directory is incomplete", "complete.go", "!f.Original || lag > 0", "lag >= 0"),
	writesTooth("a loss without a lag is not reported", "loss.go", " || r.isIncomplete(self, f)", ""),
	writesTooth("a failed start outdates the copies", "undo.go", "r.Dirs[name] = before.Entry", ""),
	writesTooth("an undone stamp counts as the newest", "undo.go", "if found[i].Stamp.SameOwner(u.Stamp) {", "if false {"),
	lossTooth("a holder that is up is given up", "(mb):\n\t\treturn appdata.Present", "(mb):\n\t\treturn appdata.Lost"),
	lossTooth("a shutdown counts as a lost machine", " || mb.hasShutDown():", ":"),
	lossTooth("a start command accepts a loss", "head.isStopped() || head.startedAgain()", "false"),
	lossTooth("each drain accepts a loss", " && orderAbout(m, policy.KeyDrain, n).LoseData", ""),
	{name: "data: copies: the start does not learn who is given up", by: "I5/I6|C6", also: "I6|why", copies: true, edits: []edit{
		{inMachine + "run.go", "start.GivenUp = a.givenUp", ""},
	}},
	holderTooth("an outage counts as a lost machine", "TestAnAppWaitsForItsHolderAfterAnOutageOfTheMajority", "up <= len(m.cfg.Voters)/2", "up < 0"),
	holderTooth("a new process is not heard", "TestAHolderThatHasRestartedIsNotLost", ", m.hearsSuccessor(mb):", ":"),
	holderTooth("its last start is forgotten", "TestAnOutdatedFinalStampStaysOutdatedWhenTheHolderLeaves", "m.lastDataOn(b,", "m.dataOn(b,"),
	holderTooth("a crash counts as a lost machine", "TestAnAppWaitsForItsHolderAfterAProofOfDeath", "return appdata.Crashed", "return appdata.Lost"),
	holderTooth("the app waits for a lost machine", "TestALostHolderIsReplacedAsFastAsWithoutData", "return appdata.Lost", "return appdata.Crashed"),
	{name: "data: holder: a copy from before the stop replaces version 0.4.0", by: "TestOnlyStopCopyDrainStartLeavesAHolderOf040", pkg: "tests/machinetest", edits: []edit{
		{inMachine + "migrate.go", " && a.data.Copied > a.releasedAt", ""},
	}},
	dataTooth("a copy from before the last owner passes", "rule.go", "case !s.SameOwner(last.Stamp) && !r.isAncestor(f):", "case false:"),
	dataTooth("a copy may lag for ever", "rule.go", "case lag > f.MaxLag:", "case false:"),
	dataTooth("foreign data passes", "rule.go", "case s.ID != last.ID:", "case false:"),
	dataTooth("a stamp without its files passes", "rule.go", "f.HasLostItsFiles() && (", "false && ("),
	dataTooth("a stop counts as lag", "rule.go", "min(s.Now, next.Time.Add(s.Unstamped))", "s.Now"),
	dataTooth("a stamp without a record stays current", "rule.go", "r.isAhead(s, last):", "s.Since > last.Since:"),
	dataTooth("a store that was set back refuses newer data", "rule.go", "r.isAhead(s, last):", "false:"),
	dataTooth("a start ignores the numbers of other nodes", "rule.go", "min(s.Above, policy.EpochMax/4)", "0"),
	dataTooth("an empty node makes the first start", "report.go", "case r.Blank == 0, p.State == Fit:", "case true:"),
	dataTooth("without a record, old data passes", "report.go", "if p.Outdates(r) {", "if false {"),
	{name: "data: a start ignores the reserved number", by: "TestTheNextStartOutdatesAStampWithoutARecord", pkg: "manager/internal/storage", edits: []edit{
		{"policy/appdata/rule.go", "min(r.Reserved, policy.EpochMax/2)", "0"},
	}},
	{name: "data: a node without the key takes the app", by: "TestAllNodesOrNoneNameTheData", pkg: "cmd/regent", edits: []edit{
		{inMachine + "data.go", "case !a.HasData && !m.othersNameData(a),", "case !a.HasData,"},
	}},
	{name: "data: a node without the key starts after a failover", by: "TestNoFailoverToANodeThatDoesNotNameTheData", pkg: "cmd/regent", edits: []edit{
		{"policy/appdata/rule.go", "!last.Mount && last.Node != self && r.Accepted != self", "!last.Mount && false"},
	}},
	{name: "data: a new owner trusts its read", by: "TestAnOldAnswerOfTheStoreStampsNothing", pkg: "manager/internal/storage", edits: []edit{
		{"manager/internal/storage/owner.go", "return e.Since == e.Start", "return false"},
	}},
	{name: "data: the record of the final stamp gets only one try", by: "TestTheFinalStampOutlastsAnElection", pkg: "manager/internal/storage", edits: []edit{
		{"manager/internal/storage/owner.go", "time.Since(began) >= requestMax", "time.Since(began) >= 0"},
	}},
}
