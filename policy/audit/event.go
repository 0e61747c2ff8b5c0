package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
)

// schema is the version of the events that this program writes.
const schema = 1

// Event is one entry of a cluster's history. Events are for operators and for Check. Nodes base no
// decisions on them.
type Event struct {
	Schema int          `json:"schema"` // higher than 1: from a newer version
	Time   time.Time    `json:"time"`
	Seq    uint64       `json:"seq,omitempty"` // position in the stream; set by the server
	Type   EventType    `json:"type"`
	App    policy.App   `json:"app"`
	Node   node.Name    `json:"node"`
	From   node.Name    `json:"from"`
	Epoch  policy.Epoch `json:"epoch"`
	Detail string       `json:"detail"`

	Proof policy.Proof   `json:"proof,omitempty"` // for node_down and certified: how the death was proved
	Who   *access.Caller `json:"who,omitempty"`   // who gave the command, according to the NATS server

	// Check uses the following fields as evidence. Not every event has all of them.
	Session  policy.Session `json:"session,omitempty"`   // the session that the event is about
	Dead     policy.Nonce   `json:"dead_life,omitempty"` // for node_down and certified: the process that had the session
	Claim    policy.Nonce   `json:"claim,omitempty"`     // nonce of the claim
	Replaces policy.Session `json:"replaces,omitempty"`  // for a claim: the ended session that owned the app before
	Run      uint64         `json:"run,omitempty"`       // the instance; numbered within Process
	Op       string         `json:"op,omitempty"`        // the write that was acknowledged
	By       node.Name      `json:"by,omitempty"`        // the node that wrote the event
	Process  policy.Nonce   `json:"life,omitempty"`      // the process of that node
	N        uint64         `json:"n,omitempty"`         // the number of this event within Process, starting at 1
	Lost     uint64         `json:"lost,omitempty"`      // how many events of Process before this one were dropped for lack of space
	Clock    string         `json:"clock,omitempty"`     // identifies the monotonic clock that measured Mono and Sent
	Mono     time.Duration  `json:"mono,omitempty"`      // when the node learned of the event
	Sent     time.Duration  `json:"sent,omitempty"`      // when the acknowledged request was sent

	// Repeat says that a job has had such an event within the last hour, and has not worked since.
	Repeat bool `json:"repeat,omitempty"`

	// Singleton says that App is a name of "regent run". An app may have had that name earlier, with epochs of its own.
	Singleton bool `json:"singleton,omitempty"`

	// End says for the app_exited of a singleton whether anybody has expected it. Version 0.2.0 leaves it out.
	End End `json:"end,omitempty"`

	Warning bool `json:"-"` // the node logs the event as a warning

	extra policy.Extra
}

// End says why a run has ended.
type End string

// The ends of a run.
const (
	EndDone       End = "done"       // a job has succeeded
	EndRequested  End = "requested"  // somebody has stopped the run
	EndUnexpected End = "unexpected" // the run has failed, or a service has ended by itself
)

// Newer reports whether the event has a newer schema than this program knows.
func (e *Event) Newer() bool { return e.Schema > schema }

// ID identifies the event. It stays the same if the event is written again.
func (e *Event) ID() string { return string(e.Process) + "-" + strconv.FormatUint(e.N, 10) }

// Text returns the detail and who gave the command.
func (e *Event) Text() string { return access.ByWhom(e.Detail, e.Who) }

// Details returns the epoch, the earlier node and the Text, as far as the event has them.
func (e Event) Details() string {
	var parts []string
	if e.Epoch > 0 {
		parts = append(parts, fmt.Sprint("epoch ", e.Epoch))
	}
	if e.From != "" {
		parts = append(parts, "from "+string(e.From))
	}
	if text := e.Text(); text != "" {
		parts = append(parts, text)
	}
	if e.Lost > 0 {
		parts = append(parts, fmt.Sprintf("the history has lost %d of the events of %s before this one", e.Lost, e.By))
	}
	return strings.Join(parts, ", ")
}

// MarshalJSON keeps the fields that a newer version has added.
func (e Event) MarshalJSON() ([]byte, error) {
	type plain Event
	e.Schema = max(e.Schema, schema)
	return policy.EncodeObject(plain(e), e.extra)
}

