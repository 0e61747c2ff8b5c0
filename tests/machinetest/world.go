package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// World is a cluster for the scenarios of other packages. All its nodes are on one host, so they
// can prove a death at once, as a warden does.
type World struct{ c *cluster }

// Seen is an event that can be observed from outside a node.
type Seen struct {
	What      SeenKind
	Node      node.Name
	App       policy.App
	StartType policy.StartType
	From      node.Name
	Call      machine.CallID
	Err       *machine.Refusal // the error, if the event is a reply
	Code      int              // the exit code, if the event is an exit

	Phase policy.Phase
}

// SeenKind is the kind of an observed event.
type SeenKind string

// The kinds of observed events.
const (
	SeenUp      SeenKind = "up" // the node has passed its barrier
	SeenExit    SeenKind = "exit"
	SeenKilled  SeenKind = "killed"
	SeenFenced  SeenKind = "fenced"
	SeenStart   SeenKind = "start"
	SeenPhase   SeenKind = "phase"
	SeenStarted SeenKind = "started"
	SeenFailed  SeenKind = "failed"
	SeenStop    SeenKind = "stop" // the app is told to stop, and its prep_stop is called
	SeenGone    SeenKind = "gone"
	SeenReply   SeenKind = "reply"
)

// NewWorld makes a cluster whose nodes are down. The configure callback may change the configuration of
// a node. The see callback receives every observable event.
func NewWorld(t testing.TB, names []node.Name, apps []machine.AppConfig, configure func(*machine.Config), see func(Seen)) *World {
	c := newCluster(t, names...)
	c.apps, c.conf, c.muted, c.see = apps, configure, true, see
	for _, n := range c.nodes {
		n.host = policy.Host{MachineID: "m", BootID: "b"}
	}
	return &World{c}
}

// Embed makes all nodes voters of the store. Without a majority the store is unavailable. Its first
// start needs all nodes.
func (w *World) Embed() { w.c.voters, w.c.lost = len(w.c.nodes), true }

// Boot starts a node.
func (w *World) Boot(n string) { w.c.node(n).boot(); w.c.settle() }

// Kill ends a node process, as kill -9 does.
func (w *World) Kill(n string) {
	node := w.c.node(n)
	node.kill()
	w.c.saw(Seen{What: SeenKilled, Node: node.name})
	w.c.settle()
}

// Cut disconnects a node from everything, until Heal.
func (w *World) Cut(n string) {
	w.c.node(n).cut = true
	w.c.node(n).step(machine.Viewed{View: policy.View{Lost: "cut"}})
}

// Heal reconnects a node after Cut.
func (w *World) Heal(n string) {
	w.c.node(n).cut = false
	w.c.node(n).snapshot()
}

// Freeze stops a node and its apps, as SIGSTOP does. At the node's deadline its warden kills it.
func (w *World) Freeze(n string) {
	node := w.c.node(n)
	m, due := node.m, node.m.Status().Fence
	node.frozen = true
	var wait func()
	wait = func() {
		switch {
		case node.m != m || !node.frozen:
		case w.c.now < due:
			w.c.keepWaiting(wait)
		default:
			node.kill()
			w.c.saw(Seen{What: SeenFenced, Node: node.name})
		}
	}
	w.c.queue = append(w.c.queue, wait)
}

// Thaw lets a frozen node continue, if it still exists.
func (w *World) Thaw(n string) {
	w.c.node(n).frozen = false
	w.c.node(n).snapshot()
}

// Command gives a command to a node.
func (w *World) Command(n string, cmd machine.Command) {
	w.c.node(n).step(cmd)
	w.c.settle()
}

// End simulates the exit of an app's process on a node.
func (w *World) End(n string, app policy.App, normal bool) {
	w.c.node(n).crash(app, normal)
	w.c.settle()
}

// Fail sets whether an app's starts fail on a node.
func (w *World) Fail(n string, app policy.App, fails bool) {
	node := w.c.node(n)
	node.failing = slices.DeleteFunc(node.failing, func(a policy.App) bool { return a == app })
	if fails {
		node.failing = append(node.failing, app)
	}
}

// SlowStart sets how long an app's start takes on a node.
func (w *World) SlowStart(n string, app policy.App, d time.Duration) {
	slowly(&w.c.node(n).slowStarts, app, d)
}

// SlowStop sets how long an app's stop takes on a node.
func (w *World) SlowStop(n string, app policy.App, d time.Duration) {
	slowly(&w.c.node(n).slowStops, app, d)
}

func slowly(of *map[policy.App]time.Duration, app policy.App, d time.Duration) {
	if *of == nil {
		*of = map[policy.App]time.Duration{}
	}
	(*of)[app] = d
}

// Run lets virtual time pass.
func (w *World) Run(d time.Duration) { w.c.run(d) }

// Now is the virtual time.
func (w *World) Now() time.Duration { return time.Duration(w.c.now) }

func (c *cluster) saw(s Seen) {
	if c.see != nil {
		c.see(s)
	}
}

// sawApp reports what happened to an instance.
func (n *testNode) sawApp(what SeenKind, s machine.StartApp) {
	if s.Idle {
		return
	}
	n.c.saw(Seen{What: what, Node: n.name, App: s.App, StartType: s.StartType, From: s.From})
}

// watchUp reports when a node has passed its barrier.
func (n *testNode) watchUp() {
	if n.m == nil || n.up || n.c.see == nil {
		return
	}
	if n.up = n.m.Status().Phase == machine.PhaseUp; n.up {
		n.c.saw(Seen{What: SeenUp, Node: n.name})
	}
}
