package status

import (
	"cmp"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/trouble/fault"
)

// AppState is the state of an app in the cluster.
type AppState string

// App states. Their comments are in docs/reference.md.
const (
	AppStopped     AppState = "stopped"      // nobody has started the app, or it was stopped or has finished
	AppWaiting     AppState = "waiting"      // the app waits for a better node, or for an app that it needs
	AppStarting    AppState = "starting"     // an instance has begun, but is not ready yet
	AppRunning     AppState = "running"      // an instance runs
	AppFrozen      AppState = "frozen"       // the owner has lost its lease, and keeps the instance frozen until it reaches the store
	AppStopping    AppState = "stopping"     // the instance was told to stop, and is not gone yet
	AppFailingOver AppState = "failing_over" // the owner is silent, and the app waits for the lease or the failover timeout
	AppFailed      AppState = "failed"       // the start has failed on every node; with Erlang's rules, the first start has failed
	AppBackoff     AppState = "backoff"      // the app has crashed, and starts again after a delay
	AppBlocked     AppState = "blocked"      // the app can't run until somebody removes the cause, which the status names
)

// Halt says why one member of a group stays stopped. A start of that member ends it, and so does a start of a member that needs it.
type Halt string

// The halts.
const (
	HaltOrdered Halt = "ordered" // an operator has stopped the member
	HaltEnded   Halt = "ended"   // the member has ended by itself
)

// App describes one app. While it does not run, Node is empty, unless its group runs on. Epoch is then its last epoch, and Since is the
// time of the last change. StartType and From are the values passed to the app at its start.
type App struct {
	Name         policy.App         `json:"name"`
	State        AppState           `json:"state"`
	Node         node.Name          `json:"node"`
	Epoch        policy.Epoch       `json:"epoch"`
	StartType    policy.StartType   `json:"start_type"`
	From         node.Name          `json:"from"`
	Since        policy.Time        `json:"since"`
	FailoverAt   policy.Time        `json:"failover_at"` // during a failover with a finite failover timeout
	TimeoutMS    *int64             `json:"timeout_ms"`  // nil: infinity, or a local app
	Nodes        [][]node.Name      `json:"nodes"`       // in order of priority; empty: a local app
	StartedOn    []node.Name        `json:"started_on"`
	Permitted    map[node.Name]bool `json:"permitted"`            // has every node of Nodes
	RunningOn    []node.Name        `json:"running_on,omitempty"` // only for a local app
	DownOn       []node.Name        `json:"down_on,omitempty"`    // the nodes that should run a local app too, but don't
	PID          int                `json:"pid,omitempty"`        // of the app's command, on Node
	WaitingFor   node.Name          `json:"waiting_for,omitempty"`
	Next         node.Name          `json:"next,omitempty"`          // the node that has asked to take the app over
	Together     []policy.App       `json:"together,omitempty"`      // the app's group, in start order
	Needs        []policy.App       `json:"needs,omitempty"`         // the members of its group without which it does not run
	Apart        bool               `json:"apart,omitempty"`         // a stop leaves some of its group running
	StoppedAlone bool               `json:"stopped_alone,omitempty"` // an operator has stopped it, or one that it needs, and not its group
	Halt         Halt               `json:"halt,omitempty"`          // why this member itself stays stopped while its group runs
	GivenUp      bool               `json:"given_up,omitempty"`      // this member itself keeps failing, and waits for its next attempt while its group runs
	Follows      policy.App         `json:"follows,omitempty"`       // of a job: the app, or the first app of the group, on whose node it runs
	After        []policy.App       `json:"after,omitempty"`         // these apps must run before this app starts
	Error        string             `json:"error"`
	Fault        fault.Fault        `json:"fault,omitempty"`      // the cause behind Error
	Cause        Cause              `json:"cause"`                // why the app runs on its node, or does not run
	Candidates   []Candidate        `json:"candidates,omitempty"` // one per node of its list

	WaitEnds policy.Time `json:"wait_ends,omitempty"` // the latest end of a wait for an old copy, if too few witnesses are up to end it early

	// BlocksDrain has the nodes whose drain would be refused because of this app. The value is the cause: this app, or one that it needs.
	BlocksDrain map[node.Name]policy.App `json:"blocks_drain,omitempty"`

	What        *standby.What `json:"what,omitempty"` // nil: no node has told
	Differences []Difference  `json:"differences,omitempty"`

	Settings []SettingsDifference `json:"settings,omitempty"`

	Survival Survival `json:"survives,omitzero"`

	Rehearsing     bool           `json:"rehearsing,omitempty"`
	RunsKnownSince policy.Time    `json:"runs_known_since,omitempty"` // Candidate.NeverRan covers only the time since; 0: all times
	Unreachable    []standby.Port `json:"unreachable,omitempty"`      // other nodes have reached these endpoints before, and none does now
	Outside        standby.Sight  `json:"-"`

	Job *Job `json:"job,omitempty"` // set if the app has a schedule

	DataOn node.Name `json:"data_on,omitempty"` // the node with the latest data, if another one has an incomplete copy

	Stranded []string `json:"stranded,omitempty"` // DataOn has state of the group in these directories, and nobody copies it
	Escaped  Escaped  `json:"escaped,omitzero"`

	StrandedUnproven bool `json:"stranded_unproven,omitempty"` // that state is only a question, so it stops a move, but no failover

	CopyRound appdata.Round `json:"copy_round,omitzero"` // set while a move waits for a copy

	Singleton bool `json:"singleton,omitempty"` // "regent run" or a Go program without a node runs the app; its nodes are the candidates

	Wanted    bool          `json:"wanted"`               // the app should run: it was started, and neither stopped nor ended without an error
	Ended     bool          `json:"ended,omitempty"`      // the app has ended by itself, and stays stopped until a start
	Order     *policy.Order `json:"order,omitempty"`      // the last start or stop in the whole cluster
	StoppedBy string        `json:"stopped_by,omitempty"` // after a stop on one node: on which node, and by whom
	Paused    bool          `json:"paused,omitempty"`
	Failback  *Failback     `json:"failback,omitempty"` // set while the app waits to move back

	CrashesRecur bool `json:"crashes_recur,omitempty"` // it crashes again and again, although it runs well in between

	CrashesElsewhere bool `json:"crashes_elsewhere,omitempty"` // all crashes that still count were on other nodes than Node

	Restarts    int         `json:"restarts"`     // on all nodes that are up, since the app last ran well
	NextAttempt policy.Time `json:"next_attempt"` // set while all nodes that could run the app are in backoff
	LastExit    *Exit       `json:"last_exit"`
	policy.Condition
}

