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

// What does a person see at a glance? The page in the browser and "regent top" both show a Headline and Rows.

// Headline says whether all is well, and if not, what is wrong.
type Headline struct {
	Tone     Tone
	Title    string
	Facts    []string // a few words each: the quorum, pauses, drained nodes and old files
	Problems []string // sentences with the command that helps, the worst first
}

// HeadlineOf sums the troubles up.
func HeadlineOf(d *status.Document) Headline {
	troubles := Troubles(d)
	return Headline{Tone: toneOf(troubles), Title: titleOf(troubles), Facts: factsOf(d), Problems: condense(troubles)}
}

func titleOf(troubles trouble.List) string {
	down := troubles.At(trouble.Down)
	var apps []policy.App
	for _, t := range down {
		apps = append(apps, t.App)
	}
	apps = slices.Compact(status.Sorted(apps))
	switch {
	case len(troubles) == 0:
		return "All is well"
	case len(troubles.Of(trouble.NoQuorum)) > 0:
		return "No quorum"
	case troubles.AllWell():
		return "Nothing urgent, but " + status.Counted(len(condense(troubles)), "notice")
	case len(down) == 0:
		return "The cluster needs attention"
	case len(down.Of(trouble.Unreachable)) == len(down):
		return "No other node can connect to " + status.ListOf(apps)
	case len(down.Of(trouble.Unreachable, trouble.Unannounced)) == len(down):
		return "Clients may not reach " + status.ListOf(apps)
	case len(apps) > 1:
		return fmt.Sprintf("%d apps should run, but do not", len(apps))
	case down[0].Kind == trouble.SingletonFailed:
		return fmt.Sprintf("%s has failed", apps[0])
	}
	return fmt.Sprintf("%s should run, but does not", apps[0])
}

// insteadOfRunning returns the word for an app that has the state AppRunning, but does not work. Otherwise it returns "".
func insteadOfRunning(a *status.App, own trouble.List) string {
	switch {
	case a.State != status.AppRunning:
	case len(own.Of(trouble.Unreachable, trouble.Unannounced)) > 0:
		return "unreachable"
	case a.Interrupted, len(own.At(trouble.Down)) > len(own.Of(trouble.LeaseEnds)):
		return "down"
	case len(own.Of(trouble.Crashing)) > 0:
		return "crashing"
	case len(own.Of(trouble.Unhealthy)) > 0:
		return "unhealthy"
	}
	return ""
}

func factsOf(d *status.Document) []string {
	var facts []string
	switch q := d.Quorum; {
	case len(q.Voters) > 0 && q.OK:
		facts = []string{"quorum ok: " + q.Count()}
	case len(q.Voters) > 0: // the title says that there is no quorum
		facts = []string{q.Count()}
	case q.OK:
		facts = []string{"quorum ok"}
	}
	running := 0
	for i := range d.Apps {
		if a := &d.Apps[i]; a.State == status.AppRunning && insteadOfRunning(a, appTroubles(d, a)) == "" {
			running++
		}
	}
	facts = append(facts, fmt.Sprintf("%d of %s running", running, status.Counted(len(d.Apps), "app")))
	var paused []string
	var oldFiles []node.Name
	for _, p := range d.Pauses {
		paused = append(paused, cmp.Or(p.Order.Name, "all apps"))
	}
	for _, p := range d.Files {
		oldFiles = append(oldFiles, p.Nodes...)
	}
	add := func(label, list string) {
		if list != "" {
			facts = append(facts, label+": "+list)
		}
	}
	add("paused", status.ListOf(paused))
	add("drained", status.ListOf(d.NodesWhere(func(n status.Node) bool { return n.Drained })))
	add("old or different files", status.ListOf(slices.Compact(status.Sorted(oldFiles))))
	return facts
}

// Row describes one app in a list.
type Row struct {
	*status.App
	Tone     Tone
	Progress string   // see App.StateText
	Failover string   // what happens if the app's node goes down, such as "next: node2 within 5 s"
	Notes    []string // why the app does not run, or what is wrong with it
	Seats    []Seat   // the app's nodes, best first

	lift int // how much more urgent another app of its group is
}

