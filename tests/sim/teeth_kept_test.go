package sim

const (
	fileCopies  = inMachine + "copies.go"
	fileInstant = "policy/appdata/instant.go"
	fileDescent = "policy/appdata/descent.go"
	fileGroup   = "policy/appdata/group.go"
	fileBehind  = "policy/appdata/behind.go"

	testSnapshot = "TestAHolderFromASnapshotYieldsToALaterCopy"
)

// keptTooth is a bug in the rules for the key "copy_every", which the main simulation must notice.
func keptTooth(name, by string, e edit) tooth {
	return tooth{name: "data: kept: " + name, by: by, also: "why", kept: true, edits: []edit{e}}
}

// moveTooth is such a bug that a scenario must notice.
func moveTooth(name, test string, e edit) tooth {
	return tooth{name: "data: kept: " + name, by: test, pkg: "tests/machinetest", edits: []edit{e}}
}

var keptTeeth = []tooth{
	keptTooth("a former owner sets nothing aside", "C1", edit{fileDescent, "case s.Node == self:", "case false:"}),
	keptTooth("a planned move sets files aside", "C2", edit{fileDescent, "case s.Final != 0 && base.Final >= s.Final:", "case false:"}),
	keptTooth("a database fails over", "C3|loss", edit{inMachine + "holder.go", "p.Database = m.dataOn(h.app, n).Copy.Waits", ""}),
	keptTooth("a blurred copy counts as an instant", "C3|loss", edit{fileInstant, "(c.Waits || !r.Instant)", "c.Waits"}),
	keptTooth("a database waits on an instant", "C6|I5|I6", edit{fileInstant, "(c.Waits || !r.Instant)", "true"}),
	keptTooth("a blurred copy keeps a database from an instant", "C6|I5|I6", edit{fileCopies, "waits != k.waitsOn(n) {", "false {"}),
	keptTooth("a database gives its instant up", "C8", edit{fileInstant, "return own.Instant &&", "return false &&"}),
	keptTooth("a copy gets the stamp of its end", "loss|C1|C3", edit{"policy/appdata/offer.go", "\t\t\te.Final = 0", "\t\t\te = end[i]"}),
	keptTooth("the release waits for no copy", "C4|I5|I6", edit{inMachine + "owner.go", " || a.awaitsLastCopy()", ""}),
	keptTooth("the stop waits for no copy", "C5", edit{fileCopies, "return k.head.move.HoldsStop() &&", "return false &&"}),
	keptTooth("the best standby trails a worse one", "C7", edit{"policy/appdata/standby.go", "source.Trails = ", "source.Trails = false && "}),
	moveTooth("group: it fails over to two moments", "TestAGroupFailsOverOnlyToOneMoment", edit{inMachine + "holder.go", "p.Mixed = m.isMixedOn(h.app, n)", ""}),
	keptTooth("group: a failing member holds no other back", "C6", edit{fileGroup, "return own.State == Fit && other.State == Fit", "return false"}),
	keptTooth("snapshot: a copy leaves no stamp on the holder", "C1", edit{fileBehind, "return bringsChanges &&", "return false &&"}),
	keptTooth("snapshot: a standby trusts a store that went back", "C1", edit{fileDescent, "; isCutOff {", "; isCutOff && false {"}),
	keptTooth("snapshot: a standby copies before the holder's start", "C1", edit{"policy/appdata/offer.go", "case r.hasGoneBack(e.Stamp, f.Stamp):", "case false:"}),
	moveTooth("snapshot: the holder does not yield", testSnapshot, edit{"policy/appdata/report.go", "p.Supersedes(r) {", "false {"}),
	moveTooth("snapshot: the standby waits for the holder", testSnapshot, edit{inMachine + "holder.go", "phase == PhaseUp && m.supersedesHolder(h, n):", "false:"}),
	moveTooth("snapshot: any later stamp counts", "TestAHolderKeepsItsAppAfterAPowerFailure", edit{fileBehind, "!holder.Behind || ", ""}),
	moveTooth("consent: a resume does not ask", "TestAResumeAsksBeforeItLosesData", edit{inMachine + "order.go", "return m.refuseResume(c)", "return nil"}),
	moveTooth("consent: an undrain does not ask", "TestAnUndrainAsksBeforeItLosesData", edit{inMachine + "order.go", ", m.refuseUndrain(c))", ")"}),
	moveTooth("consent: a silent owner counts as running", "TestAResumeAsksWhileTheLeaseOfASilentHolderLives", edit{inMachine + "consent.go", `m.liveOwner(a) == ""`, "!m.live(a.rec.Owner)"}),
	moveTooth("consent: only without a wait", "TestConsentDoesNotDependOnTheWait", edit{inMachine + "consent.go", "== appdata.Forever", "> 0"}),
	moveTooth("consent: unchecked data counts as complete", "TestANodeThatHasNotLookedMayLackData", edit{inMachine + "consent.go", "state != appdata.Fit &&", "state == appdata.Unfit &&"}),
	moveTooth("consent: only a drain of the holder asks", "TestADrainAsksBeforeItMovesAJobToAnotherIncompleteCopy", edit{inMachine + "holder.go", "m.leavesByDrain(paused, h, n) {", "paused && m.isDrained(h.holder) {"}),
	moveTooth("priority beats a newer copy", "TestTheNewestCopyReplacesALostHolder", edit{inMachine + "holder.go", " || m.keepingOf(head).isBetterOn(other, n)", ""}),
	moveTooth("a failed move is repeated at once", "TestAFailedLastCopyCostsOneRestart", edit{fileCopies, "!theirs.Rests ||", "true ||"}),
	moveTooth("a group moves before it has started", "TestAHangingLastCopyCostsAGroupOneRestart", edit{fileCopies, "m.reportOf(b, owner).Began", "m.reportOf(k.head, owner).Began"}),
	moveTooth("a node without a job's data asks for its service", "TestAServiceIsNotStoppedForANodeThatLacksTheDataOfItsJob", edit{fileCopies, "if k.hasUnfitDataOn(n) {", "if false {"}),
	moveTooth("a holder waits for the node of a job's data", "TestAServiceStartsOnItsHolderAlthoughItsJobWasAcceptedElsewhere", edit{inMachine + "holder.go", " || m.passed(max(job.chosenAt, service.since).Add(lookMax+m.cfg.Lease.TTL)) {", " {"}),
	moveTooth("a shutdown waits for no copy", "TestAShutdownKeepsItsLeaseDuringALongLastCopy", edit{inMachine + "exit.go", " && !slices.ContainsFunc(m.apps, (*app).awaitsLastCopy)", ""}),
}