// Local reports whether the app is not distributed: it runs on every node where it is started.
func (a *App) Local() bool { return len(a.Nodes) == 0 && !a.Singleton }

// IsFunction reports whether the app is a singleton in a Go program.
func (a *App) IsFunction() bool { return a.Singleton && a.What != nil && a.What.Kind == standby.InGo }

// RunBy names what runs a singleton, in a sentence.
func (a *App) RunBy() string {
	if a.IsFunction() {
		return "a Go program"
	}
	return "regent run"
}

// Rank returns the place of a node in the app's list, or -1. Nodes of equal priority share a place.
func (a *App) Rank(n node.Name) int {
	return slices.IndexFunc(a.Nodes, func(equals []node.Name) bool { return slices.Contains(equals, n) })
}

// CompareLines orders the app's log lines by age. It prefers epochs to times, because clocks may differ.
func (a *App) CompareLines(x, y policy.Line) int {
	if a.Local() || x.Epoch == y.Epoch {
		return x.Time.Compare(y.Time)
	}
	return cmp.Compare(x.Epoch, y.Epoch)
}

func (a *App) clone() App {
	c := *a
	c.StartedOn, c.RunningOn = Sorted(a.StartedOn), slices.Clone(a.RunningOn)
	c.Permitted, c.BlocksDrain, c.Candidates = maps.Clone(a.Permitted), maps.Clone(a.BlocksDrain), slices.Clone(a.Candidates)
	c.Together, c.After, c.DownOn = slices.Clone(a.Together), slices.Clone(a.After), slices.Clone(a.DownOn)
	c.Nodes = [][]node.Name{}
	for _, group := range a.Nodes {
		c.Nodes = append(c.Nodes, Sorted(group))
	}
	if a.LastExit != nil {
		c.LastExit = new(*a.LastExit)
	}
	if a.TimeoutMS != nil {
		c.TimeoutMS = new(*a.TimeoutMS)
	}
	return c
}

// Group returns the apps that start, stop and move with this app, and the app itself, in the order of their start.
func (a *App) Group() []policy.App {
	if len(a.Together) > 0 {
		return a.Together
	}
	return []policy.App{a.Name}
}

// RunsOn is like Hosts, but is empty for a member that is out.
func (a *App) RunsOn() []node.Name {
	if a.IsOut() {
		return nil
	}
	return a.Hosts()
}

// Hosts returns the nodes that run the app, or that keep its place in a group.
func (a *App) Hosts() []node.Name {
	if a.Node != "" {
		return []node.Name{a.Node}
	}
	return a.RunningOn
}

// NodesWhere returns the nodes of the candidates that fit, best first.
func (a *App) NodesWhere(fits func(Candidate) bool) (nodes []node.Name) {
	for _, c := range a.Candidates {
		if fits(c) {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

// Difference is something that a standby has differently from the owner. That is normal during an upgrade, unless the
// standby lacks the thing.
type Difference struct {
	Node  node.Name `json:"node"`
	Name  string    `json:"name"` // see standby.Fingerprint
	Lacks bool      `json:"lacks,omitempty"`
}

// IsOut reports whether the app does not run, while its group has a node. That node keeps the app's place. The app may be nil.
func (a *App) IsOut() bool {
	isDown := a != nil && (a.State == AppStopped || a.Cause == CauseGivenUp || a.State == AppBlocked && a.Cause == CauseTogether)
	return isDown && a.Node != "" && len(a.Together) > 0
}
