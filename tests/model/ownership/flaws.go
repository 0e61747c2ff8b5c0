package ownership

// Flaw is a deliberate mistake in the protocol. Each flaw must break a rule or leave the cluster stuck.
// This shows that the affected part of the protocol is needed, and that the model detects mistakes.
type Flaw string

// Flaws.
const (
	NoFlaw Flaw = ""

	// Flaws in the proof of death.
	CertifiesBeforeKill  Flaw = "the warden certifies a death before the apps are gone"
	CertifiesByPid       Flaw = "a node of the same host looks at the node process only"
	CertifiesAnySession  Flaw = "the proof of death ends whatever session the record names"
	ProofOverwrites      Flaw = "the proof of death is written without comparing revisions"
	SparesNodeProcess    Flaw = "the warden kills the apps, but not the node process"
	KillsKnownGroups     Flaw = "an app may run before the warden knows its process group"
	AppOutlivesBoth      Flaw = "an app survives when node process and warden die"
	RegistersOverLive    Flaw = "a new node process replaces a session that is still live"
	EndedByName          Flaw = "a session counts as ended because an earlier one of the same node has ended"
	ReplacedIsNotEnded   Flaw = "a newer session does not count as the end of the older one"
	ExpiryNeedsSession   Flaw = "only a node with a session may expire another"
	ReturnStopsFailover  Flaw = "a node that comes back without the app stops the failover"
	StartWaitsForTimeout Flaw = "the failover timeout delays a start, too"

	// Flaws in claims and starts.
	UnknownClaimCounts Flaw = "a claim without an answer counts as accepted"
	StartsAfterFence   Flaw = "an answer counts although the session was given up"
	StartsAfterClose   Flaw = "an answer counts although the node has closed its session"
	ClosesBeforeGone   Flaw = "a node closes its session before its app is gone"
	ClaimOverwrites    Flaw = "a claim is written without comparing revisions"
	OwnClaimIsForeign  Flaw = "a node can't claim again what the record says that it owns"
	TrustsReadClaim    Flaw = "a node starts the app when it reads its own claim, with another one open"

	// Flaws in releases and takeovers.
	ReleaseOverwrites    Flaw = "a release is written without comparing revisions"
	ReleasesBeforeGone   Flaw = "the owner releases the app, and then stops it"
	RestartsAfterRelease Flaw = "the owner starts the app again after a release without an answer"
	StartsOnStopping     Flaw = "the next node starts when the owner begins to stop"
	StartsOnRelease      Flaw = "the next node starts when the record is free, without a claim"
	StartsOnAsk          Flaw = "a node starts when the record is free, because it once asked"
	DeadNextStays        Flaw = "nobody removes a dead node from next"
	OwnNextStays         Flaw = "a node in next that can't run the app stays there"
	ClaimKeepsNext       Flaw = "a claim leaves next as it is"
	IgnoresNext          Flaw = "a free app is claimed by the best node only, even if another is next"

	// Flaws in start and stop commands, and in handling apps that end by themselves.
	WaitsForDead     Flaw = "the first claim waits for a node that is down"
	WaitsForBanned   Flaw = "the first claim waits for a node without permission"
	WaitsForFailed   Flaw = "the first claim waits for a node on which the app has failed"
	WaitsAgain       Flaw = "the first claim waits for a node that ended and came back"
	EveryStartWaits  Flaw = "a start waits for better nodes although the app was started here before"
	ClaimKeepsFirst  Flaw = "a claim leaves first as it is"
	IgnoresNewStart  Flaw = "the owner runs on although the app was stopped and started again"
	StopsInTwoWrites Flaw = "an app that has ended is released first and marked as stopped later"
	ExitCancelsStart Flaw = "the end of an app marks it as stopped although somebody started it again"
	FailureIsWritten Flaw = "the last node on which the app fails marks it as stopped"
)
