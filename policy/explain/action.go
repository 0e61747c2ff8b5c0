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
	"github.com/regent/regent/policy/trouble"
)

// What will a command do? The page and "regent top" show that before they ask for a confirmation. The nodes still
// decide whether they carry the command out.

// Action is a command that a person is about to give.
type Action struct {
	Verb   string     // as on the command line
	App    policy.App // for a pause, empty means all apps
	Node   node.Name  // the target of a takeover, or the node of a drain, undrain, permit, accept or forget
	On     node.Name  // start, stop, restart and reset: only this node acts; empty: the whole cluster
	Type   policy.RestartType
	For    time.Duration
	Reason string

	KeepStops      bool // start: the members that are stopped alone stay so
	Group          bool // stop: all members of the app's group
	LoseData       bool // the person accepts the loss that the preview names
	Force          bool // drain: also stop the apps that no other node can run
	NoWait         bool // undrain: don't wait for a voter's replica
	Permitted      bool // permit: the node may run the app
	Persist        bool // permit: keep the setting when the node restarts
	AcceptSettings bool // reset: accept the settings that differ between the machines
	ForgetPorts    bool // reset: forget which ports other nodes have reached
}

// Preview says what an action will do.
type Preview struct {
	Title   string
	Steps   []string
	Warning string
	Refusal string       // why the action is not possible now; Steps may have the details
	Apps    []policy.App // the apps that will start, stop or move

	LosesData bool // the Warning names a loss, and the action needs Action.LoseData

	gist []string // if set, Promise has it in place of Steps
}

// Facts returns all that the preview says.
func (p Preview) Facts() string {
	return strings.Join(append([]string{p.Title, p.Warning, p.Refusal}, p.Steps...), "\n")
}

// Promise is equal for two previews only if they promise the same. Unlike Facts, it leaves out where an app is at the
// moment, if that does not matter. Otherwise nobody could confirm a command about an app that keeps crashing.
func (p Preview) Promise() string {
	if p.gist != nil {
		p.Steps = p.gist
	}
	return p.Facts()
}

// promiseApps is for a command that reaches its apps wherever they are. The steps so far stay a part of the promise.
func (p *Preview) promiseApps() { p.gist = append(slices.Clone(p.Steps), status.Join(p.Apps, " ")) }

func (p *Preview) add(format string, args ...any) {
	p.Steps = append(p.Steps, fmt.Sprintf(format, args...))
}

// PreviewOf says what an action would do now.
func PreviewOf(d *status.Document, action Action) Preview {
	p := Preview{Title: action.title()}
	a := d.FindApp(action.App)
	switch verb := action.Verb; {
	case !d.Quorum.OK:
		p.Refusal = d.Quorum.Problem()
	case verb == "drain", verb == "undrain":
		previewDrain(d, &p, action)
	case verb == "forget" && action.Node != "":
		previewForgetNode(d, &p, action.Node)
	case a == nil && (action.App != "" || verb != "pause" && verb != "resume"):
		p.Refusal = fmt.Sprintf("there is no app %q", action.App)
	case verb == "forget":
		previewForgetSingleton(&p, a)
	case a != nil && a.Singleton:
		p.Refusal = fmt.Sprintf("%s belongs to %s, so the nodes don't control it", a.Name, a.RunBy())
	case a != nil && a.Follows != "" && (verb == "pause" || verb == "takeover"):
		p.Refusal = fmt.Sprintf("%s is a job that follows %s, and moves only with it", a.Name, a.Follows)
	case verb == "trigger":
		previewTrigger(d, &p, a)
	case verb == "pause", verb == "resume":
		previewPause(d, &p, action, a)
	case verb == "takeover":
		previewTakeover(d, &p, a, action.Node)
	case verb == "reset":
		previewReset(d, &p, a, action)
	case verb == "permit" && action.Permitted:
		previewPermit(d, &p, a, action.Node)
	case verb == "accept":
		previewAccept(d, &p, a, action.Node)
	case verb == "start" && action.On != "":
		previewStartOn(d, &p, a, action.On)
	case verb == "start":
		previewStart(d, &p, a)
	case verb == "stop":
		previewStop(d, &p, a, action)
	case verb == "restart":
		previewRestart(d, &p, a, action)
	default:
		p.Refusal = fmt.Sprintf("there is no action %q", verb)
	}
	return p
}