// Seat is one node of an app's list.
type Seat struct {
	Node     node.Name
	Equal    bool // it has the same priority as the node before it
	Owns     bool
	Idle     bool   // it owns the app's group, but does not run this member
	IsNext   bool   // it gets the app if the owner goes down
	Obstacle string // why it can't take the app over now
}

// Rows describes all apps. The apps with problems come first. The apps of a group stand together, in start order, unless they are stopped.
func Rows(d *status.Document, now time.Time) []Row {
	forecasts := map[node.Name][]Forecast{}
	rows := make([]Row, len(d.Apps))
	troubles := troublesOfApps(d)
	for i := range d.Apps {
		a, f := &d.Apps[i], Forecast{}
		if a.Node != "" && !a.Singleton {
			if forecasts[a.Node] == nil {
				forecasts[a.Node] = ForecastOf(d, a.Node)
			}
			f = forecasts[a.Node][i]
		}
		rows[i] = rowOf(d, a, f, troubles, now)
	}
	sortRows(rows)
	return rows
}

func sortRows(rows []Row) {
	urgencies := map[policy.App][]int{}
	for _, r := range rows {
		urgencies[r.Group()[0]] = append(urgencies[r.Group()[0]], r.urgency())
	}
	for i, r := range rows {
		if r.urgency() != atRest { // a stopped member stands with the stopped apps
			rows[i].lift = r.urgency() - slices.Min(urgencies[r.Group()[0]])
		}
	}
	slices.SortStableFunc(rows, func(a, b Row) int {
		return cmp.Or(
			cmp.Compare(a.placeInList(), b.placeInList()),
			cmp.Compare(a.Group()[0], b.Group()[0]),
			cmp.Compare(slices.Index(a.Together, a.Name), slices.Index(b.Together, b.Name)),
		)
	})
}

// rowOf takes the troubles of all apps.
func rowOf(d *status.Document, a *status.App, f Forecast, troubles trouble.List, now time.Time) Row {
	own := troubles.Where(func(t trouble.Trouble) bool { return hasTrouble(a, t) })
	r := Row{App: a, Tone: toneOf(own), Seats: seatsOf(d, a, f.Then)}
	r.Progress = cmp.Or(insteadOfRunning(a, own), strings.NewReplacer("_", " ", ",", ", ").Replace(AppStateText(a, now)))
	if insteadOfRunning(a, own) != "" { // Since is the app's start, and not that of its trouble
		r.App = new(*a)
		r.Since = 0
	}
	if a.State == status.AppStarting || a.State == status.AppStopping || a.State == status.AppRunning && a.Paused && r.Tone == Normal {
		r.Tone = Warning
	}
	switch {
	case a.Local():
		r.Failover = "local app: it does not move"
	case a.Singleton:
		r.Failover = a.RunBy() + ", " + status.Counted(max(len(a.Candidates)-1, 0), "standby")
	case f.Fate == FateMoves && f.Reason != "":
		r.Failover = fmt.Sprintf("next: %s, but it is not ready", f.Then)
	case f.Fate == FateMoves: // the time of a lost machine. The app's own page also has the shorter one
		r.Failover = fmt.Sprintf("next: %s within %g s", f.Then, float64(f.MaxMS)/1000)
	case f.Fate == FateHomeless:
		reason, _, _ := strings.Cut(f.Reason, " (") // the seats show the details
		reason, _, _ = strings.Cut(reason, ": ")
		reason, _, _ = strings.Cut(reason, ". ")
		r.Failover = "no failover: " + reason
	}
	if a.IsFailedSingleton() && a.LastExit == nil {
		r.Notes = append(r.Notes, status.OneLine(a.Error))
	} else if a.State != status.AppRunning && d.Quorum.OK && !a.Singleton || isDoomed(d, a) || a.State == status.AppFrozen || a.Cause == status.CauseFailback {
		r.Notes = append(r.Notes, strings.TrimSuffix(ruleOf(a, d), ". "+toWatch))
	}
	if a.LastExit != nil && (a.Restarts > 0 || r.Tone == Alarm || a.Singleton) {
		r.Notes = append(r.Notes, ExitText(a.LastExit, d.Zone))
	}
	if r.Notes = append(r.Notes, jobNotes(d, a)...); a.IsBetweenRuns() && a.Job.Next != 0 {
		r.Progress = strings.Replace(r.Progress, "scheduled", "due "+status.TimeIn(a.Job.Next, d.Zone, "Jan 2 15:04 MST"), 1)
	}
	r.Notes = append(r.Notes, linesOf(a, notedTroubles(a, troubles))...)
	r.Notes = append(r.Notes, AsidesOfApp(a)...)
	return r
}

