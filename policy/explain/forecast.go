package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// What would happen if nodes went down? The forecast uses the standings that the nodes have reported,
// and the same choice as the nodes (policy.Spec.Choose).

// Fate is what would happen to an app.
type Fate string

// The possible fates.
const (
	FateStays    Fate = "stays"
	FateMoves    Fate = "moves"
	FateHomeless Fate = "no_home"     // the app would run nowhere
	FateIdle     Fate = "not_running" // the app does not run now either
)

// Forecast says what would happen to one app.
type Forecast struct {
	App     policy.App  `json:"app"`
	Fate    Fate        `json:"fate"`
	Now     node.Name   `json:"now"`                // where it runs now; empty: nowhere, or a local app
	Then    node.Name   `json:"then"`               // where it would run; empty: nowhere, or a local app
	LocalOn []node.Name `json:"local_on,omitempty"` // where a local app would still run
	Reason  string      `json:"reason,omitempty"`   // why the app would have no home, or why its move may fail

	// An app that moves is down for at least MinMS, if its node's death is proved at once. It is down
	// for at most MaxMS, if the whole machine is lost. The time that the app needs to start is extra.
	MinMS int64 `json:"down_min_ms"`
	MaxMS int64 `json:"down_max_ms"`

	TriesFirst node.Name `json:"tries_first,omitempty"` // the app has failed on this node, which keeps it only if the cause is gone

	LagMS int64 `json:"lag_ms,omitempty"` // an app that moves would lose about this much of its latest data
}

// ForecastOf says for each app of d.Apps what would happen if the given nodes went down now.
func ForecastOf(d *status.Document, without ...node.Name) []Forecast {
	all := make([]Forecast, len(d.Apps))
	noQuorum := QuorumLoss(d, without...)
	var moving []int
	for i := range d.Apps {
		a, f := &d.Apps[i], &all[i]
		*f = Forecast{App: a.Name, Now: a.Node}
		switch {
		case a.Local():
			f.forecastLocal(a, without)
		case a.Node == "" && a.State != status.AppFailingOver && a.Cause != status.CausePaused:
			f.Fate = FateIdle
		case noQuorum != "":
			f.Fate, f.Reason = FateHomeless, noQuorum
		case a.Node != "" && !slices.Contains(without, a.Node):
			f.Fate, f.Then = FateStays, a.Node
		default:
			moving = append(moving, i)
		}
	}
	failOver(d, all, moving, without)
	for i := range d.Apps { // only now, because the other members follow the forecast of the first
		if a := &d.Apps[i]; isHalted(d, a) {
			all[i] = Forecast{App: a.Name, Fate: FateIdle}
		}
	}
	return all
}

func (f *Forecast) forecastLocal(a *status.App, without []node.Name) {
	switch f.LocalOn = status.Except(a.RunningOn, without); {
	case len(a.RunningOn) == 0:
		f.Fate = FateIdle
	case len(f.LocalOn) == 0:
		f.Fate, f.Reason = FateHomeless, "it is a local app, and runs on no other node"
	default:
		f.Fate = FateStays
	}
}

// QuorumLoss says why there would be no quorum without the given nodes; empty: there would be one.
func QuorumLoss(d *status.Document, without ...node.Name) string {
	q := d.Quorum
	q.Up = status.Except(q.Up, without)
	able := status.Except(q.Up, badDisks(d))
	if len(q.Voters) == 0 || len(able) >= q.Needed() {
		return q.Problem()
	}
	text := fmt.Sprintf("the quorum would be lost: %d of %d voters would be up, %d %s needed", len(able), len(q.Voters), q.Needed(), status.IsOrAre(q.Needed()))
	if unable := status.Except(q.Up, able); len(unable) > 0 {
		text += fmt.Sprintf(" (not counted: %s, which can't write to disk)", status.Join(unable, " and "))
	}
	return text
}

// failOver fills in the forecasts of the apps that lose their node. moving has their indexes. The nodes
// place all apps whose wait ends at the same time in one round, by name. The other members of a group
// follow its first app, and count for the load from the next round on.
func failOver(d *status.Document, all []Forecast, moving []int, without []node.Name) {
	load := loadOf(d)
	for len(moving) > 0 {
		round := nextRound(d, all, moving)
		moving = slices.DeleteFunc(moving, func(i int) bool { return slices.Contains(round, i) })
		for _, i := range round {
			if a := &d.Apps[i]; headOf(d, a) == a {
				all[i] = failOverApp(d, a, all, load, without)
				load[all[i].Then]++
			}
		}
		for _, i := range round {
			if a := &d.Apps[i]; headOf(d, a) != a {
				all[i] = all[d.Index(headOf(d, a).Name)]
				all[i].App, all[i].Now = a.Name, a.Node
				if all[i].Fate == FateMoves && a.Follows == "" {
					all[i].Reason = whyMayStayDown(d, a, all[i].Then)
				}
				load[all[i].Then]++
			}
		}
	}
}

