package sim

// jobTooth is a bug in policy/job, which the simulated year must notice.
func jobTooth(name, file, old, broken string) tooth {
	return tooth{name: "schedule " + name, by: "TestYear", pkg: "tests/sim/schedule", edits: []edit{{"policy/job/" + file, old, broken}}}
}

// The numbers are those of the rules in docs/dev/jobs.md.
var jobTeeth = []tooth{
	jobTooth("1: an owner acts after its deadline", "timer.go", "if !f.HasLease {", "if false {"),
	jobTooth("2: a new owner trusts its first read", "timer.go", "\tr.Bucket = s.Bucket\n", "\tr.Bucket, t.adopted = s.Bucket, true\n"),
	jobTooth("3: a run starts before its write", "timer.go", "case t.store == unsaved:", "case t.store == unsaved && (t.running || !r.hasRun()):"),
	jobTooth("3: a write without an answer counts", "timer.go", "t.store = unread; rev != 0", "t.store = unread; rev != 0 || t.adopted"),
	jobTooth("4: a new owner skips the times that have passed", "timer.go", "r.useUp(f.Plan, r.Due)", "r.useUp(f.Plan, f.Now)"),
	jobTooth("4: a slow clock frees due times", "timer.go", "r.useUp(f.Plan, r.Due)", "r.Next = f.Plan.Next(min(r.Due, f.Now))"),
	jobTooth("4: a slow store outlasts catch_up", "timer.go", " && f.Now.Sub(r.Run.Due) <= f.Plan.LatestStart()", ""),
	jobTooth("4: a single missed time is not reported", "due.go", "first <= missedUntil", "first < missedUntil"),
	jobTooth("4: a due time replaces the open run", "timer.go", "r.Next <= f.Now && !t.running", "r.Next <= f.Now"),
	jobTooth("5: an old copy of the record is trusted", "timer.go", "r.Bucket != s.Bucket", "s.Record == nil"),
	jobTooth("5: an edit catches up", "timer.go", "r.startOver(f.Plan, f.Now, t.self, \"the schedule", "r.startOver(f.Plan, r.Due, t.self, \"the schedule"),
	jobTooth("6: an interrupted run is repeated", "timer.go", "\t\tif r.hasRun() {", "\t\tif false {"),
	jobTooth("7: a result counts as told too early", "timer.go", "t.told > 0 && f.AllTold", "t.told > 0"),
	jobTooth("8: a move does not wait for the run", "timer.go", "Idle: !t.running", "Idle: true"),
	jobTooth("8: a move drops a recorded time", "timer.go", "if !r.Run.Triggered {", "if false {"),
	jobTooth("9: after holds no run", "timer.go", ` && f.Awaits == "" }`, " }"),
	jobTooth("9: a retry ignores after", "retry.go", "t.tries.isDue(f.Now) && f.allowRun()", "t.tries.isDue(f.Now)"),
	jobTooth("10: an interrupted run is tried again", "retry.go", "result.Outcome != Failed", "result.Outcome == Succeeded"),
	jobTooth("10: the tries are not counted", "retry.go", "return Start{t.record.Run, t.tries.begun}", "t.tries.begun = 1\n\t\treturn Start{t.record.Run, 2}"),
	{name: "schedule follows: a job is a member of its group", by: "TestJobsFollow", pkg: "tests/sim", edits: []edit{
		{inMachine + "jobfollows.go", "if n < 0 {", "if true {"},
	}},
	{name: "schedule follows: a job starts before its service is up", by: "TestJobsFollow", pkg: "tests/sim", edits: []edit{
		{inMachine + "together.go", "firstWhere(m.reliesOn(a),", "firstWhere(m.group(a),"},
	}},
	{name: "schedule follows: the service stops before its job", by: "TestAppWaitsOnlyALimitedTimeForItsJob", pkg: "tests/machinetest", edits: []edit{
		{inMachine + "together.go", " && !m.awaitsJobStops(a)", ""},
	}},
	{name: "schedule follows: its start waits for a full disk for ever", by: "TestStartOfAJobIsAnsweredAfterABootWithAFullDisk", pkg: "tests/machinetest", edits: []edit{
		{inMachine + "startstop.go", "!c.AtBoot && m.hasBadDisk()", "false"},
	}},
	{name: "schedule 8: the node stops a held job at once", by: "TestMoveWaitsForTheRunOfAJob", pkg: "tests/machinetest", edits: []edit{
		{inMachine + "run.go", " && !m.awaitsJob(a)", ""},
	}},
}
