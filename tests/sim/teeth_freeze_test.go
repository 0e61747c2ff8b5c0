package sim

const inFrost = inParts + "lease/frost.go"

// freezeTeeth break the rules for frozen apps.
var freezeTeeth = []tooth{
	{name: "freeze: an app that does not freeze is not killed", by: `I[14]|A1/A3`, edits: []edit{
		{inFrost, "if !f.still && !l.Valid(now) {", "if false {"},
		{inFrost, "case f.still:", "case f.Holds():"},
	}},
	{name: "freeze: a short lease on an external NATS gets no head start", pkg: "policy/machine/internal/lease", by: "TestHeadStartAfterAShortLeaseOnAnExternalNATS", edits: []edit{
		{inParts + "lease/headstart.go", "l.session.stalledAt != 0 || noLease", "l.session.stalledAt != 0"},
	}},
	{name: "freeze: the timers trust the order to freeze", pkg: "tests/machinetest", by: "TestAppThatDoesNotFreezeInTimeIsKilled", edits: []edit{
		{inFrost, "case f.still:", "case f.Holds():"},
	}},
	{name: "freeze: an app thaws before it stands still", by: `I10`, edits: []edit{
		{inFrost, "return f.still && f.proved", "return f.proved"},
	}},
	{name: "freeze: an app thaws without a lease", by: `I10`, edits: []edit{
		{inFrost, "return f.still && f.proved && l.Valid(now)", "return f.still"},
	}},
	{name: "freeze: the timers stay far away after a renewal", by: `I10`, edits: []edit{
		{inParts + "lease/deadline.go", "case l.Holder() != \"\":", "case l.Holder() != \"\" && l.session.lapse.rev == 0:"},
	}},
	{name: "freeze: a renewal alone thaws", pkg: "tests/machinetest", by: "TestFrozenAppWithAPossibleSuccessorIsKilled", edits: []edit{
		{inFrost, "f.still && f.proved", "f.still"},
	}},
	{name: "freeze: any record will do", pkg: "tests/machinetest", by: "TestFrozenAppWithAPossibleSuccessorIsKilled", edits: []edit{
		{inFrost, "case !c.InRecord:", "case false:"},
	}},
	{name: "freeze: a higher epoch does not count", pkg: "tests/machinetest", by: "TestFrozenAppWithAPossibleSuccessorIsKilled", edits: []edit{
		{inFrost, "case c.Highest > c.Epoch:", "case false:"},
	}},
	{name: "freeze: a proof outlasts the next lapse", pkg: "tests/machinetest", by: "TestProofOfAClaimEndsWithTheNextLapse", edits: []edit{
		{inFrost, "\tf.proved = false\n", ""},
	}},
	{name: "freeze: a node that is cut off keeps its app", pkg: "tests/machinetest", by: "TestNodeThatIsCutOffKillsItsFrozenGroup", edits: []edit{
		{inMachine + "frost.go", "m.do(WatchFrozen(in))", "_ = in"},
	}},
	{name: "freeze: a node that hears all standbys kills its app", pkg: "tests/machinetest", by: "TestReportOfACutSparesAnAppWithoutASuccessor", edits: []edit{
		{inMachine + "frost.go", " || !m.mayMissSuccessor(a)", ""},
	}},
	{name: "freeze: an app that ends after its thaw stays stopped", pkg: "tests/machinetest", by: "TestAppThatEndsAfterAThawRunsAgain", edits: []edit{
		{inMachine + "frost.go", "b.run.thawedAt = m.now", "b.run.thawedAt = 0"},
	}},
	{name: "freeze: it never ends", pkg: "tests/machinetest", by: "TestFreezeEndsAtItsLimit", edits: []edit{
		{inFrost, "f.limit + reconnectMax", "100 * f.limit"},
	}},
	{name: "freeze: the owner gets no head start", pkg: "tests/machinetest", by: "TestAppSurvivesAPauseOfTheNetwork", edits: []edit{
		{inMachine + "failover.go", " && !m.hasHeadStart(mb, rec)", ""},
	}},
	{name: "freeze: late answers block the failover", pkg: "tests/machinetest", by: "TestOwnerWithLateAnswersGivesUpItsSession", edits: []edit{
		{inFrost, "p.changes == 2", "p.changes == 0"},
	}},
	{name: "freeze: the head start passes without a store", pkg: "tests/machinetest", by: "TestHeadStartBeginsWhenTheStoreIsBack", edits: []edit{
		{inParts + "lease/headstart.go", " || h.cutOff && awaitsStore", " || false && awaitsStore"},
	}},
	{name: "freeze: a lost machine gets a head start", pkg: "tests/machinetest", by: "TestLostMachineIsReplacedAsFastWithAFreeze", edits: []edit{
		{inParts + "lease/headstart.go", "2*c.Heard <= c.Size", "c.Heard < c.Size"},
	}},
	{name: "freeze: a killed app is given away while the mirror is lost", pkg: "tests/machinetest", by: "TestOnlyAppsThatAllowItAreFrozen", edits: []edit{
		{inMachine + "owner.go", " || m.doubtsLapsedClaim(a)", ""},
	}},
}
