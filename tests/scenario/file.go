package scenario

import (
	"slices"
	"time"
)

// Scenario is a parsed file.
type Scenario struct {
	Name    string // name of the file, without its extension
	Title   string // its first comment
	Rules   []string
	Nodes   []string
	Apps    []App
	Own     []OwnSpec // settings of single nodes
	Barrier *Barrier
	Overlap bool // Erlang may drop connections of partial meshes, which is its default
	Servers bool // regent's store is in the nodes, and all nodes are voters
	Tick    int  // net_ticktime in seconds; 0: the default
	Steps   []Statement
}

// App is an app of the configuration.
type App struct {
	Name     string
	Groups   [][]string // nil: a local app
	Timeout  time.Duration
	Infinite bool
	Phases   []string // its start phases; nil: it has none
	Parts    []string // its included applications
	Full     bool     // failovers have the start type failover
	Prep     bool     // reports when its prep_stop is called
	Unloaded bool     // without an entry until it is loaded by load/2
}

// OwnSpec is the configuration of an app or a barrier on one node, if it differs from that of the
// other nodes.
type OwnSpec struct {
	Node   string
	App    App
	None   bool // without an entry: the app is local there
	Denied bool // the entry is the same, but the node may not run the app
	// Barrier is the node's own barrier. An empty one means that it has none.
	Barrier *Barrier
}

// Barrier has the sync_nodes parameters of all nodes.
type Barrier struct {
	Set                 bool // there is a timeout
	Timeout             time.Duration
	Infinite            bool
	Mandatory, Optional []string
}

// AppsOf returns the configuration of the apps on a node, and the apps that the node may not run.
func (s *Scenario) AppsOf(node string) (apps []App, denied []string) {
	for _, a := range s.Apps {
		i := slices.IndexFunc(s.Own, func(o OwnSpec) bool { return o.Node == node && o.App.Name == a.Name })
		switch {
		case i < 0:
			apps = append(apps, a)
		case s.Own[i].Denied:
			apps, denied = append(apps, a), append(denied, a.Name)
		case s.Own[i].None: // then it is a local app
			apps = append(apps, App{Name: a.Name})
		default:
			apps = append(apps, s.Own[i].App)
		}
	}
	return apps, denied
}

// Whole returns the app that includes the given app, or the app itself if none does.
func (s *Scenario) Whole(name string) string {
	for _, a := range s.Apps {
		if slices.Contains(a.Parts, name) {
			return s.Whole(a.Name)
		}
	}
	return name
}

// BarrierOf returns the barrier of a node, or nil if the scenario has none.
func (s *Scenario) BarrierOf(node string) *Barrier {
	for _, o := range s.Own {
		if o.Node == node && o.Barrier != nil {
			return o.Barrier
		}
	}
	return s.Barrier
}

// Verb is what a statement does.
type Verb string

// The verbs.
const (
	Up       Verb = "up"       // nodes boot
	Kill     Verb = "kill"     // kill -9
	Down     Verb = "down"     // graceful shutdown
	Cut      Verb = "cut"      // cut off from everything
	Heal     Verb = "heal"     // ends a cut
	Unlink   Verb = "unlink"   // two nodes lose their connection to each other
	Freeze   Verb = "freeze"   // a process stops executing, but its connections stay open
	Thaw     Verb = "thaw"     // ends a freeze
	Start    Verb = "start"    // application:start/2
	Stop     Verb = "stop"     // application:stop/1
	Takeover Verb = "takeover" // application:takeover/2
	Permit   Verb = "permit"   // application:permit/2
	LoadApp  Verb = "load"     // application:load/2
	Apply    Verb = "apply"    // changes the parameter distributed at run time
	ExitApp  Verb = "exit"     // the app ends by itself
	Fail     Verb = "fail"     // its starts fail from now on
	Mend     Verb = "mend"     // its starts succeed again
	Slow     Verb = "slow"     // its start or stop takes time
	Wait     Verb = "wait"     // time passes
	Expect   Verb = "expect"
)

// Statement is one line.
type Statement struct {
	Pos    string // file:line
	Text   string
	Only   string // Erlang or Regent: only that side runs the line
	Rule   string // the rule that explains the difference
	Verb   Verb
	App    string // with a * at the end: all apps whose names begin like this
	Nodes  []string
	Spec   App           // of load and apply: the specification; Word has the same for the nodes
	Word   string        // start type, true or false of a permit, normal or crash, start or stop
	Time   time.Duration // of wait and slow
	Result string        // of a call or a boot
	Fact   *Fact         // of expect
}

// The two sides that may differ.
const (
	Erlang = "erlang"
	Regent = "regent"
)

// call reports whether the statement is a call, which has a result.
func (s *Statement) call() bool {
	return slices.Contains([]Verb{Start, Stop, Takeover, Permit, LoadApp, Apply}, s.Verb)
}

// Results that are not Erlang terms.
const (
	OK      = "ok"
	Blocked = "blocked" // the call has not returned
	Pending = "pending" // the scenario does not check the result yet
	Waits   = "waits"   // the node waits in its barrier
)

// FactKind says what kind of fact a scenario expects.
type FactKind string

// The kinds of facts.
const (
	Runs    FactKind = "runs"    // the nodes on which an app runs
	Started FactKind = "started" // where and how the last instance of an app was started
	Count   FactKind = "count"   // how many instances run, on all nodes or on one
	NodeIs  FactKind = "node"    // the node is up, or how it ended
	Returns FactKind = "returns" // the result of an earlier call
	Saw     FactKind = "saw"     // what happened to an app since the last statement, in this order
)

// Fact is something that a scenario expects.
type Fact struct {
	Kind  FactKind
	App   string
	Node  string
	Verb  Verb // of Returns
	Value string
	// After and Within limit how long the start came after the last statement; only for Started.
	After, Within time.Duration
}

// subject says what the fact is about. Two facts about the same subject can't have different
// values.
func (f Fact) subject() string {
	return string(f.Kind) + " " + string(f.Verb) + " " + f.App + " " + f.Node
}