// nextRound returns the moving apps that are placed next: those with the shortest failover timeout, among
// the apps whose dependencies have a forecast.
func nextRound(d *status.Document, all []Forecast, moving []int) []int {
	ready := slices.DeleteFunc(slices.Clone(moving), func(i int) bool {
		return slices.ContainsFunc(needsOf(d, &d.Apps[i]), func(j int) bool { return all[j].Fate == "" })
	})
	if len(ready) == 0 { // the configuration allows no cycle, but a document may come from anywhere
		return slices.Clone(moving)
	}
	timeout := func(i int) int64 { return timeoutMS(headOf(d, &d.Apps[i])) }
	shortest := timeout(slices.MinFunc(ready, func(i, j int) int { return cmp.Compare(timeout(i), timeout(j)) }))
	return slices.DeleteFunc(ready, func(i int) bool { return timeout(i) != shortest })
}

func failOverApp(d *status.Document, a *status.App, all []Forecast, load map[node.Name]int, without []node.Name) Forecast {
	homeless := func(format string, args ...any) Forecast {
		return Forecast{App: a.Name, Fate: FateHomeless, Now: a.Node, Reason: fmt.Sprintf(format, args...)}
	}
	without = slices.Concat(without, withOlderCopies(d, a, without))
	next := cmp.Or(lastStop(a, load, without), choose(a, load, without, func(c status.Candidate) bool { return c.Standing == status.StandingOutdated }))
	switch {
	case next == "":
		return homeless("no other node can run it%s", obstaclesOf(a, without))
	case heldDatabase(d, a, next) != "":
		return homeless("it has a database, so it waits for its machine. To start it on a copy, you would have to run: regent accept %s --on %s", a.Name, next)
	case isMixed(d, a, next):
		return homeless("%s, so it waits for its machine. To start it on them, you would have to run: regent accept %s --on %s", mixedWords(next), a.Name, next)
	case a.Paused:
		return homeless("a pause holds its failover. To end the pause, run: %s", status.ResumeCommand(pauseOf(d, a)))
	case a.TimeoutMS == nil && (a.Node == "" || slices.Contains(slices.Concat(a.Nodes...), a.Node)):
		return homeless("its failover timeout is infinity. You would have to run: regent takeover %s --to %s", a.Name, next)
	}
	lease := policy.Lease{TTL: max(leaseOf(d, a.Node), leaseOf(d, next), time.Duration(timeoutMS(a))*time.Millisecond)}
	f := Forecast{App: a.Name, Fate: FateMoves, Now: a.Node, Then: next, MinMS: timeoutMS(a), MaxMS: lease.FailoverMax().Milliseconds()}
	c := a.Candidates[slices.IndexFunc(a.Candidates, func(c status.Candidate) bool { return c.Node == next })]
	f.LagMS = max(Lag(c).Milliseconds(), copyAgeMS(d, a, next))
	f.Reason = whyMayStayDown(d, a, next)
	if first := choose(a, load, without, mayClaim); first != next {
		f.TriesFirst = first
	}
	for _, i := range needsOf(d, a) {
		if all[i].Fate == FateHomeless || all[i].Fate == FateIdle || isHalted(d, &d.Apps[i]) {
			return homeless("it starts only after %s, which would not run", all[i].App)
		}
		f.MinMS, f.MaxMS = max(f.MinMS, all[i].MinMS), max(f.MaxMS, all[i].MaxMS)
	}
	return f
}

// whyMayStayDown says why the app may not start after a failover to the node, or returns "". The node is not ready for any
// member if one of them lacks something. But a failover starts those that don't need that member.
func whyMayStayDown(d *status.Document, a *status.App, next node.Name) string {
	head := headOf(d, a)
	switch c := head.Candidate(next); {
	case !isReady(c) && !a.Candidate(next).OthersLack:
		return status.OneLine(candidateWords(c))
	case c.Rehearsal.Failed():
		return "it has failed its rehearsal: " + status.OneLine(c.Rehearsal.Failure)
	case isPortTaken(d, head, next):
		return portTakenWords
	}
	return ""
}

// Successors says where the apps of a node would go if they all left it while it stays up. An app that no
// other node can run has the successor "".
func Successors(d *status.Document, of node.Name) map[policy.App]node.Name {
	return successorsOf(d, of, false)
}

func successorsOf(d *status.Document, of node.Name, loseData bool) map[policy.App]node.Name {
	next, load := map[policy.App]node.Name{}, loadOf(d)
	for i := range d.Apps {
		if a := &d.Apps[i]; a.Node == of && headOf(d, a) == a && a.BlocksDrain[of] == "" {
			if !loseData {
				a = withCompleteData(a)
			}
			next[a.Name] = lastStop(a, load, []node.Name{of})
			load[next[a.Name]]++
		}
	}
	for i := range d.Apps {
		if a := &d.Apps[i]; a.Node == of {
			next[a.Name] = next[headOf(d, a).Name]
		}
	}
	return next
}

