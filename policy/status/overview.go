package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// What does a person see at a glance? The page in the browser and "regent top" both show a Headline and Rows.

// Headline says whether all is well, and if not, what is wrong.
type Headline struct {
	Tone     Tone
	Title    string
	Facts    []string // a few words each: the quorum, pauses, drained nodes and old files
	Problems []string // sentences with the command that helps, the worst first
}

// Headline sums the cluster up. It agrees with Check, but also counts files that differ, and each concern about an app.
func (d *Document) Headline() Headline {
	h := Headline{Facts: d.facts(), Problems: d.condense(d.Check().Reasons)}
	for _, p := range d.Files {
		if !p.isMistake() { // Check has the others
			h.Problems = append(h.Problems, OneLine(p.Text+". "+p.Hint))
		}
	}
	var lacking, unreachable []policy.App
	for i := range d.Apps {
		if len(d.Apps[i].Unreachable) > 0 {
			unreachable = append(unreachable, d.Apps[i].Name)
		}
		if d.Lacks(&d.Apps[i]) {
			lacking = append(lacking, d.Apps[i].Name)
		} else if text := d.concern(&d.Apps[i]); text != "" && d.Quorum.OK {
			h.Problems = append(h.Problems, text)
		}
	}
	switch {
	case !d.Quorum.OK:
		h.Tone, h.Title = Alarm, "No quorum"
	case len(lacking) == 1 && d.FindApp(lacking[0]).Singleton:
		h.Tone, h.Title = Alarm, fmt.Sprintf("%s has failed", lacking[0])
	case len(lacking) == 1:
		h.Tone, h.Title = Alarm, fmt.Sprintf("%s should run, but does not", lacking[0])
	case len(lacking) > 1:
		h.Tone, h.Title = Alarm, fmt.Sprintf("%d apps should run, but do not", len(lacking))
	case len(unreachable) > 0:
		h.Tone, h.Title = Alarm, "No other node can connect to "+listOf(unreachable)
	case len(h.Problems) > 0:
		h.Tone, h.Title = Warning, "The cluster needs attention"
	default:
		h.Title = "All is well"
	}
	return h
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
		if d.Apps[i].State == AppRunning {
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
}

// Seat is one node of an app's list.
type Seat struct {
	Node     node.Name
	Equal    bool // it has the same priority as the node before it
	Owns     bool
	IsNext   bool   // it gets the app if the owner goes down
	Obstacle string // why it can't take the app over now
}

// Rows describes all apps. The apps with problems come first.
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
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(a.urgency(), b.urgency()) })
	return rows
}

func (d *Document) row(a *App, f Forecast, now time.Time) Row {
	r := Row{App: a, Tone: d.AppTone(a), Progress: strings.NewReplacer("_", " ", ",", ", ").Replace(a.StateText(now)), Seats: d.seats(a, f.Then)}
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
	if failed := d.RehearsalLines(a); len(failed) > 0 {
		r.Notes, r.Tone = append(r.Notes, failed...), cmp.Or(r.Tone, Warning)
	}
	if r.Notes = append(r.Notes, a.ConditionLines()...); len(a.DownOn) > 0 && a.ShouldRun() {
		r.Notes = append(r.Notes, "it should also run on "+listOf(a.DownOn))
		r.Tone = cmp.Or(r.Tone, Warning)
	}
	switch {
	case d.isDoomed(a), d.Lacks(a) && a.State != AppStarting && a.State != AppStopping:
		r.Tone = Alarm
	case a.State == AppRunning && a.Paused, d.concern(a) != "":
		r.Tone = cmp.Or(r.Tone, Warning)
	}
	return r
}

// concern says why a person should look at an app, although Check may find nothing wrong. The app's row and the headline both use it.
func (d *Document) concern(a *App) string {
	switch {
	case a.State != AppRunning:
	case a.Restarts > 0:
		return fmt.Sprintf("%s runs, but has needed %s since it last ran well. See: regent logs %[1]s", a.Name, Counted(a.Restarts, "restart"))
	case !a.Local() && len(d.lacksDependencies(a)) > 0:
		return fmt.Sprintf("%s can't fail over, because %s does not run. See: regent why %[2]s", a.Name, d.lacksDependencies(a)[0])
	case len(a.Candidates) > 1 && len(a.UnableStandbys()) == len(a.Candidates)-1:
		return fmt.Sprintf("%s can't fail over, because no other node can run it. See: regent why %[1]s", a.Name)
	}
	return ""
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
		}
		seats = append(seats, s)
	}
	if a.Node != "" && a.rank(a.Node) < 0 { // the list has changed while the app ran
		seats = append(seats, Seat{Node: a.Node, Owns: true})
	}
	return seats
}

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
		return cmp.Or(cmp.Compare(a.Rows[0].urgency(), b.Rows[0].urgency()), cmp.Compare(a.Title, b.Title))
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
	return [...]string{"Need attention", "Need attention", "Running", "Stopped"}[r.urgency()]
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
