package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// Action is something that the caller must do.
type Action interface{ action() }

type (
	// Write is a compare-and-set. The result arrives as Wrote within the lease's Request time, with
	// OutcomeUnknown if the store did not answer. Op is for traces.
	Write struct {
		Req   RequestID
		Op    Op
		Write policy.Write
	}

	// Read reads a record through the stream leader. The result arrives as ReadDone within the lease's
	// Request time.
	Read struct {
		Req RequestID
		Key policy.Key
		Alt bool // use another server than usual
	}

	// Remember writes Memory to disk. The result arrives as Remembered. At most one is pending at a time.
	Remember struct {
		Req    RequestID
		Memory Memory
	}

	// StartApp starts an instance. The result arrives as Started or StartFailed. Session and Epoch are
	// empty for a local app.
	StartApp struct {
		Run       InstanceID
		App       policy.App
		Session   policy.Session
		Epoch     policy.Epoch
		StartType policy.StartType
		From      node.Name
		Phases    []policy.Phase  // for a distributed app, taken from the cluster's specification
		Schedule  policy.Schedule // set for a job, also from there
		Together  []policy.App    // the app's group in start order, also from there; for a job, its service and itself
		Awaits    string          // see SteerJob
		GivenUp   appdata.Parting // the app may start on an incomplete copy of the data that this holder has

		Idle        bool // the instance runs no program, and only stamps the data; see apart.go
		HoldCleanup bool // other apps rely on this one, so its cleanup waits for StopApp or KillApp
	}

	// StopApp stops an instance gracefully. Exited follows, or StartFailed if the start was not
	// complete.
	StopApp struct{ Run InstanceID }

	// KillApp kills an instance at once. Exited or StartFailed follows.
	KillApp struct {
		Run     InstanceID
		Cause   string
		TooSlow bool // the start has taken too long; this node still has the right to run the app
	}

	// SendHeartbeat publishes a heartbeat. It needs no answer.
	SendHeartbeat struct {
		Heartbeat Heartbeat
		To        []node.Name // nil: all nodes
	}

	// SendPulse sends a pulse or its answer to some nodes. It needs no answer.
	SendPulse struct {
		Pulse Pulse
		To    []node.Name
	}

	// Prove asks whether all processes of a node on this host are gone. The result arrives as Proved.
	Prove struct{ Record policy.SessionRecord }

	// Reply answers a Command. Err is nil on success.
	Reply struct {
		ID  CallID
		Err *Refusal
	}

	// TookEffect says that a Command has taken effect, and now only waits for the result. Giving the
	// command again would carry it out twice. TookEffect comes at most once, and before the Reply.
	TookEffect struct{ ID CallID }

	// Emit adds an event to the history. It needs no answer, and nothing waits for it.
	Emit struct{ Event audit.Event }

	// ExitNode ends the node with an exit code. It is the last action.
	ExitNode struct {
		Code   int
		Reason string
		Hint   string
		Theirs *policy.SpecRecord // the cluster's specification, if the node ends because its own differs
	}
)

func (Write) action()         {}
func (Read) action()          {}
func (Remember) action()      {}
func (StartApp) action()      {}
func (StopApp) action()       {}
func (KillApp) action()       {}
func (SendHeartbeat) action() {}
func (SendPulse) action()     {}
func (Prove) action()         {}
func (Reply) action()         {}
func (TookEffect) action()    {}
func (Emit) action()          {}
func (ExitNode) action()      {}

// Op says what a write is for. Most are rows of the table in docs/dev/protocol.md.
type Op string

// The purposes of writes.
const (
	OpRegister  Op = "register"
	OpRenew     Op = "renew"
	OpExpire    Op = "expire"
	OpCertify   Op = "certify"
	OpClose     Op = "close"
	OpCreate    Op = "create"
	OpClaim     Op = "claim"
	OpRunning   Op = "running"
	OpThaw      Op = "thaw"
	OpRelease   Op = "release"
	OpAsk       Op = "ask"
	OpClearNext Op = "clear own next"
	OpClearDead Op = "clear dead next"
	OpStopWant  Op = "stop"
	OpStartWant Op = "start"
	OpMarkEnded Op = "mark ended"
	OpMarkHang  Op = "mark hang"
	OpMarkClean Op = "mark clean"
	OpMarkState Op = "mark state"
	OpReassert  Op = "rule 6 re-assert" // stored events have this text
	OpRecreate  Op = "recreate"
	OpPermit    Op = "persist permission"
	OpSpec      Op = "write specification"
	OpOrder     Op = "write order"
	OpFollow    Op = "carry out order"
)

// Refusal says why a command was refused. The command line and the micro service translate it.
type Refusal struct {
	Kind   RefusalKind
	Reason string
}

// RefusalKind is the class of a Refusal.
type RefusalKind string

// Refusal kinds. Where OTP's application module has a word for one, it is used here.
const (
	RefuseNotLoaded      RefusalKind = "not loaded"          // no configuration describes the app
	RefuseRemoved        RefusalKind = "not loaded any more" // the app was taken out of the specification
	RefuseUndefined      RefusalKind = "undefined app"       // the app has no command and is not registered
	RefuseAlreadyStarted RefusalKind = "already started"
	RefuseNotStarted     RefusalKind = "not started"
	RefuseNeedsApp       RefusalKind = "needed app not started" // the key "after" names the needed app
	RefuseNotRunning     RefusalKind = "not running distributed"
	RefuseRunsHere       RefusalKind = "already running locally"
	RefuseBadType        RefusalKind = "bad type"
	RefuseFailed         RefusalKind = "start failed"
	RefuseClosing        RefusalKind = "closing"
	RefuseStopped        RefusalKind = "stopped"   // a later stop cancelled the command
	RefuseOvertaken      RefusalKind = "overtaken" // a later command replaced this one
	RefuseInUse          RefusalKind = "running"   // the app must be stopped before this change
	RefuseMismatch       RefusalKind = "distribution mismatch"
	RefuseTooMany        RefusalKind = "too many apps"
	RefuseVoters         RefusalKind = "specification differs" // only "regent voters" changes the voters
	RefuseBehind         RefusalKind = "applied, but not on all nodes"
	RefuseBlocked        RefusalKind = "blocked" // a cleanup has failed on this node
	RefuseNowhere        RefusalKind = "no node can run the app"
	RefuseUnfit          RefusalKind = "not ready to take over"
	RefuseLosesData      RefusalKind = "would lose data"
	RefuseNoNode         RefusalKind = "unknown node"
	RefuseNodeInUse      RefusalKind = "node in use"
	RefuseShorter        RefusalKind = "another command lasts longer"
	RefuseOlder          RefusalKind = "older node" // the lists that this node has do not allow the command yet
	RefuseNoVerb         RefusalKind = "unknown verb"
	RefuseGivenUp        RefusalKind = "given up" // not written in time, or the caller has gone
)

// Error makes each RefusalKind an error for errors.Is. The text is also its value on the wire, so it
// must not change.
func (k RefusalKind) Error() string { return string(k) }

// Is makes RefuseRemoved match RefuseNotLoaded in errors.Is, and RefuseNeedsApp match RefuseNotStarted.
func (k RefusalKind) Is(target error) bool {
	return k == RefuseRemoved && target == RefuseNotLoaded || k == RefuseNeedsApp && target == RefuseNotStarted
}

func (r *Refusal) Unwrap() error { return r.Kind }

func (r *Refusal) Error() string {
	if r.Reason == "" {
		return string(r.Kind)
	}
	return string(r.Kind) + ": " + r.Reason
}
