package sim

// voterTeeth break the decisions of a voter. The simulation has no voters, so the tables of policy must notice.
var voterTeeth = []tooth{
	{name: "quick recovery: it ends within a lease", pkg: "tests/machinetest", by: "TestARecoveryOutlastsTheLeaseOfALostClaim", edits: []edit{
		{"policy/voters/replica/recovery.go", "s.State == policy.SessionLive", "s.State == policy.SessionLive && false"},
	}},
	{name: "quick recovery: it ends before a node notices", pkg: "tests/machinetest", by: "TestARecoveryWaitsUntilEachNodeHasNoticedTheLoss", edits: []edit{
		{"policy/voters/replica/recovery.go", "wait := noticeMax", "wait := time.Second"},
	}},
	{name: "quick recovery: a candidate writes meanwhile", pkg: "embedded", by: "TestServerThatRefusesNodesRefusesOtherWritersOfTheRecords", edits: []edit{
		{"embedded/ports.go", "w.found = bytes.Contains(seen, []byte(storeWrite))", ""},
	}},
	{name: "repair: a copy is deleted while another voter is incomplete", pkg: "policy/voters/repair", by: "TestLastGoodCopyIsNeverDeleted", edits: []edit{
		{"policy/voters/repair/repair.go", "return len(incomplete) == 0", "return true"},
	}},
	{name: "repair: a copy is deleted although the leader lacks its records", pkg: "policy/voters/repair", by: "TestLastGoodCopyIsNeverDeleted", edits: []edit{
		{"policy/voters/repair/repair.go", " || c.LeaderLost != \"\"", ""},
	}},
	{name: "repair: a copy is deleted without a second comparison", pkg: "policy/voters/repair", by: "TestLastGoodCopyIsNeverDeleted", edits: []edit{
		{"policy/voters/repair/repair.go", "s.repair == Refetch && s.removedAt.IsZero()", "false"},
	}},
	{name: "repair: a copy is deleted before the other voters are asked", pkg: "policy/voters/repair", by: "TestLastGoodCopyIsNeverDeleted", edits: []edit{
		{"policy/voters/repair/repair.go", "now.Add(compareRetry), Rest", "now.Add(compareRetry), Refetch"},
	}},
	{name: "repair: the leader deletes its copy", pkg: "policy/voters/repair", by: "TestLastGoodCopyIsNeverDeleted", edits: []edit{
		{"policy/voters/repair/repair.go", "case leader == s.self:", "case leader == s.self && s.Damage == \"\":"},
	}},
	{name: "repair: JetStream restarts while a voter is away", pkg: "policy/voters/repair", by: "TestLastGoodCopyIsNeverDeleted", edits: []edit{
		{"policy/voters/repair/repair.go", " && allConnected", ""},
	}},
	{name: "repair: a damaged copy never leads", pkg: "policy/voters/repair", by: "TestDamagedCopyLeadsOnlyIfNoOtherDoes", edits: []edit{
		{"policy/voters/repair/repair.go", " && s.Leader != \"\"", ""},
	}},
	{name: "repair: a bad disk restarts JetStream again and again", pkg: "policy/voters/repair", by: "TestRefetchesAreRare", edits: []edit{
		{"policy/voters/repair/repair.go", "now.Before(last.next)", "false"},
	}},
	{name: "voters: a second cluster keeps running", pkg: "policy/voters", by: "TestSecondClusterIsRefused", edits: []edit{
		{"policy/voters/conflict.go", ", quorum && theirs.Displaces(r):", ":"},
	}},
	{name: "voters: any other cluster ends a running voter", pkg: "policy/voters", by: "TestSecondClusterIsRefused", edits: []edit{
		{"policy/voters/conflict.go", "if !theirs.Displaces(r) {", "if false {"},
	}},
	{name: "voters: an empty disk counts as complete", pkg: "policy/voters", by: "TestWhenANodeWritesTheRoster", edits: []edit{
		{"policy/voters/rewrite.go", "own.Fetching && len(r.Seats) > 1", "false"},
	}},
	{name: "voters: each voter overwrites a damaged roster", pkg: "policy/voters", by: "TestWhenANodeWritesTheRoster", edits: []edit{
		{"policy/voters/rewrite.go", "r.Rejects(stored) && !own.Leads", "false"},
	}},
	{name: "voters: a voter that was given up returns with its data", pkg: "policy/voters", by: "TestWhenANodeWritesTheRoster", edits: []edit{
		{"policy/voters/rewrite.go", "givenUp && !own.SetAside", "false"},
	}},
	{name: "voters: the leader hands over during a change", pkg: "policy/voters", by: "TestWhenTheLeaderStepsDown", edits: []edit{
		{"policy/voters/leader.go", " && !r.Changing()", ""},
	}},
	{name: "voters: a node without a lease deposes the leader", pkg: "policy/voters", by: "TestWhenTheLeaderStepsDown", edits: []edit{
		{"policy/voters/leader.go", " && l.Fence > 0", ""},
	}},
	{name: "voters: the end of an election moves nodes", pkg: "policy/voters", by: "TestWhenANodeLeavesItsServer", edits: []edit{
		{"policy/voters/server.go", "ping, noRead, {Read: true, Other: true, Within: lease.Request / 2", "{Read: true, Other: true, Within: lease.Request / 2"},
	}},
}
