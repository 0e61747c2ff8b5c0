package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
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

// Headline sums the troubles up.
func (d *Document) Headline() Headline {
	troubles := d.Troubles()
	return Headline{Tone: toneOf(troubles), Title: titleOf(troubles), Facts: d.facts(), Problems: condense(troubles)}
}

func titleOf(troubles trouble.List) string {
	down := troubles.At(trouble.Down)
	var apps []policy.App
	for _, t := range down {
		apps = append(apps, t.App)
	}
	apps = slices.Compact(sorted(apps))
	switch {
	case len(troubles) == 0:
		return "All is well"
	case len(troubles.Of(trouble.NoQuorum)) > 0:
		return "No quorum"
	case troubles.AllWell():
		return "Nothing urgent, but " + Counted(len(condense(troubles)), "notice")
	case len(down) == 0:
		return "The cluster needs attention"
	case len(down.Of(trouble.Unreachable)) == len(down):
		return "No other node can connect to " + listOf(apps)
	case len(down.Of(trouble.Unreachable, trouble.Unannounced)) == len(down):
		return "Clients may not reach " + listOf(apps)
	case len(apps) > 1:
		return fmt.Sprintf("%d apps should run, but do not", len(apps))
	case down[0].Kind == trouble.SingletonFailed:
		return fmt.Sprintf("%s has failed", apps[0])
	}
	return fmt.Sprintf("%s should run, but does not", apps[0])
}

