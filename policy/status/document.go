// Package status (not for users) describes a cluster to people and programs: the JSON of "regent status", and the
// answer of "regent why". The machine fills these types.
//
// Fields may be added, but never renamed or removed. Schema rises if a change breaks readers.
//
// Only the names in the API of package manager are meant for users.
package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/trouble/fault"
	"github.com/regent/regent/policy/voters/replica"
)

// Schema is the version of every document.
const Schema = 1

// Document describes a cluster as one node sees it.
type Document struct {
	Schema  int       `json:"schema"`
	Cluster string    `json:"cluster"`
	Node    node.Name `json:"node"`   // the node that made the document
	Paused  bool      `json:"paused"` // the cluster or some app is paused
	Pauses  []Pause   `json:"pauses,omitempty"`
	Quorum  Quorum    `json:"quorum"`

	// WaitingFor lists the down nodes that this node needs for its barrier or for a quorum. Waiting
	// describes, as text, everything that this node waits for.
	WaitingFor []node.Name `json:"waiting_for,omitempty"`
	Waiting    []string    `json:"waiting,omitempty"`
	WaitFault  fault.Fault `json:"wait_fault,omitempty"` // the cause behind the last text of Waiting

	Files []FileProblem `json:"files,omitempty"`

	// EndingLogins has a sentence for each login with a role that expires soon.
	EndingLogins []string `json:"ending_logins,omitempty"`

	// Singletons are the names of "regent run". Commands print them among the apps.
	Singletons []App `json:"singletons,omitempty"`

	Nodes     []Node `json:"nodes"`
	MoreNodes int    `json:"more_nodes,omitempty"` // number of down, unconfigured nodes that Nodes leaves out
	Apps      []App  `json:"apps"`

	// Zone is the reader's time zone, for the times in sentences; nil: UTC.
	Zone *time.Location `json:"-"`

	OpenServer bool `json:"-"` // a client that finds no node has seen what RemarkOpenServer says
}

// TimeFormat is the format of times in sentences.
const TimeFormat = "2006-01-02 15:04:05 MST"

// TimeText returns a time for a sentence: with its date, in the reader's zone.
func (d *Document) TimeText(t policy.Time) string { return timeText(t, d.Zone, TimeFormat) }

func timeText(t policy.Time, zone *time.Location, format string) string {
	return t.UTC().In(cmp.Or(zone, time.UTC)).Format(format)
}

// Complete returns the document as readers get it. The result shares no memory with d. Its lists are
// sorted by name, so that two documents can be compared as text.
func (d Document) Complete(downVoters []node.Name) Document {
	d.Schema, d.Waiting = Schema, slices.Clone(d.Waiting)
	if !d.Quorum.OK {
		d.WaitingFor = slices.Concat(d.WaitingFor, downVoters)
	}
	d.WaitingFor = slices.Compact(slices.Sorted(slices.Values(d.WaitingFor)))
	d.Nodes, d.Apps = append([]Node{}, d.Nodes...), append([]App{}, d.Apps...)
	for i, a := range d.Apps {
		d.Apps[i] = a.clone()
	}
	if len(d.Quorum.LostDisks) > 0 {
		d.showLostDisks()
	}
	for i := range d.Nodes {
		n := &d.Nodes[i]
		n.Host, n.Running, n.Remarks = n.Name.Host(), sorted(n.Running), slices.Clone(n.Remarks)
	}
	slices.SortFunc(d.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(d.Apps, func(a, b App) int { return cmp.Compare(a.Name, b.Name) })
	d.dropUnconfiguredNodes(downVoters)
	d.blockWithoutQuorum()
	d.warnOfFailedReload()
	d.shortenTexts()
	return d
}

// ShowSingletons moves the singletons into the list of apps. An app hides a singleton of the same name, unless that runs.
func (d *Document) ShowSingletons() {
	for _, s := range d.Singletons {
		if s.State == AppRunning || !slices.ContainsFunc(d.Apps, func(a App) bool { return a.Name == s.Name }) {
			d.Apps = append(d.Apps, s)
		}
	}
	d.Singletons = nil
	slices.SortStableFunc(d.Apps, func(a, b App) int { return cmp.Compare(a.Name, b.Name) })
}

// FindApp returns an app, or nil. The document may be nil.
func (d *Document) FindApp(name policy.App) *App {
	if d == nil || d.index(name) < 0 {
		return nil
	}
	return &d.Apps[d.index(name)]
}

// FindNode returns a node. The result is empty if the status lacks the node.
func (d *Document) FindNode(name node.Name) Node {
	if i := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		return d.Nodes[i]
	}
	return Node{}
}

