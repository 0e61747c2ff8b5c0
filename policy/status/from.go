package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Extra is what a document contains beside machine.Status.
type Extra struct {
	Cluster string
	Quorum  Quorum
	Absent  []node.Name // servers that are missing

	// Now and Wall (Unix milliseconds) are the same moment on two clocks. With them, instants are
	// converted to times of day.
	Now  machine.Instant
	Wall int64
}

// From converts s to a document. The two share no memory.
func From(s *machine.Status, x Extra) Document {
	d := Document{
		Schema: Schema, Cluster: x.Cluster, Node: s.Node, Quorum: x.Quorum,
		WaitingFor: waitingFor(s.Missing, x), Waiting: slices.Clone(s.Waiting),
		Nodes: make([]Node, 0, len(s.Nodes)), Apps: make([]App, 0, len(s.Apps)),
	}
	for i := range s.Nodes {
		d.Nodes = append(d.Nodes, nodeFrom(&s.Nodes[i]))
	}
	for i := range s.Apps {
		d.Apps = append(d.Apps, appFrom(&s.Apps[i], x))
	}
	slices.SortFunc(d.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(d.Apps, func(a, b App) int { return cmp.Compare(a.Name, b.Name) })
	d.dropStrangers(x.Absent)
	return d
}

// strangersMax is how many nodes a document lists that are down and not configured. Anybody who can
// write records could add thousands.
const strangersMax = 100

// dropStrangers removes the oldest nodes that are down and not configured, if there are too many.
func (d *Document) dropStrangers(servers []node.Name) {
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
		return n.State == machine.NodeUp || n.State == machine.NodeSyncing || configured[n.Name]
	})
	if len(strangers) <= strangersMax {
		return
	}
	slices.SortStableFunc(strangers, func(a, b Node) int { return b.Since.Compare(a.Since.Time) })
	dropped := map[node.Name]bool{}
	for _, n := range strangers[strangersMax:] {
		dropped[n.Name] = true
	}
	d.Nodes = slices.DeleteFunc(d.Nodes, func(n Node) bool { return dropped[n.Name] })
	d.MoreNodes = len(dropped)
}

// waitingFor includes the missing servers only if there is no quorum.
func waitingFor(missing []node.Name, x Extra) []node.Name {
	names := slices.Clone(missing)
	if !x.Quorum.OK {
		names = append(names, x.Absent...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func nodeFrom(s *machine.NodeStatus) Node {
	return Node{
		Name: s.Name, State: s.State, Hidden: s.Hidden, Session: s.Session,
		Since: UnixMilli(s.Since), Host: s.Name.Host(), Version: s.Version,
		Running: sorted(s.Running),
	}
}

func appFrom(s *machine.AppStatus, x Extra) App {
	a := App{
		Name: s.Name, State: s.State, Node: s.Node, Epoch: s.Epoch,
		StartType: s.StartKind, From: s.From, Since: UnixMilli(s.Since),
		FailoverAt: x.timeOf(s.FailoverAt),
		Nodes:      make([][]node.Name, 0, len(s.Groups)),
		StartedOn:  sorted(s.StartedOn),
		Permitted:  map[node.Name]bool{},
		RunningOn:  slices.Clone(s.RunningOn),
		WaitingFor: s.WaitingFor, Next: s.Next, Error: s.Error,
		Cause: s.Cause, Candidates: candidates(s.Verdicts),
	}
	slices.Sort(a.RunningOn)
	for _, g := range s.Groups {
		a.Nodes = append(a.Nodes, sorted(g))
		for _, n := range g {
			a.Permitted[n] = s.Permitted[n]
		}
	}
	if !s.Local && s.Timeout != policy.Infinite {
		a.TimeoutMS = new(time.Duration(s.Timeout).Milliseconds())
	}
	return a
}

// timeOf converts an instant to a time of day; 0 gives the zero Time.
func (x Extra) timeOf(i machine.Instant) Time {
	if i == 0 {
		return Time{}
	}
	return UnixMilli(x.Wall + i.Sub(x.Now).Milliseconds())
}

// sorted returns a sorted copy. An empty one is [] in JSON, not null.
func sorted[T ~string](list []T) []T {
	return append([]T{}, slices.Sorted(slices.Values(list))...)
}
