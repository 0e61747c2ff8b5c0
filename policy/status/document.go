// Package status (not for users) is the format in which a node describes the cluster: the JSON of "regent status".
// The machine fills these types. Package explain says what they mean for people.
//
// Scripts and the nodes of the last release read these fields. Schema rises if a change breaks readers.
//
// Only the names in the API of package manager are meant for users.
package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble/fault"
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

	OpenServer bool `json:"-"` // a client that finds no node has seen what trouble.OpenServer says
}

// TimeFormat is the format of times in sentences.
const TimeFormat = "2006-01-02 15:04:05 MST"

// TimeText returns a time for a sentence: with its date, in the reader's zone.
func (d *Document) TimeText(t policy.Time) string { return TimeIn(t, d.Zone, TimeFormat) }

func TimeIn(t policy.Time, zone *time.Location, format string) string {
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
		n.Host, n.Running, n.Remarks = n.Name.Host(), Sorted(n.Running), slices.Clone(n.Remarks)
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
	if d == nil || d.Index(name) < 0 {
		return nil
	}
	return &d.Apps[d.Index(name)]
}

// Index returns the position of an app in d.Apps, or -1.
func (d *Document) Index(name policy.App) int {
	return slices.IndexFunc(d.Apps, func(a App) bool { return a.Name == name })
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
	for _, name := range slices.Concat(d.WaitingFor, d.NeededNodes()) {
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

// Sorted returns a sorted copy. An empty one is [] in JSON, not null.
func Sorted[T ~string](list []T) []T {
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
