package sim

const (
	inCandidate = "policy/candidate/"
	twoAtOnce   = "two at once"
)

// singletonTooth is a bug in policy/candidate.
func singletonTooth(name, by, file, old, broken string) tooth {
	return tooth{name: "singleton " + name, by: by, singleton: true, edits: []edit{{inCandidate + file, old, broken}}}
}

// spreadTooth is a bug in the choice of a replica.
func spreadTooth(name, by, file, old, broken string) tooth {
	return tooth{name: "singleton spread: " + name, by: by, pkg: "tests/sim/singleton", edits: []edit{{inCandidate + file, old, broken}}}
}

// The numbers are those of the rules in docs/dev/singleton.md.
var singletonTeeth = []tooth{
	singletonTooth("1: a record from another bucket is trusted", twoAtOnce, "view.go", "lost || s.Record.Bucket != v.bucket", "lost"),
	{name: "singleton 1: a damaged record is free", by: twoAtOnce, also: "epoch", singleton: true, edits: []edit{{inCandidate + "view.go", "lost || s.Rev > 0 || v.high > 0", "lost || v.high > 0"}}},
	singletonTooth("2: an owned record is free a little early", twoAtOnce, "view.go", "v.seenAt+time.Duration(v.Record.TTL))", "v.seenAt+time.Duration(v.Record.TTL)*99/100)"),
	singletonTooth("2: a standby waits for its own lease", twoAtOnce, "view.go", "v.seenAt+time.Duration(v.Record.TTL))", "v.seenAt+min(time.Duration(v.Record.TTL), 3*time.Second))"),
	singletonTooth("2: a doubtful record is free", twoAtOnce, "view.go", "return max(at, v.seenAt+v.longest)", "return at"),
	singletonTooth("3: a new candidate claims in a young bucket", twoAtOnce, "view.go", "max(v.bucketAt+v.slewWait+v.longest, v.seenAt)", "v.seenAt"),
	singletonTooth("4: the acknowledgement starts the command", twoAtOnce, "owner.go", "\t\tm.request.lookAt = 0\n", "\t\tm.confirmClaim(m.view.Rev)\n"),
	singletonTooth("5: the deadline counts from the acknowledgement", twoAtOnce, "owner.go", "sent, sent.Boot+m.Lease.Fence()", "m.now, m.now.Boot+m.Lease.Fence()"),
	singletonTooth("5: a late acknowledgement moves the deadline", "deadline", "owner.go", "case m.now.Boot < c.deadline:", "default:"),
	singletonTooth("6: the owner never replaces a doubtful record", "steady|loss", "owner.go", "!m.owns() && !replaceable", "!m.owns() || !replaceable && v.doubted"),
	singletonTooth("7: the owner frees a doubtful record", twoAtOnce, "owner.go", "case !m.owns() || v.doubted:", "case !m.owns():"),
	singletonTooth("7: the owner frees the record of another", twoAtOnce+"|steady", "owner.go", "case !m.owns() || v.doubted:", "case v.Record == nil || v.Record.Owner == \"\" || v.doubted:"),
	singletonTooth("7: the warden frees the record of another", twoAtOnce, "record.go", " || s.Record.Process != death.Process", ""),
	singletonTooth("7: the owner never frees the record", "hand-over", "owner.go", "case !m.owns() || v.doubted:", "case !m.owns() || v.doubted || !m.Job.Once:"),
	singletonTooth("8: no epochs are skipped", "epoch", "view.go", "+ policy.EpochGap", "+ 1"),
	singletonTooth("8: a standby keeps its epoch to itself", "epoch", "standby.go", "r.Epoch < v.high) && v.high > 0:", "r.Epoch < v.high) && false:"),
	singletonTooth("9: a candidate claims just after a restart", twoAtOnce, "view.go", "max(at, v.restartOver())", "max(at, 0)"),
	singletonTooth("9: a claim of an earlier term starts the command", twoAtOnce, "owner.go", " || m.view.outdated() || m.view.Rev", " || m.view.Rev"),
	singletonTooth("9: a release names the present term", twoAtOnce, "owner.go", "m.claim.state == releasing { //", "false { //"),
	singletonTooth("9: no epochs are skipped after a restart", "epoch", "view.go", "free && !v.sawRestart && born < v.restartOver()", "free && false"),
	singletonTooth("job: a success is ignored", "job", "job.go", "case r.Last.Outcome == Succeeded:", "case false:"),
	singletonTooth("job: one retry too many", "job", "job.go", "r.Failures > m.Job.Retry", "r.Failures > m.Job.Retry+1"),
	singletonTooth("job: an ended run is no reason to skip", "job", "job.go", ` || r.Last.Outcome != "")`, ")"),
	singletonTooth("job: a result is dropped in silence", "job", "owner.go", "c.unrecorded && (r == nil || r.Last != c.result)", "c.unrecorded && r == nil"),
	singletonTooth("deploy: a refused peer takes its voter away", "deploy", "commands.go", "if !m.votes() {", "if true {"),
	singletonTooth("deploy: a refused peer claims", "deploy", "standby.go", "case refused:", "case refused && m.reached(v.freeAt()):\n\t\tm.refusal = nil\n\t\tm.sendClaim()"),
	singletonTooth("deploy: a refusal never ends", "takeover", "commands.go", "case !m.request.open:", "case false:"),
	singletonTooth("deploy: an old candidate does not accept a new one", "deploy", "commands.go", " && !h.NewCommand", ""),
	singletonTooth("order: the lowest priority goes first", "order", "rivals.go", "b.Priority, a.Priority", "a.Priority, b.Priority"),
	singletonTooth("order: a late hello counts for ever", "order", "rivals.go", "all.known[i] = r", "all.known[i].Hello, all.known[i].heardAt = h, m.now.Boot"),
	spreadTooth("the first replica does not wait for the others", "TestSpreadOfNewReplicas", "spread.go", "max(m.view.freeAt(), m.born+gatherFor)", "m.view.freeAt()"),
	spreadTooth("a cold start has no patience", "TestSpreadOfNewReplicas", "spread.go", "m.plannedAt() + gatherFor + m.Lease.TTL/4", "m.plannedAt()"),
	spreadTooth("running functions don't count", "TestSpreadMovesAFunctionOnceInADeploy", "spread.go", "load[m.view.Record.program().Replica]++", ""),
	spreadTooth("the oldest replica goes first", "TestSpreadMovesAFunctionOnceInADeploy", "replica.go", "b.Began, a.Began", "a.Began, b.Began"),
	spreadTooth("a dead replica stays in the plan", "TestSpreadPassesOverADeadReplica", "spread.go", "r.heardAt < due", "false"),
	spreadTooth("a function stays where it has crashed", "TestACrashedFunctionIsCalledAgain", "spread.go", "lastOwner = r.Process", ""),
}
