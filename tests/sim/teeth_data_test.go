package sim

// dataTooth is a bug in internal/policy/stamp, which the simulation of the directories must notice.
func dataTooth(name, file, old, broken string) tooth {
	return tooth{name: "data: " + name, by: "TestDataIsNeitherLostNorRefused", pkg: "tests/sim/data", edits: []edit{{"internal/policy/stamp/" + file, old, broken}}}
}

var dataTeeth = []tooth{
	dataTooth("a copy from before the last owner passes", "rule.go", "case !s.SameOwner(last.Stamp):", "case false:"),
	dataTooth("a copy may lag for ever", "rule.go", "case lag > f.MaxLag:", "case false:"),
	dataTooth("foreign data passes", "rule.go", "case s.ID != last.ID:", "case false:"),
	dataTooth("a stamp without its files passes", "rule.go", "f.hasLostItsFiles() && (", "false && ("),
	dataTooth("a stop counts as lag", "rule.go", "min(s.Now, next.Time.Add(s.Unstamped))", "s.Now"),
	dataTooth("a stamp without a record stays current", "rule.go", "r.isAhead(s, last):", "s.Since > last.Since:"),
	dataTooth("a store that was set back refuses newer data", "rule.go", "r.isAhead(s, last):", "false:"),
	dataTooth("a start ignores the numbers of other nodes", "rule.go", "min(s.Above, policy.EpochMax/4)", "0"),
	dataTooth("an empty node makes the first start", "report.go", "case r.Blank == 0, p.State == Fit:", "case true:"),
	dataTooth("without a record, old data passes", "report.go", "if p.Outdates(r) {", "if false {"),
	{name: "data: a start ignores the reserved number", by: "TestTheNextStartOutdatesAStampWithoutARecord", pkg: "manager/internal/stamps", edits: []edit{
		{"internal/policy/stamp/rule.go", "min(r.Reserved, policy.EpochMax/2)", "0"},
	}},
	{name: "data: a node without the key takes the app", by: "TestAllNodesOrNoneNameTheData", pkg: "cmd/regent", edits: []edit{
		{inMachine + "data.go", "case !a.HasData && !m.othersNameData(a),", "case !a.HasData,"},
	}},
	{name: "data: a node without the key starts after a failover", by: "TestNoFailoverToANodeThatDoesNotNameTheData", pkg: "cmd/regent", edits: []edit{
		{"internal/policy/stamp/rule.go", "!last.Mount && last.Node != self && r.Accepted != self", "!last.Mount && false"},
	}},
	{name: "data: a new owner trusts its read", by: "TestAnOldAnswerOfTheStoreStampsNothing", pkg: "manager/internal/stamps", edits: []edit{
		{"manager/internal/stamps/owner.go", "return e.Since == e.Start", "return false"},
	}},
}