// KnownNodes returns all nodes, and adds those that the status only mentions by name.
func (d *Document) KnownNodes() []Node {
	nodes := slices.Clone(d.Nodes)
	for _, name := range slices.Concat(d.WaitingFor, d.neededNodes()) {
		if !slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == name }) {
			nodes = append(nodes, Node{Name: name, State: NodeDown, Host: name.Host(), Running: []policy.App{}})
		}
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}

// NodesWhere returns the names of the nodes that fit.
func (d *Document) NodesWhere(fits func(Node) bool) (names []node.Name) {
	for _, n := range d.Nodes {
		if fits(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

// textsMax limits the texts of all apps together, in bytes. The document must fit into one NATS message.
const textsMax = 384 << 10

func (d *Document) shortenTexts() {
	var texts []*string
	for i := range d.Apps {
		a := &d.Apps[i]
		texts = append(texts, &a.Error, &a.StoppedBy, &a.StatusText, &a.Check, &a.Ineligible, &a.AnnounceError)
		if a.LastExit != nil {
			texts = append(texts, &a.LastExit.Reason)
		}
		for j := range a.Candidates {
			texts = append(texts, &a.Candidates[j].Error, &a.Candidates[j].Copy.Error)
		}
	}
	for _, n := range d.Nodes {
		for i := range n.Remarks {
			texts = append(texts, &n.Remarks[i].Text)
		}
	}
	policy.ShortenTexts(texts, textsMax)
}

// sorted returns a sorted copy. An empty one is [] in JSON, not null.
func sorted[T ~string](list []T) []T {
	return append([]T{}, slices.Sorted(slices.Values(list))...)
}

// strangersMax limits how many down, unconfigured nodes a document lists. Anybody who can write records
// could add thousands.
const strangersMax = 100

// dropUnconfiguredNodes removes the oldest nodes that are down and not configured, if there are too many.
func (d *Document) dropUnconfiguredNodes(servers []node.Name) {
	configured := map[node.Name]bool{}
	for _, n := range slices.Concat(servers, d.WaitingFor) {
		configured[n] = true
	}
	for i := range d.Apps {
		for _, n := range slices.Concat(d.Apps[i].Nodes...) {
			configured[n] = true
		}
	}
	strangers := slices.DeleteFunc(slices.Clone(d.Nodes), func(n Node) bool {
		return n.State.Alive() || configured[n.Name]
	})
	if len(strangers) <= strangersMax {
		return
	}
	slices.SortStableFunc(strangers, func(a, b Node) int { return cmp.Compare(max(b.Since, b.Joined), max(a.Since, a.Joined)) })
	dropped := map[node.Name]bool{}
	for _, n := range strangers[strangersMax:] {
		dropped[n.Name] = true
	}
	d.Nodes = slices.DeleteFunc(d.Nodes, func(n Node) bool { return dropped[n.Name] })
	d.MoreNodes = len(dropped)
}

// Mode says which servers keep the records.
type Mode string

// The modes.
const (
	Embedded Mode = "embedded" // inside the nodes
	External Mode = "external" // an external NATS
)

// Quorum is the state of the store.
type Quorum struct {
	OK      bool   `json:"ok"`
	Servers int    `json:"servers"` // servers with a replica of the records
	Leader  string `json:"leader"`  // server name; for an embedded server, the node's name
	Mode    Mode   `json:"mode"`

	// Voters names all voters, and Up those that this node reaches now. Both are sorted. They are empty
	// on an external NATS, and in the status of an older node.
	Voters []node.Name `json:"voters,omitempty"`
	Up     []node.Name `json:"up,omitempty"`

	// FirstBoot is set while this node has never seen the cluster. A new cluster needs all its voters.
	FirstBoot bool `json:"first_boot,omitempty"`

	// LostDisks names the voters that run without their data, if no majority has its data.
	LostDisks []node.Name `json:"lost_disks,omitempty"`

	// GivenUp names the former voters that "regent recover" has given up, until they have joined again.
	GivenUp []node.Name `json:"given_up,omitempty"`

	// Behind says why this node's own copy of the records is incomplete. Until it is complete,
	// don't stop another voter. Empty: it is complete, or this node runs no server.
	Behind string `json:"behind,omitempty"`

	// Faults are the replicas that have been dead or behind for a while.
	Faults []replica.Fault `json:"replica_faults,omitempty"`

	// Room is how many external servers could hold a replica. The node counts them only if there are too few replicas.
	Room int `json:"room,omitempty"`

	// Stall is set while the store does not answer the renewals of this node, whose lease still lasts.
	Stall *Stall `json:"stall,omitempty"`
}

// Stall describes a store that takes no writes. Apps run on meanwhile, but nothing can start or move.
type Stall struct {
	ForMS  int64 `json:"for_ms"`
	LeftMS int64 `json:"left_ms"` // if the stall lasts this much longer, the node freezes or kills its apps; 0: it has done so
}

// NodeState is the state of a node as seen by the node that reports it.
type NodeState string

// Node states. Their comments are in docs/reference.md.
const (
	NodeSyncing NodeState = "syncing" // the node boots, and waits for other nodes
	NodeUp      NodeState = "up"      // the node has booted, and answers
	NodeSuspect NodeState = "suspect" // the node is silent, but not proved dead, so it may still run apps
	NodeDown    NodeState = "down"    // the node is dead, or has never been heard
	NodeLeft    NodeState = "left"    // the node has shut down in an orderly way
)

// Alive reports whether a node in this state sends heartbeats.
func (s NodeState) Alive() bool { return s == NodeUp || s == NodeSyncing }

// Node describes one node.
type Node struct {
	Name    node.Name      `json:"name"`
	State   NodeState      `json:"state"`
	Hidden  bool           `json:"hidden"`
	Session policy.Session `json:"session"`
	Since   policy.Time    `json:"since"`
	Host    string         `json:"host"`
	Version string         `json:"version"`
	Drained bool           `json:"drained"`
	Drain   *policy.Order  `json:"drain,omitempty"`
	Joined  policy.Time    `json:"-"` // when its last session or process began
	Running []policy.App   `json:"running"`
	PID     int            `json:"pid,omitempty"`      // of the node's process, on its own machine
	LeaseMS int64          `json:"lease_ms,omitempty"` // the lease that holds now; 0: unknown
	BadDisk bool           `json:"bad_disk,omitempty"` // it can't write to its data directory

	ShortLeaseMS int64  `json:"short_lease_ms,omitempty"` // the lease in the node's files, if that needs two witnesses
	LeaseReason  string `json:"lease_reason,omitempty"`   // why the short lease does not hold now

	WardenFails bool    `json:"warden_fails,omitempty"` // it starts wardens, but none keeps running
	Remarks     Remarks `json:"remarks,omitempty"`
}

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
	AppFailed      AppState = "failed"       // the first start has failed, or the start has failed on every node
	AppBackoff     AppState = "backoff"      // the app has crashed, and starts again after a delay
	AppBlocked     AppState = "blocked"      // the app can't run until somebody removes the cause, which the status names
)

// App describes one app. While it does not run, Node is empty, Epoch is its last epoch, and Since is the
// time of the last change. StartType and From are the values passed to the app at its start.
type App struct {
	Name       policy.App         `json:"name"`
	State      AppState           `json:"state"`
	Node       node.Name          `json:"node"`
	Epoch      policy.Epoch       `json:"epoch"`
	StartType  policy.StartType   `json:"start_type"`
	From       node.Name          `json:"from"`
	Since      policy.Time        `json:"since"`
	FailoverAt policy.Time        `json:"failover_at"` // during a failover with a finite failover timeout
	TimeoutMS  *int64             `json:"timeout_ms"`  // nil: infinity, or a local app
	Nodes      [][]node.Name      `json:"nodes"`       // in order of priority; empty: a local app
	StartedOn  []node.Name        `json:"started_on"`
	Permitted  map[node.Name]bool `json:"permitted"`            // has every node of Nodes
	RunningOn  []node.Name        `json:"running_on,omitempty"` // only for a local app
	DownOn     []node.Name        `json:"down_on,omitempty"`    // the nodes that should run a local app too, but don't
	PID        int                `json:"pid,omitempty"`        // of the app's command, on Node
	WaitingFor node.Name          `json:"waiting_for,omitempty"`
	Next       node.Name          `json:"next,omitempty"`     // the node that has asked to take the app over
	Together   []policy.App       `json:"together,omitempty"` // the app's group, in start order
	Follows    policy.App         `json:"follows,omitempty"`  // of a job: the app, or the first app of the group, on whose node it runs
	After      []policy.App       `json:"after,omitempty"`    // these apps must run before this app starts
	Error      string             `json:"error"`
	Fault      fault.Fault        `json:"fault,omitempty"`      // the cause behind Error
	Cause      Cause              `json:"cause"`                // why the app runs on its node, or does not run
	Candidates []Candidate        `json:"candidates,omitempty"` // one per node of its list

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

	LastStamped policy.Epoch `json:"-"`                 // the highest start in the stamps that the nodes have reported
	FailedHere  bool         `json:"-"`                 // the app has data, and this node has given it up after a failure
	DataOn      node.Name    `json:"data_on,omitempty"` // the node with the latest data, if another one has an incomplete copy

	Stranded []string `json:"stranded,omitempty"` // DataOn has state of the group in these directories, and nobody copies it

	CopyRound appdata.Round `json:"copy_round,omitzero"` // set while a move waits for a copy

	Singleton bool `json:"singleton,omitempty"` // "regent run" runs the app; its nodes are the candidates

	Wanted    bool          `json:"wanted"`               // the app should run: it was started, and neither stopped nor ended without an error
	Ended     bool          `json:"ended,omitempty"`      // the app has ended by itself, and stays stopped until a start
	Order     *policy.Order `json:"order,omitempty"`      // the last start or stop in the whole cluster
	StoppedBy string        `json:"stopped_by,omitempty"` // after a stop on one node: on which node, and by whom
	Paused    bool          `json:"paused,omitempty"`
	Failback  *Failback     `json:"failback,omitempty"` // set while the app waits to move back

	CrashesRecur bool `json:"crashes_recur,omitempty"` // it crashes again and again, although it runs well in between

	Restarts    int         `json:"restarts"`     // on all nodes that are up, since the app last ran well
	NextAttempt policy.Time `json:"next_attempt"` // set while all nodes that could run the app are in backoff
	LastExit    *Exit       `json:"last_exit"`
	policy.Condition
}

// Local reports whether the app is not distributed: it runs on every node where it is started.
func (a *App) Local() bool { return len(a.Nodes) == 0 && !a.Singleton }

func (a *App) fault() fault.Fault { return fault.OfApp(a.Fault, a.Error) }

// rank returns the place of a node in the app's list, or -1. Nodes of equal priority share a place.
func (a *App) rank(n node.Name) int {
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
	c.StartedOn, c.RunningOn = sorted(a.StartedOn), slices.Clone(a.RunningOn)
	c.Permitted, c.BlocksDrain, c.Candidates = maps.Clone(a.Permitted), maps.Clone(a.BlocksDrain), slices.Clone(a.Candidates)
	c.Together, c.After, c.DownOn = slices.Clone(a.Together), slices.Clone(a.After), slices.Clone(a.DownOn)
	c.Nodes = [][]node.Name{}
	for _, group := range a.Nodes {
		c.Nodes = append(c.Nodes, sorted(group))
	}
	if a.LastExit != nil {
		c.LastExit = new(*a.LastExit)
	}
	if a.TimeoutMS != nil {
		c.TimeoutMS = new(*a.TimeoutMS)
	}
	return c
}

// NodeList is the output of "regent nodes --json".
type NodeList struct {
	Schema int    `json:"schema"`
	Nodes  []Node `json:"nodes"`
}

// AppList is the output of "regent apps --json".
type AppList struct {
	Schema int   `json:"schema"`
	Apps   []App `json:"apps"`
}
