package sim

// witnessTeeth break the rules for pulses and witnesses.
var witnessTeeth = []tooth{
	{name: "pulse: one answer is enough", by: `I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "l.countPulse(now, s.pulses.slowest().answered)", "l.countPulse(now, a.Sent)"},
	}},
	{name: "pulse: counts from the arrival of the answer", by: `I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "\t\tl.countPulse(now, s.pulses.slowest()", "\t\ts.pulses.needed[s.pulses.needed.find(a.Witness)].answered = a.Sent.add(now.Sub(a.Sent.At))\n\t\tl.countPulse(now, s.pulses.slowest()"},
	}},
	{name: "pulse: counts for ever", by: `I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "l.pulsesFor()", "100*l.pulsesFor()"},
	}},
	{name: "pulse: the witnesses of an unanswered write are not asked", by: `I[14]`, also: `I2`, edits: []edit{
		{inParts + "lease/pulse.go", "p.needed = p.needed.with(chosen)", ""},
	}},
	{name: "pulse: counts although an unanswered write names no witnesses", by: `I[14]`, also: `I2`, edits: []edit{
		{inParts + "lease/pulse.go", "p.count && count", "p.count"},
	}},
	{name: "pulse: the record's ttl lacks the grace", by: `I[1489]`, edits: []edit{
		{inParts + "lease/pulse.go", "rec.TTL+policy.Duration(l.terms.Grace)", "rec.TTL"},
	}},
	{name: "pulse: a witness forgets its answers", by: `I[1489]`, edits: []edit{
		{inParts + "lease/witness.go", "max(since, answered)", "since"},
	}},
	{name: "pulse: any node trusts its own silence", by: `I[1489]`, edits: []edit{
		{inParts + "lease/witness.go", "rec.HasWitness(own)", "true"},
	}},
	{name: "pulse: a twin counts as the witness", by: `I[1489]`, edits: []edit{
		{inMachine + "witness.go", "return m.passed(asWitness)", "return mb == m.self && m.passed(max(since, mb.lastHeardAt).Add(m.lease.Of(rec))) || m.passed(asWitness)"},
	}},
	{name: "pulse: nobody waits for pulses in a lost bucket", pkg: "tests/machinetest", by: "TestLostDataWaitsForUnheardPulses", edits: []edit{
		{inMachine + "witness.go", "if 2*calm >= len(panel) ||", "if calm >= 0 ||"},
	}},
	{name: "pulse: nobody waits for pulses under a lost claim", pkg: "tests/machinetest", by: "TestLostClaimWaitsForUnheardPulses", edits: []edit{
		{inMachine + "epoch.go", "!m.outlived(a.doubtedAt, a.rev)", "!m.passed(a.doubtedAt.Add(m.lease.Quarantine()))"},
	}},
	{name: "pulse: nobody waits again in a new session", pkg: "tests/machinetest", by: "TestOldDoubtDoesNotShortenTheWaitForALostClaim", edits: []edit{
		{inMachine + "epoch.go", "a.doubtedAt >= max(a.since, m.lease.Began())", "a.doubtedAt >= a.since"},
	}},
	{name: "pulse: nobody waits from the first doubt on", pkg: "tests/machinetest", by: "TestLostClaimWaitsForUnheardPulses", edits: []edit{
		{inMachine + "epoch.go", "!m.outlived(a.doubtedAt, a.rev)", "!m.outlived(a.since, a.rev)"},
	}},
	{name: "gone: one copy ends the wait", pkg: "tests/machinetest", by: "TestCopyOfOneWitnessEndsNoWait", edits: []edit{
		{inParts + "lease/witness.go", "2*moved <= voters", "moved == 0"},
	}},
	{name: "gone: the copy of any voter counts", pkg: "tests/machinetest", by: "TestCopyOfOneWitnessEndsNoWait", edits: []edit{
		{inParts + "lease/witness.go", "rec.HasWitness(c.Of)", "true"},
	}},
	{name: "gone: copies need no lease", pkg: "tests/machinetest", by: "TestCopiesOfMostVotersEndTheWait", edits: []edit{
		{inParts + "lease/witness.go", "return since.Add(l.Of(rec))", "return since"},
	}},
	{name: "gone: a recovery shortens every lease", pkg: "tests/machinetest", by: "TestRecoveryKeepsTheWaitForOtherWitnesses", edits: []edit{
		{"policy/voters/recover.go", "slices.Contains(lost, s.Node)", "len(lost) > 0"},
	}},
	{name: "rest: a pulse counts as a renewal", by: `I[12489]|sleep`, edits: []edit{
		{inParts + "lease/deadline.go", "s.renewAt = s.rest.postpone(", "s.acked = sent\n\ts.renewAt = s.rest.postpone("},
	}},
	{name: "rest: it never ends", pkg: "tests/machinetest", by: "TestRestEndsInTimeForAStall", edits: []edit{
		{inParts + "lease/rest.go", "t.Grace / restShare", "t.Grace"},
	}},
	{name: "rest: pulses outlast the wait of an older node", pkg: "policy/machine/internal/lease", by: "TestPulsesEndInTimeForOlderNodes", edits: []edit{
		{inParts + "lease/rest.go", "if !l.allNew {", "if false {"},
	}},
	{name: "rest: it needs no consent", pkg: "tests/machinetest", by: "TestRestNeedsEveryConsent", edits: []edit{
		{inMachine + "rest.go", " && b.Rest == lease.MayRest", ""},
	}},
	{name: "rest: a node asks for an app without a renewal", pkg: "tests/machinetest", by: "TestNodeWithAnIsolatedServerTakesNoAppBack", edits: []edit{
		{inMachine + "storeloss.go", "m.lease.EndRest(m.now) || ", ""},
	}},
	{name: "short: one witness is enough", by: `I[1489]`, edits: []edit{
		{inParts + "lease/pair.go", "return p.agreed >= over", "return true"},
	}},
	{name: "short: an agreement lasts for ever", pkg: "tests/machinetest", by: "TestShortLeaseEndsOnlyByTwoSilentWitnesses", edits: []edit{
		{inParts + "lease/pair.go", "return p.agreed >= over", "return p.agreed > 0"},
	}},
	{name: "short: the second witness always agrees", pkg: "tests/machinetest", by: "TestShortLeaseEndsOnlyByTwoSilentWitnesses", edits: []edit{
		{inMachine + "pair.go", ">= time.Duration(s.For)", ">= 0*time.Duration(s.For)"},
	}},
	{name: "short: the node needs no answers", by: `I[12489]|sleep`, edits: []edit{
		{inParts + "lease/short.go", "if len(s.needed) == 0 {", "if true {"},
	}},
	{name: "short: an unanswered write takes the promise back", pkg: "policy/machine/internal/lease", by: "TestOnlyAnAcknowledgedWriteEndsTheShortLease", edits: []edit{
		{inParts + "lease/short.go", "s.needed.with(paired)", "s.needed.only(paired)"},
	}},
	{name: "short: it is promised under a far deadline", pkg: "tests/machinetest", by: "TestShortLeaseBeginsAfterTheLongOne", edits: []edit{
		{inParts + "lease/short.go", " && l.session.deadline.At <= now.Add(l.terms.ShortFence())", ""},
	}},
	{name: "short: it outlasts the long lease", by: `I[12489]|sleep`, edits: []edit{
		{inParts + "lease/deadline.go", "to = to.atMost(s.short", "to = (s.short"},
	}},
}
