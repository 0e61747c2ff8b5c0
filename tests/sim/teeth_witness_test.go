package sim

// witnessTeeth break the rules for pulses and witnesses.
var witnessTeeth = []tooth{
	{name: "pulse: one answer is enough", by: `I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "l.countPulse(s.pulses.slowest().answered)", "l.countPulse(a.Sent)"},
	}},
	{name: "pulse: counts from the arrival of the answer", by: `I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "\t\tl.countPulse(s.pulses.slowest()", "\t\ts.pulses.needed[s.pulses.find(a.Witness)].answered = a.Sent.add(now.Sub(a.Sent.At))\n\t\tl.countPulse(s.pulses.slowest()"},
	}},
	{name: "pulse: counts for ever", by: `I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "l.terms.PulsesFor()", "100*l.terms.PulsesFor()"},
	}},
	{name: "pulse: the witnesses of an unanswered write are not asked", by: `I[14]`, edits: []edit{
		{inParts + "lease/pulse.go", "if p.find(w.Disk) < 0 {", "if false {"},
	}},
	{name: "pulse: counts although an unanswered write names no witnesses", by: `I[14]`, edits: []edit{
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
}