// notedTroubles gives a trouble of a group to the first member that has it.
func notedTroubles(a *status.App, all trouble.List) trouble.List {
	ofGroup := all.Where(func(t trouble.Trouble) bool { return hasTrouble(a, t) || slices.Contains(partnersOf(a), t.App) })
	return ofGroup.Distinct().Where(func(t trouble.Trouble) bool { return hasTrouble(a, t) && needsNote(a, t) })
}

// needsNote reports whether the other parts of a row don't show a trouble.
func needsNote(a *status.App, t trouble.Trouble) bool {
	switch t.Kind {
	case trouble.AppDown, trouble.AppChanging, trouble.LeaseEnds, trouble.Ended, trouble.Crashing, trouble.Restarted, trouble.StandbyUnable, trouble.NoFailover:
		return false
	case trouble.SingletonFailed:
		return a.State == status.AppRunning
	}
	return true
}

// lacksDependencies returns the apps that must run before this one starts, but don't.
func lacksDependencies(d *status.Document, a *status.App) (apps []policy.App) {
	for _, i := range needsOf(d, a) {
		if d.Apps[i].State != status.AppRunning && !slices.Contains(apps, d.Apps[i].Name) {
			apps = append(apps, d.Apps[i].Name)
		}
	}
	return apps
}

func seatsOf(d *status.Document, a *status.App, next node.Name) (seats []Seat) {
	for _, n := range a.DownOn {
		seats = append(seats, Seat{Node: n, Equal: len(seats) > 0, Obstacle: "does not run there"})
	}
	for _, n := range a.RunningOn {
		seats = append(seats, Seat{Node: n, Equal: len(seats) > 0, Owns: true})
	}
	for i, c := range a.Candidates {
		s := Seat{Node: c.Node, Equal: i > 0 && a.Rank(c.Node) == a.Rank(a.Candidates[i-1].Node), Owns: c.Node == a.Node, IsNext: c.Node == next}
		s.Idle = s.Owns && a.IsOut()
		if c.Standing.Unable() && !s.Owns {
			if s.Obstacle = status.OneLine(standingText(d, c)); !d.Quorum.OK && (c.Standing == status.StandingNoRecords || c.Standing == status.StandingNoSession) {
				s.Obstacle = "no quorum"
			}
		} else if c.Rehearsal.Failed() && !s.Owns {
			s.Obstacle = "it has failed its rehearsal"
		} else if isPortTaken(d, a, c.Node) && !s.Owns {
			s.Obstacle = portTakenWords
		}
		seats = append(seats, s)
	}
	if a.Node != "" && a.Rank(a.Node) < 0 { // the list has changed while the app ran
		seats = append(seats, Seat{Node: a.Node, Owns: true, Idle: a.IsOut()})
	}
	return seats
}

func (r Row) placeInList() int { return r.urgency() - r.lift }

func (r Row) urgency() int {
	switch {
	case r.Tone == Alarm:
		return 0
	case r.Tone == Warning:
		return 1
	case r.State == status.AppRunning:
		return 2
	}
	return atRest
}

// atRest is the urgency of an app that is stopped, and should be.
const atRest = 3