func (a Action) title() string {
	switch verb := strings.ToUpper(a.Verb[:min(len(a.Verb), 1)]) + a.Verb[min(len(a.Verb), 1):]; a.Verb {
	case "takeover":
		return fmt.Sprintf("Move %s to %s", a.App, a.Node)
	case "trigger":
		return fmt.Sprintf("Run %s now", a.App)
	case "drain", "undrain":
		return verb + " " + string(a.Node)
	case "forget":
		return verb + " " + cmp.Or(string(a.Node), string(a.App))
	case "permit":
		return fmt.Sprintf("Permit %s on %s", a.App, a.Node)
	case "accept":
		return fmt.Sprintf("Accept the data of %s on %s", a.App, a.Node)
	default:
		if a.On != "" {
			return fmt.Sprintf("%s %s on %s", verb, a.App, a.On)
		}
		return verb + " " + cmp.Or(string(a.App), "all apps")
	}
}

// NodeForOrders returns a node that can take a command for the whole cluster.
func NodeForOrders(d *status.Document) node.Name {
	takesOrders := func(n status.Node) bool { return n.State == status.NodeUp && !n.Hidden }
	if i := slices.IndexFunc(d.Nodes, takesOrders); i >= 0 && !takesOrders(d.FindNode(d.Node)) {
		return d.Nodes[i].Name
	}
	return d.Node
}

// MayMove reports whether a command can move the app now, if another node is able to run it.
func MayMove(d *status.Document, a *status.App) bool {
	return d.Quorum.OK && !a.Local() && !a.Singleton && (a.State != status.AppStopped || a.IsOut())
}

func previewTakeover(d *status.Document, p *Preview, a *status.App, to node.Name) {
	i := slices.IndexFunc(a.Candidates, func(c status.Candidate) bool { return c.Node == to })
	switch {
	case a.Local():
		p.Refusal = fmt.Sprintf("%s is a local app, so it can't move", a.Name)
	case !MayMove(d, a):
		p.Refusal = appSentence(a)
	case a.Node == to:
		p.Refusal = fmt.Sprintf("%s is on %s already", a.Name, to)
	case i < 0:
		p.Refusal = fmt.Sprintf("%s is not in the list of %s", to, a.Name)
	case a.Candidates[i].Standing.Unable() && a.Candidates[i].Standing != status.StandingIncomplete:
		p.Refusal = status.OneLine(fmt.Sprintf("%s can't take over: %s", to, standingText(d, a.Candidates[i])))
	case isPortTaken(d, a, to) && a.Node != "":
		p.Refusal = fmt.Sprintf("%s can't take over: %s", to, portTakenWords)
	case a.Candidates[i].Rehearsal.Failed():
		p.Refusal = fmt.Sprintf("%s can't take over: it has failed its rehearsal. %s", to, trouble.AfterFailedRehearsal(a.Name, to))
	default:
		p.Apps = unhalted(d, a.Group())
		if a.Candidates[i].Incomplete {
			p.LosesData, p.Warning = true, wouldLose(a, to)+". "+MoveWithoutLoss(d, a)
		} else if a.Node != "" && Copier(d, a) == trouble.ByRegent {
			p.add("the data is copied to %s before the stop, and the rest after it. If that fails, %s stays on %s", to, a.Name, a.Node)
		}
		p.Steps = append(p.Steps, UnlikeLinesOfGroup(d, a, to)...)
		for _, job := range followersOf(d, a) {
			p.add("the job %s moves too", job.Name)
		}
		if crashesInGroup(d, a) {
			p.promiseApps()
		}
		p.addStops(d, p.Apps)
		for _, app := range p.Apps {
			p.add("%s starts on %s when the old instance is gone. The app is down in between", app, to)
		}
		p.addStayStopped(d, a)
		p.add("%s stays on %s until you move it, that node goes down, or the best node of its list restarts", a.Name, to)
	}
}

