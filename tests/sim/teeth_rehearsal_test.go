package sim

const fileRehearsal, fileTakeover = inMachine + "rehearsal.go", inMachine + "takeover.go"

// The rules are listed in rehearsal.go.
var rehearsalTeeth = []tooth{
	{name: "rehearsal: a trial lifts every drain", rehearse: true, by: `R1`, edits: []edit{
		{fileRehearsal, "Command: true}, c.DespiteDrain}", "Command: true}, true}"},
	}},
	{name: "rehearsal: an unfit standby gets the app", rehearse: true, by: `R1`, also: `eligible`, edits: []edit{
		{fileTakeover, "case !m.owns(a) && m.refuseUnfit(a) != nil:", "case !c.Trial && !m.owns(a) && m.refuseUnfit(a) != nil:"},
		{fileTakeover, "a.startedAgain() || !m.candidate(a, m.cfg.Self) || m.follows(a):\n\t\treturn hasNoRight", "a.startedAgain() || !m.candidate(a, m.cfg.Self) && m.trialHere(a).home.Empty() || m.follows(a):\n\t\treturn hasNoRight"},
	}},
	{name: "rehearsal: the return pins the app", rehearse: true, by: `R2`, edits: []edit{
		{fileRehearsal, "c.pinned, c.spec = a.lent.pinned, a.lent.spec", "c.spec = a.lent.spec"},
	}},
	{name: "rehearsal: the return forgets the old lists", rehearse: true, by: `R2`, edits: []edit{
		{fileRehearsal, "c.pinned, c.spec = a.lent.pinned, a.lent.spec", "c.pinned = a.lent.pinned"},
	}},
	{name: "rehearsal: an end on trial counts as any other", rehearse: true, by: `R[34]`, edits: []edit{
		{inMachine + "run.go", "e = m.endOnTrial(a, e)", ""},
	}},
	{name: "rehearsal: a free app goes to the best node", rehearse: true, by: `R3`, edits: []edit{
		{fileRehearsal, "\t\trec.Next = home\n", ""},
		{inMachine + "claim.go", "case m.goesToLender(a):", "case false:"},
	}},
	{name: "rehearsal: a better node asks meanwhile", rehearse: true, by: `R3`, edits: []edit{
		{fileTakeover, ` || m.lender(a) != ""`, ""},
	}},
	{name: "rehearsal: a job follows to the standby", rehearse: true, by: `R3`, edits: []edit{
		{inMachine + "claim.go", "case m.placer(a) != m.head(a) && !m.trialHere(m.placer(a)).home.Empty():", "case false:"},
	}},
	{name: "rehearsal: the return undoes a takeover", rehearse: true, by: `R4`, edits: []edit{
		{fileTakeover, `case c.Returns && m.overrulingNode(a) != "":`, "case false:"},
	}},
	{name: "rehearsal: a takeover to the standby ends the trial", pkg: "tests/machinetest", by: "TestTakeoverToTheStandbyOfARehearsalIsRefused", edits: []edit{
		{fileTakeover, "!c.Trial && !home.Empty() {", "!c.Trial && !home.Empty() && m.owns(a) {"},
	}},
	{name: "rehearsal: the standby waits for no last copy", pkg: "tests/machinetest", by: "TestAStandbyWaitsForTheLastCopyOfItsLender", edits: []edit{
		{fileRehearsal, " || m.copiesFromHere(a, n)", ""},
	}},
	{name: "rehearsal: a trial outlasts its leader", rehearse: true, by: `R5`, also: `I5|why|R1`, edits: []edit{
		{fileRehearsal, " || !a.reportBy(t.home.Node).Rehearses", ""},
	}},
}