// IsAtRest reports whether the app is stopped, and should be. Such an app must look neither good nor bad.
func (r Row) IsAtRest() bool { return r.urgency() == atRest }

// Matches reports whether the filter is a part of the app's name, or of the name of a node that runs the app.
func (r Row) Matches(filter string) bool {
	has := func(name string) bool {
		return strings.Contains(strings.ToLower(name), strings.ToLower(strings.TrimSpace(filter)))
	}
	return has(string(r.Name)) || slices.ContainsFunc(r.Seats, func(s Seat) bool { return s.Owns && !s.Idle && has(string(s.Node)) })
}

// Group is a part of a list of apps.
type Group struct {
	Title string
	Rows  []Row
}

// The ways to group apps.
const (
	ByState = "state"
	ByNode  = "node"
	ByName  = "name" // by the name's part before the first - or _
)

// GroupRows groups the result of Rows. Groups with problems come first.
func GroupRows(rows []Row, by string) (groups []Group) {
	index := map[string]int{}
	for _, r := range rows {
		title := r.groupTitle(by)
		if _, found := index[title]; !found {
			index[title], groups = len(groups), append(groups, Group{Title: title})
		}
		groups[index[title]].Rows = append(groups[index[title]].Rows, r)
	}
	slices.SortStableFunc(groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(a.Rows[0].placeInList(), b.Rows[0].placeInList()), cmp.Compare(a.Title, b.Title))
	})
	return groups
}

func (r Row) groupTitle(by string) string {
	switch {
	case by == ByName:
		prefix, _, _ := strings.Cut(strings.ReplaceAll(string(r.Name), "_", "-"), "-")
		return prefix
	case by == ByNode && r.Local():
		return "Local apps"
	case by == ByNode:
		return cmp.Or(status.Join(r.RunsOn(), ", "), "On no node")
	}
	return [...]string{"Need attention", "Need attention", "Running", "Stopped"}[r.placeInList()]
}

// Changes reports whether the status will soon change by itself.
func Changes(d *status.Document) bool {
	return !d.Quorum.OK || slices.ContainsFunc(d.Apps, func(a status.App) bool {
		return a.NextAttempt != 0 || a.IsChanging() || a.State == status.AppFrozen
	})
}

// IfLost says in a few words what would happen if a node went down. It is empty if the node is down, or if there is no quorum.
func IfLost(d *status.Document, n node.Name) string {
	if !d.NodeState(n).Alive() || !d.Quorum.OK {
		return ""
	}
	p := PlanFor(d, n)
	fates := map[Fate][]policy.App{}
	for _, f := range p.Apps {
		fates[f.Fate] = append(fates[f.Fate], f.App)
	}
	moves := status.Counted(len(fates[FateMoves]), "app") + " would move"
	switch {
	case !p.QuorumOK:
		return p.Quorum
	case len(fates[FateHomeless]) > 0:
		return fmt.Sprintf("%s would run nowhere; %s", status.ListOf(fates[FateHomeless]), moves)
	case len(fates[FateMoves]) > 0:
		return moves
	}
	return "no app would move"
}

// The check lists everything, for a log or a ticket. The banner of the page has little room, so it names each trouble once.

// condense lets apps that have the same trouble share the line of the first one, unless each has its own way out.
func condense(troubles trouble.List) (lines []string) {
	var shown trouble.List
	index, apps := map[string]int{}, map[int][]string{}
	for _, t := range troubles.Essential() {
		same := t.Sentence()
		if t.Advice == toLearnMore(t.App) {
			same = t.Brief()
		}
		if _, seen := index[same]; !seen {
			index[same] = len(shown)
			shown = append(shown, t)
		}
		apps[index[same]] = append(apps[index[same]], t.Subject())
	}
	for i, t := range shown {
		if len(apps[i]) > 1 {
			t.Text = status.ListOf(apps[i]) + ": " + t.Brief()
		}
		lines = append(lines, t.Sentence())
	}
	return lines
}
