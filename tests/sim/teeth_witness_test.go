package sim

// witnessTeeth break the rules for pulses and witnesses.
var witnessTeeth = []tooth{
	{name: "pulse: one answer is enough", by: `I[14]`, edits: []edit{
		{inMachine + "pulse.go", "m.countPulse(s.pulses.slowest().answered)", "m.countPulse(s.pulses.needed[i].answered)"},
	}},
	{name: "pulse: counts from the arrival of the answer", by: `I[14]`, edits: []edit{
		{inMachine + "pulse.go", "moment{p.Sent, int64(p.Wall)}", "moment{m.now, int64(m.cfg.Wall())}"},
	}},
	{name: "pulse: counts for ever", by: `I[14]`, edits: []edit{
		{inMachine + "pulse.go", "m.session.acked, m.cfg.Lease.PulsesFor()", "m.session.acked, 100*m.cfg.Lease.PulsesFor()"},
	}},
	{name: "pulse: the witnesses of an unanswered write are not asked", by: `I[14]`, edits: []edit{
		{inMachine + "pulse.go", "if p.find(w.disk) < 0 {", "if false {"},
	}},
	{name: "pulse: counts although an unanswered write names no witnesses", by: `I[14]`, edits: []edit{
		{inMachine + "pulse.go", "p.count && count", "p.count"},
	}},
	{name: "pulse: the record's ttl lacks the grace", by: `I[1489]`, edits: []edit{
		{inMachine + "witness.go", "rec.TTL+policy.Duration(m.cfg.Lease.Grace)", "rec.TTL"},
	}},
	{name: "pulse: a witness forgets its answers", by: `I[1489]`, edits: []edit{
		{inMachine + "witness.go", "max(since, mb.answeredAt, m.self.lastHeardAt)", "since"},
	}},
	{name: "pulse: any node trusts its own silence", by: `I[1489]`, edits: []edit{
		{inMachine + "witness.go", "rec.HasWitness(m.cfg.Disk) && ", ""},
	}},
	{name: "pulse: a twin counts as the witness", by: `I[1489]`, edits: []edit{
		{inMachine + "witness.go", "rec.HasWitness(m.cfg.Disk) && ", "(rec.HasWitness(m.cfg.Disk) || mb == m.self) && "},
	}},
	{name: "pulse: nobody waits for pulses in a lost bucket", pkg: "tests/machinetest", by: "TestLostDataWaitsForUnheardPulses", edits: []edit{
		{inMachine + "witness.go", "if 2*calm >= len(panel) ||", "if calm >= 0 ||"},
	}},
	{name: "pulse: nobody waits for pulses under a lost claim", pkg: "tests/machinetest", by: "TestLostClaimWaitsForUnheardPulses", edits: []edit{
		{inMachine + "epoch.go", "!m.outlived(a.doubtedAt, a.rev)", "!m.passed(a.doubtedAt.Add(m.quarantine()))"},
	}},
	{name: "pulse: nobody waits again in a new session", pkg: "tests/machinetest", by: "TestOldDoubtDoesNotShortenTheWaitForALostClaim", edits: []edit{
		{inMachine + "epoch.go", "a.doubtedAt >= max(a.since, m.session.began)", "a.doubtedAt >= a.since"},
	}},
	{name: "pulse: nobody waits from the first doubt on", pkg: "tests/machinetest", by: "TestLostClaimWaitsForUnheardPulses", edits: []edit{
		{inMachine + "epoch.go", "!m.outlived(a.doubtedAt, a.rev)", "!m.outlived(a.since, a.rev)"},
	}},
}