// insteadOfRunning returns the word for an app that has the state AppRunning, but does not work. Otherwise it returns "".
func (a *App) insteadOfRunning(own trouble.List) string {
	switch {
	case a.State != AppRunning:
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

func (d *Document) facts() []string {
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
		if a := &d.Apps[i]; a.State == AppRunning && a.insteadOfRunning(d.appTroubles(a)) == "" {
			running++
		}
	}
	facts = append(facts, fmt.Sprintf("%d of %s running", running, Counted(len(d.Apps), "app")))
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
	add("paused", listOf(paused))
	add("drained", listOf(d.NodesWhere(func(n Node) bool { return n.Drained })))
	add("old or different files", listOf(slices.Compact(sorted(oldFiles))))
	return facts
}

// Row describes one app in a list.
type Row struct {
	*App
	Tone     Tone
	Progress string   // see App.StateText
	Failover string   // what happens if the app's node goes down, such as "next: node2 after 5 s"
	Notes    []string // why the app does not run, or what is wrong with it
	Seats    []Seat   // the app's nodes, best first

	lift int // how much more urgent another app of its group is
}

// Seat is one node of an app's list.
type Seat struct {
	Node     node.Name
	Equal    bool // it has the same priority as the node before it
	Owns     bool
	IsNext   bool   // it gets the app if the owner goes down
	Obstacle string // why it can't take the app over now
}

// Rows describes all apps. The apps with problems come first. The apps of a group stand together, in start order.
func (d *Document) Rows(now time.Time) []Row {
	forecasts := map[node.Name][]Forecast{}
	rows := make([]Row, len(d.Apps))
	for i := range d.Apps {
		a, f := &d.Apps[i], Forecast{}
		if a.Node != "" && !a.Singleton {
			if forecasts[a.Node] == nil {
				forecasts[a.Node] = d.Forecast(a.Node)
			}
			f = forecasts[a.Node][i]
		}
		rows[i] = d.row(a, f, now)
	}
	sortRows(rows)
	return rows
}

func sortRows(rows []Row) {
	urgencies := map[policy.App][]int{}
	for _, r := range rows {
		urgencies[r.group()[0]] = append(urgencies[r.group()[0]], r.urgency())
	}
	for i, r := range rows {
		rows[i].lift = r.urgency() - slices.Min(urgencies[r.group()[0]])
	}
	slices.SortStableFunc(rows, func(a, b Row) int {
		return cmp.Or(
			cmp.Compare(a.placeInList(), b.placeInList()),
			cmp.Compare(a.group()[0], b.group()[0]),
			cmp.Compare(slices.Index(a.Together, a.Name), slices.Index(b.Together, b.Name)),
		)
	})
}

func (d *Document) row(a *App, f Forecast, now time.Time) Row {
	own := d.appTroubles(a)
	r := Row{App: a, Tone: toneOf(own), Seats: d.seats(a, f.Then)}
	r.Progress = cmp.Or(a.insteadOfRunning(own), strings.NewReplacer("_", " ", ",", ", ").Replace(a.StateText(now)))
	if a.insteadOfRunning(own) != "" { // Since is the app's start, and not that of its trouble
		r.App = new(*a)
		r.Since = 0
	}
	if a.State == AppStarting || a.State == AppStopping || a.State == AppRunning && a.Paused && r.Tone == Normal {
		r.Tone = Warning
	}
	switch {
	case a.Local():
		r.Failover = "local app: it does not move"
	case a.Singleton:
		r.Failover = "regent run, " + Counted(max(len(a.Candidates)-1, 0), "standby")
	case f.Fate == FateMoves && f.Reason != "":
		r.Failover = fmt.Sprintf("next: %s, but it is not ready", f.Then)
	case f.Fate == FateMoves && f.MinMS == 0:
		r.Failover = fmt.Sprintf("next: %s at once", f.Then)
	case f.Fate == FateMoves:
		r.Failover = fmt.Sprintf("next: %s after %g s", f.Then, float64(f.MinMS)/1000)
	case f.Fate == FateHomeless:
		reason, _, _ := strings.Cut(f.Reason, " (") // the seats show the details
		reason, _, _ = strings.Cut(reason, ": ")
		reason, _, _ = strings.Cut(reason, ". ")
		r.Failover = "no failover: " + reason
	}
	if a.isFailedSingleton() && a.LastExit == nil {
		r.Notes = append(r.Notes, OneLine(a.Error))
	} else if a.State != AppRunning && d.Quorum.OK && !a.Singleton || d.isDoomed(a) || a.State == AppFrozen || a.Cause == CauseFailback {
		r.Notes = append(r.Notes, strings.TrimSuffix(a.rule(d), ". "+toWatch))
	}
	if a.LastExit != nil && (a.Restarts > 0 || r.Tone == Alarm || a.Singleton) {
		r.Notes = append(r.Notes, a.LastExit.Text(d.Zone))
	}
	if r.Notes = append(r.Notes, d.jobNotes(a)...); a.isBetweenRuns() && a.Job.Next != 0 {
		r.Progress = strings.Replace(r.Progress, "scheduled", "due "+timeText(a.Job.Next, d.Zone, "Jan 2 15:04 MST"), 1)
	}
	r.Notes = append(r.Notes, a.linesOf(own.Where(a.needsNote))...)
	r.Notes = append(r.Notes, a.Asides()...)
	return r
}

// needsNote reports whether the other parts of a row don't show a trouble.
func (a *App) needsNote(t trouble.Trouble) bool {
	switch t.Kind {
	case trouble.AppDown, trouble.AppChanging, trouble.LeaseEnds, trouble.Ended, trouble.Crashing, trouble.Restarted, trouble.StandbyUnable, trouble.NoFailover:
		return false
	case trouble.SingletonFailed:
		return a.State == AppRunning
	}
	return true
}

// lacksDependencies returns the apps that must run before this one starts, but don't.
func (d *Document) lacksDependencies(a *App) (apps []policy.App) {
	for _, i := range d.needs(a) {
		if d.Apps[i].State != AppRunning && !slices.Contains(apps, d.Apps[i].Name) {
			apps = append(apps, d.Apps[i].Name)
		}
	}
	return apps
}

func (d *Document) seats(a *App, next node.Name) (seats []Seat) {
	for _, n := range a.DownOn {
		seats = append(seats, Seat{Node: n, Equal: len(seats) > 0, Obstacle: "does not run there"})
	}
	for _, n := range a.RunningOn {
		seats = append(seats, Seat{Node: n, Equal: len(seats) > 0, Owns: true})
	}
	for i, c := range a.Candidates {
		s := Seat{Node: c.Node, Equal: i > 0 && a.rank(c.Node) == a.rank(a.Candidates[i-1].Node), Owns: c.Node == a.Node, IsNext: c.Node == next}
		if c.Standing.Unable() && !s.Owns {
			if s.Obstacle = OneLine(d.standingText(c)); !d.Quorum.OK && (c.Standing == StandingNoRecords || c.Standing == StandingNoSession) {
				s.Obstacle = "no quorum"
			}
		} else if c.Rehearsal.Failed() && !s.Owns {
			s.Obstacle = "it has failed its rehearsal"
		} else if d.isPortTaken(a, c.Node) && !s.Owns {
			s.Obstacle = portTakenWords
		}
		seats = append(seats, s)
	}
	if a.Node != "" && a.rank(a.Node) < 0 { // the list has changed while the app ran
		seats = append(seats, Seat{Node: a.Node, Owns: true})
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
	case r.State == AppRunning:
		return 2
	}
	return 3
}

// Matches reports whether the filter is a part of the app's name, or of the name of a node that runs the app.
func (r Row) Matches(filter string) bool {
	has := func(name string) bool {
		return strings.Contains(strings.ToLower(name), strings.ToLower(strings.TrimSpace(filter)))
	}
	return has(string(r.Name)) || slices.ContainsFunc(r.Seats, func(s Seat) bool { return s.Owns && has(string(s.Node)) })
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
		return cmp.Or(string(r.Node), "On no node")
	}
	return [...]string{"Need attention", "Need attention", "Running", "Stopped"}[r.placeInList()]
}

// Changes reports whether the status will soon change by itself.
func (d *Document) Changes() bool {
	return !d.Quorum.OK || slices.ContainsFunc(d.Apps, func(a App) bool {
		return a.NextAttempt != 0 || slices.Contains([]AppState{AppStarting, AppStopping, AppFailingOver, AppFrozen}, a.State)
	})
}

// IfLost says in a few words what would happen if a node went down. It is empty if the node is down, or if there is no quorum.
func (d *Document) IfLost(n node.Name) string {
	if !d.nodeState(n).Alive() || !d.Quorum.OK {
		return ""
	}
	p := d.Plan(n)
	fates := map[Fate][]policy.App{}
	for _, f := range p.Apps {
		fates[f.Fate] = append(fates[f.Fate], f.App)
	}
	moves := Counted(len(fates[FateMoves]), "app") + " would move"
	switch {
	case !p.QuorumOK:
		return p.Quorum
	case len(fates[FateHomeless]) > 0:
		return fmt.Sprintf("%s would run nowhere; %s", listOf(fates[FateHomeless]), moves)
	case len(fates[FateMoves]) > 0:
		return moves
	}
	return "no app would move"
}