// whyStranded says why a drain can't move the app, and names the app to look at.
func whyStranded(d *status.Document, a *status.App, of node.Name) (reason string, cause policy.App) {
	switch b := d.FindApp(headOf(d, a).BlocksDrain[of]); {
	case b == nil || b == headOf(d, a):
		return "no other node can run it" + LacksOf(a), a.Name
	case b.State == status.AppRunning:
		return fmt.Sprintf("it starts only after %s, which no other node can run", b.Name), b.Name
	default:
		return fmt.Sprintf("it starts only after %s, which does not run now (%s)", b.Name, strings.ReplaceAll(string(b.State), "_", " ")), b.Name
	}
}

// Successor returns the best node for one app, other than the node that runs it; empty: there is none.
// A node with an incomplete copy of the data comes last.
func Successor(d *status.Document, a *status.App) node.Name {
	head, load, owner := headOf(d, a), loadOf(d), []node.Name{a.Node}
	takes := func(c status.Candidate) bool {
		return (isReady(c) || c.Standing == status.StandingIncomplete) && !c.Rehearsal.Failed() && !isPortTaken(d, a, c.Node)
	}
	return cmp.Or(choose(withCompleteData(head), load, owner, takes), choose(head, load, owner, takes))
}

// isReady reports whether the node could take the app from its owner.
func isReady(c status.Candidate) bool { return !c.Standing.Unable() }

// mayClaim reports whether the node could get the app once the app is free.
func mayClaim(c status.Candidate) bool { return isReady(c) || c.Retry }

// lastStop returns the node on which a free app would end up. A node where its start has failed gets another try, but passes the app on.
// After a crash loop, the app does start there.
func lastStop(a *status.App, load map[node.Name]int, without []node.Name) node.Name {
	starts := func(c status.Candidate) bool {
		return (isReady(c) || c.Retry && (c.Fault == fault.CrashLoop || RepeatsRehearsal(c))) && (!c.Rehearsal.Failed() || c.Rehearsal.Closed)
	}
	return cmp.Or(choose(a, load, without, starts), choose(a, load, without, mayClaim))
}

// choose returns the node that would get the app. It skips the nodes in without, and those that counts() rejects.
// A node with other settings gets the app only if it has failed on all the rest.
func choose(a *status.App, load map[node.Name]int, without []node.Name, counts func(status.Candidate) bool) node.Name {
	nodes := status.Except(a.NodesWhere(counts), without)
	differs := func(n node.Name) bool { return a.Candidate(n).Differs }
	if slices.ContainsFunc(nodes, func(n node.Name) bool { return !differs(n) && a.Candidate(n).Standing != status.StandingFailed }) {
		nodes = slices.DeleteFunc(nodes, differs)
	}
	return (&policy.Spec{Groups: a.Nodes}).Choose(nodes, load, "")
}

// obstaclesOf says in parentheses why each remaining node of the app's list can't run the app.
func obstaclesOf(a *status.App, without []node.Name) string {
	var all []string
	for _, c := range a.Candidates {
		if !slices.Contains(without, c.Node) {
			all = append(all, status.OneLine(CandidateSentence(c)))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return " (" + strings.Join(all, "; ") + ")"
}

// LacksOf says in parentheses which standbys have found that a start would fail, and why. It is empty if none has.
func LacksOf(a *status.App) string {
	var all []string
	for _, c := range a.Candidates {
		if c.Fault == fault.Untried {
			all = append(all, status.OneLine(CandidateSentence(c)))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return " (" + strings.Join(all, "; ") + ")"
}

// timeoutMS returns the failover timeout, or 0 if it is infinite.
func timeoutMS(a *status.App) int64 { return *cmp.Or(a.TimeoutMS, new(int64)) }

// loadOf counts the distributed apps that each node owns.
func loadOf(d *status.Document) map[node.Name]int {
	load := map[node.Name]int{}
	for i := range d.Apps {
		for _, c := range d.Apps[i].Candidates {
			load[c.Node] = c.Weight
		}
	}
	return load
}

// leaseOf returns the lease of a node. If that is unknown, the default counts.
func leaseOf(d *status.Document, of node.Name) time.Duration {
	if ms := d.FindNode(of).LeaseMS; ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	if d.Quorum.Mode == status.External {
		return policy.ExternalTTL
	}
	return policy.EmbeddedTTL
}

// headOf returns the first app of the app's group. An app without a group is its own head, but a job has that of the app that it follows.
func headOf(d *status.Document, a *status.App) *status.App {
	if i := d.Index(a.Follows); a.Follows != "" && i >= 0 {
		return &d.Apps[i]
	}
	if len(a.Together) > 0 && d.Index(a.Together[0]) >= 0 {
		return &d.Apps[d.Index(a.Together[0])]
	}
	return a
}

// needsOf returns the indexes of the apps that must run before the app or its group starts.
func needsOf(d *status.Document, a *status.App) (needed []int) {
	names := a.After
	for _, member := range a.Together {
		if i := d.Index(member); i >= 0 {
			names = slices.Concat(names, d.Apps[i].After)
		}
	}
	for _, name := range names {
		if i := d.Index(name); i >= 0 && !slices.Contains(a.Together, name) {
			needed = append(needed, i)
		}
	}
	return needed
}