// UnmarshalJSON ignores fields to which a newer version has given another type.
func (e *Event) UnmarshalJSON(b []byte) (err error) {
	type plain Event
	e.extra, err = policy.DecodeObject(b, (*plain)(e))
	if _, other := errors.AsType[*json.UnmarshalTypeError](err); other {
		return nil
	}
	return err
}

// EventType says what happened.
type EventType string

// The types of events. Their comments are in docs/reference.md.
const (
	NodeSyncing    EventType = "node_syncing"     // a booting node waits for other nodes
	NodeUp         EventType = "node_up"          // a node has booted, or has a lease again
	NodeSuspect    EventType = "node_suspect"     // a node is silent, or has lost its connection
	NodeDown       EventType = "node_down"        // a node is proved dead; once for each death
	NodeLeft       EventType = "node_left"        // a node has shut down
	NodeRefused    EventType = "node_refused"     // a node runs a version before 0.7.0
	AppStarting    EventType = "app_starting"     // a start has begun
	AppStarted     EventType = "app_started"      // a start is complete
	AppStartFailed EventType = "app_start_failed" // a start has failed
	AppStopping    EventType = "app_stopping"     // a stop has begun
	AppStopped     EventType = "app_stopped"      // a stop is complete
	AppExited      EventType = "app_exited"       // an instance has ended by itself
	ServiceDown    EventType = "service_down"     // a service of a running Compose project has ended, or was stopped
	AnnounceFailed EventType = "announce_failed"  // the command announce has begun to fail
	AppFrozen      EventType = "app_frozen"       // a node without a lease has frozen an instance
	AppThawed      EventType = "app_thawed"       // a frozen instance runs again
	SingletonLost  EventType = "singleton_lost"   // "regent notify" has seen that a singleton has lost its owner, and that no standby has taken over
	JobFailed      EventType = "job_failed"       // a run of a job could not start, has ended with an error, or has reached its timeout
	JobInterrupted EventType = "job_interrupted"  // a stop or the loss of its node has ended a run
	JobMissed      EventType = "job_missed"       // one or more due times have passed without a run
	JobOverdue     EventType = "job_overdue"      // an earlier run or a wrong clock holds up a job
	JobRecovered   EventType = "job_recovered"    // a run has succeeded after bad results
	Failover       EventType = "failover"         // an app has moved because its node went down, or it kept crashing there
	SlowFailover   EventType = "slow_failover"    // a failover took over a second longer than forecast
	Takeover       EventType = "takeover"         // an app has moved in an orderly way
	DataLost       EventType = "data_lost"        // an app or a group starts on files that may lack its latest writes; names the span from the copy until the old owner was last heard
	Claimed        EventType = "claimed"          // a node has become the owner of an app
	LeaseLapsed    EventType = "lease_lapsed"     // a node has lost its lease. It freezes the apps that allow it, and kills the others
	Fenced         EventType = "fenced"           // a node has lost its lease, and has killed its apps
	StoreStalled   EventType = "store_stalled"    // the store answers again after a stall that the apps have outlasted
	Certified      EventType = "certified"        // a warden or a node has seen that the processes of a node are gone
	CleanupFailed  EventType = "cleanup_failed"   // a cleanup has failed, so this node can't run the app
	DoubleOwner    EventType = "double_owner"     // a node has seen two owners of one app
	Permit         EventType = "permit"           // a permission has changed
	Drain          EventType = "drain"            // a node was drained
	Undrain        EventType = "undrain"          // a drain has ended
	Pause          EventType = "pause"            // automatic moves were paused
	Resume         EventType = "resume"           // a pause has ended; lists the moves that had to wait
	Config         EventType = "config"           // the specification or the store has changed
	Voters         EventType = "voters"           // the voters have changed
	Command        EventType = "command"          // somebody has given a command
)

// EventTypes lists the types that this version writes.
var EventTypes = []EventType{
	NodeSyncing, NodeUp, NodeSuspect, NodeDown, NodeLeft, NodeRefused, AppStarting, AppStarted, AppStartFailed, AppStopping, AppStopped, AppExited,
	JobFailed, JobInterrupted, JobMissed, JobOverdue, JobRecovered,
	Failover, SlowFailover, Takeover, Claimed, Fenced, StoreStalled, Certified, CleanupFailed, DoubleOwner, Permit, Drain, Undrain, Pause, Resume,
	LeaseLapsed, AppFrozen, AppThawed,
	Config, Voters, Command, SingletonLost, ServiceDown, DataLost, AnnounceFailed,
}