func previewStart(d *status.Document, p *Preview, a *status.App) {
	if a.State == status.AppRunning && len(a.DownOn) == 0 && !slices.ContainsFunc(a.Candidates, func(c status.Candidate) bool { return c.Standing == status.StandingUnstarted }) {
		p.Refusal = appSentence(a)
		return
	}
	p.Apps = startedWith(d, a)
	if a.Order.Is(policy.OrderStop) {
		p.Warning = status.OneLine(a.Order.Sentence(d.Zone))
	}
	willing := func(c status.Candidate) bool {
		if c.Standing == status.StandingUnstarted { // that standing hides a drain and a missing permission
			permitted, known := a.Permitted[c.Node]
			return !d.FindNode(c.Node).Drained && (permitted || !known)
		}
		return mayClaim(c) || c.Standing == status.StandingFailed
	}
	switch best := choose(withCompleteData(headOf(d, a)), loadOf(d), nil, willing); {
	case a.Local():
		p.add("%s starts on each node that has a command for it", a.Name)
	case a.IsOut():
		for _, app := range p.Apps {
			p.add("%s starts on %s, where its group is", app, a.Node)
		}
	case a.Node != "":
		p.add("%s runs on %s. The other nodes of its list become standbys. If one comes earlier in the list, the app may move there", a.Name, a.Node)
	case best == "":
		p.add("%s starts as soon as a node can run it%s", a.Name, obstaclesOf(a, nil))
	default:
		for _, app := range p.Apps {
			p.add("%s starts on %s", app, best)
		}
	}
	p.addStayStopped(d, a)
	for _, needed := range lacksDependencies(d, a) {
		p.add("%s waits until %s runs", a.Name, needed)
	}
	p.add("%s stays started when nodes restart", a.Name)
}

func previewStop(d *status.Document, p *Preview, a *status.App, action Action) {
	if a.Order.Is(policy.OrderStop) && (!a.Apart || a.Order.Name == string(a.Name) && !action.Group) { // otherwise it would return with the member that it needs
		p.Refusal = status.OneLine(a.Order.Sentence(d.Zone))
		return
	}
	members, jobs := stoppedWith(d, a, action)
	p.Apps = unhalted(d, members)
	p.Steps = RunLines(d, action)
	for _, job := range jobs {
		p.add("the job %s stops too", job.Name)
	}
	p.promiseApps()
	p.addStops(d, p.Apps)
	p.add("no node takes over. %s stays stopped until somebody starts it, also when nodes restart", a.Name)
	var dependants []policy.App
	for i := range d.Apps {
		if b := &d.Apps[i]; slices.ContainsFunc(needsOf(d, b), func(j int) bool { return slices.Contains(p.Apps, d.Apps[j].Name) }) {
			dependants = append(dependants, b.Name)
		}
	}
	if len(dependants) > 0 {
		p.Warning = fmt.Sprintf("while %s is stopped, these apps can't start or fail over: %s", a.Name, status.ListOf(dependants))
	}
}

func previewRestart(d *status.Document, p *Preview, a *status.App, action Action) {
	if len(a.Hosts()) == 0 || a.IsOut() {
		p.Refusal = appSentence(a)
		return
	}
	p.Apps = appsWhere(d, reachOf(d, a), func(b *status.App) bool { return !b.IsOut() })
	p.Steps = RunLines(d, action)
	if a.Job != nil && a.Together == nil {
		if !a.InRun() {
			p.add("%s has no run under way, so there is nothing to end", a.Name)
		}
		p.add("the job stays scheduled on %s", a.Node)
		return
	}
	if crashesInGroup(d, a) {
		p.promiseApps()
	}
	for _, n := range a.Hosts() {
		for _, app := range p.Apps {
			p.add("%s stops on %s, and starts there again. The app is down in between", app, n)
		}
	}
}

func previewPause(d *status.Document, p *Preview, action Action, a *status.App) {
	i := slices.IndexFunc(d.Pauses, func(p status.Pause) bool { return p.Order.Name == string(action.App) })
	switch {
	case action.Verb == "resume" && i < 0:
		p.Refusal = "there is no such pause"
	case action.Verb == "resume":
		p.add("the pause ends now. It was ordered %s", status.OneLine(d.Pauses[i].Order.Details(d.Zone)))
		for j := range d.Apps {
			if b := &d.Apps[j]; b.Cause == status.CausePaused && !isHalted(d, b) && (a == nil || slices.Contains(a.Group(), b.Name)) {
				p.Apps = append(p.Apps, b.Name)
				p.add("%s may move now: the pause has held it", b.Name)
			}
		}
	case a != nil && a.Local():
		p.Refusal = fmt.Sprintf("%s is a local app, so it never moves", a.Name)
	default:
		if i >= 0 {
			p.add("the new pause replaces the one that was ordered %s", status.OneLine(d.Pauses[i].Order.Details(d.Zone)))
		}
		if a == nil {
			p.add("no app fails over or moves back by itself")
		} else {
			for _, app := range a.Group() {
				p.add("%s does not fail over or move back by itself", app)
			}
		}
		p.add("your own commands still move apps, and no app ever runs twice")
		p.Warning = "if the node of a paused app dies, the app stays down until that node is back or the pause ends"
	}
}

