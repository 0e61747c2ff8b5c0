package scenario

import (
	"slices"
	"time"
)

// Scenario is a parsed file.
type Scenario struct {
	Name    string // name of the file, without its extension
	Title   string // the file's first comment
	Rules   []string
	Nodes   []string
	Apps    []App
	Own     []OwnSpec // per-node overrides
	Barrier *Barrier
	Overlap bool // keep Erlang's default of disconnecting nodes that are not fully connected
	Servers bool // all regent nodes are voters, with embedded servers
	Tick    int  // net_ticktime in seconds; 0: the default
	Steps   []Statement
}

// App is an app of the configuration.
type App struct {
	Name     string
	Groups   [][]string // nodes grouped by priority; nil for a local app
	Timeout  time.Duration
	Infinite bool
	Phases   []string // start phases, or nil
	Parts    []string // included applications
	Full     bool     // after a failover the start type is "failover", not "normal"
	Prep     bool     // the app reports calls of its prep_stop callback
	Unloaded bool     // the app has no node list until load/2 gives it one
}

// OwnSpec is the configuration of an app or a barrier on one node, if it differs from that of the
// other nodes.
type OwnSpec struct {
	Node   string
	App    App
	None   bool // this node has no node list for the app, so the app is local there
	Denied bool // same node list, but this node is not permitted to run the app
	// Barrier overrides the boot barrier for this node. An empty Barrier turns it
	// off.
	Barrier *Barrier
}

// Barrier has the sync_nodes parameters of all nodes.
type Barrier struct {
	Set                 bool // a timeout is configured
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
		case s.Own[i].None: // the app is local on this node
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

// The verbs of the scenario language.
const (
	Up       Verb = "up"       // nodes boot
	Kill     Verb = "kill"     // kill -9
	Down     Verb = "down"     // graceful shutdown
	Cut      Verb = "cut"      // disconnects a node from the network
	Heal     Verb = "heal"     // ends a cut
	Unlink   Verb = "unlink"   // two nodes lose their connection to each other
	Freeze   Verb = "freeze"   // a process stops executing, but its connections stay open
	Thaw     Verb = "thaw"     // ends a freeze
	Start    Verb = "start"    // application:start/2
	Stop     Verb = "stop"     // application:stop/1
	Takeover Verb = "takeover" // application:takeover/2
	Permit   Verb = "permit"   // application:permit/2
	LoadApp  Verb = "load"     // application:load/2
	Apply    Verb = "apply"    // changes the "distributed" setting at run time
	ExitApp  Verb = "exit"     // the app ends by itself
	Fail     Verb = "fail"     // the app's starts fail from now on
	Mend     Verb = "mend"     // the app's starts succeed again
	Slow     Verb = "slow"     // delays the app's start or stop
	Wait     Verb = "wait"     // time passes
	Expect   Verb = "expect"
)

// Statement is one line of a scenario.
type Statement struct {
	Pos    string // file:line
	Text   string
	Only   string // if set to Erlang or Regent, only that implementation runs the line
	Rule   string // the rule that explains the difference
	Verb   Verb
	App    string // app name; a trailing * matches any suffix
	Nodes  []string
	Spec   App           // for "load" and "apply": the app's settings; Word has them as text
	Word   string        // the verb's argument: a start type, true/false, normal/crash or start/stop
	Time   time.Duration // for "wait" and "slow"
	Result string        // expected result of a call or a boot
	Fact   *Fact         // for "expect"
}

// The two implementations ("sides") that scenarios compare.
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
	Waits   = "waits"   // the booting node is waiting for other nodes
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
	Saw     FactKind = "saw"     // an app's events since the last statement, in order
)

// Fact is something that a scenario expects.
type Fact struct {
	Kind  FactKind
	App   string
	Node  string
	Verb  Verb // for Returns: the verb of the earlier call
	Value string
	// After and Within are the minimum and maximum time from the last statement to
	// the app's start. Only Started uses them.
	After, Within time.Duration
}

// subject says what the fact is about. Two facts about the same subject can't have different
// values.
func (f Fact) subject() string {
	return string(f.Kind) + " " + string(f.Verb) + " " + f.App + " " + f.Node
}
