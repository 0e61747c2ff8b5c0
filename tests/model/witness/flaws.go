package witness

// Flaw is one way to get the rules wrong, or an assumption that does not hold.
type Flaw string

// NoFlaw stands for the protocol as it is.
const NoFlaw Flaw = ""

// Flaws of [Model]. Each must let the app run after its session is expired.
const (
	ShortTTL        Flaw = "ttl stays short although the record names witnesses"
	OneAnswer       Flaw = "the answer of one witness is enough"
	FromArrival     Flaw = "a pulse counts from the arrival of its answer"
	NoCap           Flaw = "pulses count for longer than Grace" // also a flaw of Loss
	RestRenews      Flaw = "a pulse that replaces a renewal also restarts Grace"
	Revives         Flaw = "a late answer moves a deadline that has passed"
	FirstByPulse    Flaw = "a pulse gives a session its first deadline"
	OnlyOld         Flaw = "only the witnesses of the acknowledged write must answer"
	OnlyNew         Flaw = "only the witnesses of the latest write must answer"
	ForgetsGivenUp  Flaw = "the witnesses of a write that was given up need not answer"
	CountsUnnamed   Flaw = "pulses count although a write names nobody"
	IgnoresAnswers  Flaw = "a witness that expires ignores its own answers"
	IgnoresChange   Flaw = "a witness that expires ignores how long the record is unchanged"
	StrangerExpires Flaw = "a node that is no witness trusts its own silence"
	RestartIsSilent Flaw = "a restarted witness counts as silent"
	HeirIsSilent    Flaw = "the owner's next process counts as silent"

	TwinWitness Flaw = "a second process has the ID of a witness"
	TwinOwner   Flaw = "a second process has the ID of the owner"
	LosesWrite  Flaw = "the store loses a write that has changed the witnesses"
)

// Flaws of [Pair], which also has several flaws of [Model].
const (
	NoConsent             Flaw = "the second witness ignores its own answers"
	StrangerConsents      Flaw = "the consent of a node that is no witness counts"
	AsksEarly             Flaw = "a witness asks before it has been silent for the short lease"
	ConsentOutlastsAnswer Flaw = "a consent counts although the asking witness has answered a pulse since its question"
	ConsentOutlastsWrite  Flaw = "a consent counts although the record has changed since the question"
	KeepsLongDeadline     Flaw = "a renewal has a short lease while the deadline is still that of the long one"
)

// Flaws of [Loss]. Each must let the app run after the wait.
const (
	NoMajority       Flaw = "the witnesses need only be half of the panel"
	AnswersAfterLoss Flaw = "a witness answers after it has seen the loss"
	CountsAfterLoss  Flaw = "the owner counts pulses after it has seen the loss"
	NoGrace          Flaw = "the wait does not grow by Grace"
	OnlyCalm         Flaw = "calm nodes end the whole wait"
	FewCalm          Flaw = "fewer than half of the panel are calm"
	CalmUnaware      Flaw = "a node is calm without having seen the loss"
	CalmAnswers      Flaw = "a node is calm although it has just answered a pulse"
	CalmPulses       Flaw = "a node is calm although it has just sent a pulse"
	CalmAtOnce       Flaw = "a new process is calm at once"

	Namesake   Flaw = "a second process has the name of a node of the panel"
	OtherPanel Flaw = "the waiting node takes itself for the whole panel"
	ReadsOld   Flaw = "a new process reads the data from before the loss"
)

// Flaws of [Gone]. Each must let the app run after its session is expired.
const (
	GoneAtOnce   Flaw = "the session is expired without the usual lease"
	AnyLostVoter Flaw = "a lost voter counts although it is no witness"
	AnyCopy      Flaw = "a copy counts although its original is no witness"
	FewCopies    Flaw = "the copies need not be a majority of the voters"

	LostVoterRuns Flaw = "a lost voter starts again with its data"
	SecondCluster Flaw = "most voters run on both their originals and their copies"
)

// The models hold in spite of these flaws. Their conditions only matter in cases that the models leave out, such as a
// clock that stands still.
const (
	AnswersEnded  Flaw = "a witness answers for a session that has ended, or that it expires"
	CountsRefused Flaw = "the owner counts pulses after a refused renewal"
	SelfIsCalm    Flaw = "the waiting node takes itself for calm although it has just sent or answered a pulse"
)