func previewDrain(d *status.Document, p *Preview, action Action) {
	n := d.FindNode(action.Node)
	switch {
	case !slices.ContainsFunc(d.KnownNodes(), func(n status.Node) bool { return n.Name == action.Node }):
		p.Refusal = fmt.Sprintf("there is no node %q", action.Node)
	case action.Verb == "undrain" && n.Drain == nil:
		p.Refusal = fmt.Sprintf("%s is not drained", action.Node)
	case action.Verb == "undrain":
		p.add("the drain ends now. It was ordered %s", status.OneLine(n.Drain.Details(d.Zone)))
		p.add("%s may run apps again, and its local apps start", n.Name)
		for i := range d.Apps {
			switch a := &d.Apps[i]; {
			case a.Local() && slices.Contains(a.StartedOn, n.Name):
				p.Apps = append(p.Apps, a.Name)
			case returnsTo(a, n.Name) && !isHalted(d, a):
				p.Apps = append(p.Apps, a.Name)
				p.add("%s moves to %s, unless a pause, its settings or a takeover hold it", a.Name, n.Name)
			}
		}
	case n.Drain != nil:
		p.Refusal = status.OneLine(n.Drain.Sentence(d.Zone))
	default:
		var cause policy.App
		if p.Steps, cause = DrainSteps(d, action.Node, action.Force); cause != "" {
			p.Refusal = fmt.Sprintf("some apps can't move. To see why, run: regent why %s. To stop such apps, run: regent drain %s --force", cause, action.Node)
			return
		} else if a := StaysWithData(d, action.Node); a != nil && !action.Force {
			p.Warning = fmt.Sprintf("%s would stay. %s", a.Name, trouble.MoveWithoutLoss(Mover(d, a)))
		}
		p.add("%s takes no app until the drain ends, even if it restarts", action.Node)
		p.Apps = drainedApps(d, action.Node)
		p.gist, _ = DrainSteps(withoutCrashing(d), action.Node, action.Force) // their cause would have refused the drain above
		if QuorumLoss(d, action.Node) != "" {
			p.Warning = fmt.Sprintf("don't stop %s after the drain, because %s", action.Node, QuorumLoss(d, action.Node))
		}
	}
}

// drainedApps returns the apps that a drain takes off node n.
func drainedApps(d *status.Document, n node.Name) (apps []policy.App) {
	for i := range d.Apps {
		a := &d.Apps[i]
		waitsThere := a.State == status.AppBackoff && a.LastExit != nil && a.LastExit.Node == n
		if (slices.Contains(a.Hosts(), n) || waitsThere) && !isHalted(d, a) {
			apps = append(apps, a.Name)
		}
	}
	return apps
}

// withoutCrashing returns the status without the apps whose place may change each second.
func withoutCrashing(d *status.Document) *status.Document {
	calm := *d
	calm.Apps = slices.DeleteFunc(slices.Clone(d.Apps), func(a status.App) bool { return crashesInGroup(d, &a) })
	return &calm
}

// returnsTo reports whether the app may move to node n when that node can run it again.
func returnsTo(a *status.App, n node.Name) bool {
	return a.State != status.AppStopped && prefers(a, n) && !a.Candidate(n).Incomplete
}

// prefers reports whether node n comes earlier in the app's list than the node that has the app now.
func prefers(a *status.App, n node.Name) bool {
	return a.Rank(n) >= 0 && (a.Rank(n) < a.Rank(a.Node) || a.Rank(a.Node) < 0)
}

// DrainSteps says where each app of a node would go. If the drain would be refused, cause is an app that prevents it.
func DrainSteps(d *status.Document, n node.Name, force bool) (steps []string, cause policy.App) {
	return StepsOfDrain(d, policy.Order{Name: string(n), Force: force})
}

