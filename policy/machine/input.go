package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// Input is an event for the state machine. Applying it updates what the machine knows.
type Input interface{ apply(m *Machine) }

// RequestID numbers the requests of one machine, from 1.
type RequestID uint64

// InstanceID numbers the instances that one machine started, from 1.
type InstanceID uint64

// CallID connects a command with its reply. The caller chooses it.
type CallID uint64

type (
	// Tick says that time has passed. Send it at the time that Wake returns.
	Tick struct{}

	// DiskDoubted says that another write to the data directory has failed. The node then writes its
	// state file, to learn before the next failover whether it could start an app.
	DiskDoubted struct{}

	// Heard is a heartbeat of another node, or of another process that uses this node's name.
	Heard struct{ Heartbeat Heartbeat }

	// Pulsed is a pulse of another node, or the answer of a witness.
	Pulsed struct{ Pulse Pulse }

	// Disconnected says that a node's connection has ended. The machine suspects the node at once. This
	// does not prove that the node is dead.
	Disconnected struct{ Node node.Name }

	// Certified says that a warden has written the death of its node into the node's record, at
	// this revision. The machine then reads the record. The message alone proves nothing.
	Certified struct {
		Node    node.Name       `json:"node"`
		Session policy.Session  `json:"session"`
		Process policy.Nonce    `json:"agent"`
		Rev     policy.Revision `json:"revision"`
	}

	// RefusedBy says that a node answers but refuses our credentials: it has another cookie. The
	// machine uses this only to explain why it waits.
	RefusedBy struct{ Node node.Name }

	// Viewed is an update of the mirror of the bucket.
	Viewed struct{ View policy.View }

	// Wrote answers a Write. Rev is set with OutcomeOK.
	Wrote struct {
		Req     RequestID
		Outcome policy.Outcome
		Rev     policy.Revision
	}

	// ReadDone answers a Read. If OK is false, the read has failed.
	ReadDone struct {
		Req    RequestID
		OK     bool
		Record policy.Record
	}

	// Remembered answers a Remember. If OK is false, the disk still has the previous Memory.
	Remembered struct {
		Req RequestID
		OK  bool
	}

	// Executed says that the command of a StartApp has begun to run. It comes before Started. An app in Go, a unit and a Compose project have no such input.
	Executed struct{ Run InstanceID }

	// Started answers a StartApp: the start is complete.
	Started struct {
		Run InstanceID
		PID int // only for display; 0: the app has no process of its own

		Freezable bool             // the instance can follow a FreezeApp
		FreezeBar policy.FreezeBar // why it can't; empty: it has no cgroup

		OwnAddress bool // a container has its own address on the LAN, and would answer for it while frozen
	}

	// StartFailed answers a StartApp: the app did not start, and all its processes are gone.
	StartFailed struct {
		Run    InstanceID
		Status int // as in Exited
		Cause  status.ExitCause
		Reason string

		NeverReady bool        // the program ran, but ended before its ready check passed
		Unfit      bool        // as in Exited
		WrongData  bool        // the node has refused to start the app on its data
		Fault      fault.Fault // only with WrongData
	}

	// Exited says that an instance has ended, and that all its processes are confirmed gone. It
	// comes whether or not the instance was told to stop.
	Exited struct {
		Run    InstanceID
		Normal bool
		Status int // the exit status of a command
		Cause  status.ExitCause
		Reason string

		Unhealthy time.Duration // time since the last good health check, if failed checks ended the instance
		Unfit     bool          // the app has a problem on this node, and ProgramsChecked tells when it is gone
		WrongData bool          // as in StartFailed, for the run of a job
		Fault     fault.Fault

		UnitFinished bool // the main process of a unit has exited with 0. Without Restart.Always, that is a crash
	}

	// Proved answers a Prove. Gone means that the node's process and all its recorded process groups
	// are confirmed gone.
	Proved struct {
		Node    node.Name
		Process policy.Nonce
		Gone    bool
	}

	// Command is a request of a user. One Reply answers it, maybe much later.
	Command struct {
		ID        CallID
		Verb      Verb
		App       policy.App
		Type      policy.RestartType // for start and takeover; empty: the app's configured type
		All       bool               // stop: on all nodes, whichever owns the app
		Cluster   bool               // start, stop: on all nodes, and until the opposite command
		Node      node.Name          // for drain, undrain and forget
		Voters    []node.Name        // forget: the present voters, which the machine does not know
		For       time.Duration      // drain, pause: end by itself after this time; 0: never
		Force     bool               // drain: also stop apps that no other node can run
		LoseData  bool               // drain, undrain, resume, takeover: an app may start on an incomplete copy of its data
		Reason    string             // the operator's words
		By        string             // the operator who gave the command; empty: a program or a boot option did
		Permitted bool               // for permit: the new permission
		Persist   bool               // for permit: keep the permission across restarts
		Apply     *policy.SpecRecord // config: its Digest, Voters and Specs come from the files
		Spec      *policy.Spec       // load: the app's entry in distributed; nil: keep the known one
		Reload    *Reload            // only for reload
		Detail    string             // config: text for the history
		Code      int                // shutdown: exit code

		Problem      string // takeover: why a start would fail here; empty: no reason is known
		Trial        bool   // takeover: it is the first half of a rehearsal
		DespiteDrain bool   // with Trial: this node may be drained
		Returns      bool   // takeover: it is the second half of a rehearsal

		AcceptData bool // reset: the next start is on this node, although another one has stranded state

		KeepStops bool // start, with Cluster: the members that are stopped alone stay so
		Member    bool // stop, with Cluster: only the app and those that need it, and not its whole group

		AtBoot bool // the command comes from the node's boot options, and never times out
	}

	// Cancel says that the caller of a command has gone away. The machine drops the command. It
	// also gives up what the command asked for, unless that is already written.
	Cancel struct{ ID CallID }
)

func (Tick) apply(*Machine) {}

// Verb names a command, as in OTP's application module.
type Verb string

// Verbs.
const (
	VerbStart    Verb = "start"
	VerbStop     Verb = "stop"
	VerbTakeover Verb = "takeover"
	VerbPermit   Verb = "permit"
	VerbLoad     Verb = "load"
	VerbRestart  Verb = "restart" // stop the instance on this node, and start it again
	VerbReset    Verb = "reset"   // forget crashes and failures
	VerbConfig   Verb = "config"  // apply a specification to the whole cluster
	VerbReload   Verb = "reload"  // use new definitions of the apps on this node
	VerbDrain    Verb = "drain"
	VerbUndrain  Verb = "undrain"
	VerbPause    Verb = "pause" // without an app: the whole cluster
	VerbResume   Verb = "resume"
	VerbForget   Verb = "forget"
	VerbShutdown Verb = "shutdown" // stop all apps, close the session, exit
)

// WardenChecked says whether this node's wardens keep ending. The machine only shows it.
type WardenChecked struct{ Fails bool }

func (in WardenChecked) apply(m *Machine) {
	if m.wardenFails != in.Fails {
		m.wardenFails = in.Fails
		m.markChanged()
	}
}

// MonitoringSeen says how this machine is monitored. The machine only shows it.
type MonitoringSeen status.Monitoring

func (in MonitoringSeen) apply(m *Machine) {
	m.monitoring = status.Monitoring(in)
	m.markChanged()
}