// StepsOfDrain is like DrainSteps, with all options of a drain.
func StepsOfDrain(d *status.Document, o policy.Order) (steps []string, cause policy.App) {
	var p Preview
	n, force := node.Name(o.Name), o.Force
	successors := successorsOf(d, n, o.LoseData)
	for i := range d.Apps {
		a := &d.Apps[i]
		switch next, moves := successors[a.Name]; {
		case slices.Contains(a.RunningOn, n):
			p.add("%s would stop on %s: it is a local app", a.Name, n)
		case !moves && headOf(d, a).BlocksDrain[n] == "":
		case isOnlyCarried(d, a, next):
			p.add(staysStopped, a.Name)
		case next == "" && headOf(d, a).BlocksDrain[n] == "" && !a.ShouldRun():
			p.add("%s is stopping", a.Name)
		case next == "" && headOf(d, a).BlocksDrain[n] == "" && bestIncomplete(headOf(d, a)) != "":
			fate := "stay on " + string(n)
			if force {
				fate = "stop"
			}
			cause := "the other nodes have only incomplete copies, so a move would lose data"
			if len(a.Stranded) > 0 {
				cause = "the other nodes lack its state in " + strings.Join(a.Stranded, ", ")
			}
			if a.Escaped.IsSet() {
				cause = trouble.MayStillRun(a.Escaped.Escaped)
			}
			p.add("%s would %s: %s", a.Name, fate, cause)
		case headOf(d, a).Candidate(next).Incomplete && a.Escaped.IsSet():
			p.add("%s would move to %s, although %s", a.Name, next, trouble.MayStillRun(a.Escaped.Escaped))
		case headOf(d, a).Candidate(next).Incomplete:
			p.add("%s would move to %s, and lose its latest data, because that copy is incomplete", a.Name, next)
		case next == "" && headOf(d, a).BlocksDrain[n] == "":
			p.add("%s would move, but no other node is ready for it now", a.Name)
		case next != "" && len(successors) > len(a.Group()):
			p.add("%s would move to %s", a.Name, orEquals(headOf(d, a), next, n))
		case next != "" && a.IsCopied():
			p.add("%s would move to %s, after a copy of its latest data", a.Name, next)
		case next != "":
			p.add("%s would move to %s", a.Name, next)
		case force:
			reason, _ := whyStranded(d, a, n)
			p.add("%s would stop: %s", a.Name, reason)
		default:
			var reason string
			if reason, cause = whyStranded(d, a, n); moves {
				p.add("%s can't move: %s", a.Name, reason)
			} else {
				p.add("%s needs %s: %s", a.Name, n, reason)
			}
		}
	}
	if len(p.Steps) == 0 {
		p.add("no app runs on %s", n)
	}
	return p.Steps, cause
}

// isOnlyCarried reports whether a drain has nothing to say about a member, except that it stays stopped.
func isOnlyCarried(d *status.Document, a *status.App, next node.Name) bool {
	switch {
	case !isHalted(d, a):
		return false
	case next == "": // another member says why the group can't move
		return len(unhalted(d, a.Group())) > 0
	}
	return !headOf(d, a).Candidate(next).Incomplete // a stopped member loses its data like any other
}

// orEquals names the chosen node, and the others of its priority. If several apps move at once, it depends on their order which of these gets one.
func orEquals(a *status.App, chosen, leaving node.Name) string {
	equals := a.Nodes[a.Rank(chosen)]
	others := a.NodesWhere(func(c status.Candidate) bool {
		return isReady(c) && !c.Incomplete && c.Node != chosen && c.Node != leaving && slices.Contains(equals, c.Node)
	})
	all := status.Sorted(append(others, chosen))
	if len(all) <= 2 {
		return status.Join(all, " or ")
	}
	return "one of " + status.ListOf(all)
}

// StaysWithData returns an app of node n that has only standbys with incomplete copies, or nil.
func StaysWithData(d *status.Document, n node.Name) *status.App {
	successors := Successors(d, n)
	for i, a := range d.Apps {
		if a.Node == n && a.DataOn != "" && successors[a.Name] == "" {
			return &d.Apps[i]
		}
	}
	return nil
}
