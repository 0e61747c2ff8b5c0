package incident

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What does a message say? Its first line has what clients notice, the cause, and the next step. The level is put before it
// when it is sent.

const (
	namesMax = 5 // in one sentence
	linesMax = 4 // of facts, and of further troubles
)

func (w *Watch) troubleMessage(in *Incident, lead *sighting, members []*sighting, ended string) notice.Message {
	t := lead.trouble
	m := w.message(in, audit.EventType(lead.Kind), in.Level)
	m.App = t.App
	m.Node = t.Node
	effect := w.effect(lead, members)
	lines := []string{fmt.Sprintf("%s. %s. %s", effect, short(t.Text), short(t.Advice))}
	if ended != "" {
		lines = append(lines, "This has ended: "+ended)
	}
	if a := w.doc.FindApp(t.App); a != nil && a.State == status.AppBackoff && a.LastExit != nil {
		lines = append(lines, fmt.Sprintf("Its last run on %s: %s", a.LastExit.Node, short(status.OneLine(a.LastExit.Reason))))
	}
	lines = append(lines, furtherLines(lead, members)...)
	m.Text = strings.Join(lines, "\n")
	return m
}

func (w *Watch) message(in *Incident, kind audit.EventType, level trouble.Severity) notice.Message {
	return notice.Message{ID: messageID(in.ID, in.Told), Incident: in.ID, Time: w.now.UTC(), Type: kind, Level: level}
}

func messageID(incident string, number int) string { return fmt.Sprintf("%s-%d", incident, number) }

// effect says what clients notice.
func (w *Watch) effect(lead *sighting, members []*sighting) string {
	appsOf := func(fits func(*sighting) bool) (apps []policy.App) {
		for _, s := range members {
			if fits(s) && s.App != "" && !slices.Contains(apps, s.App) {
				apps = append(apps, s.App)
			}
		}
		return apps
	}
	isDown := func(s *sighting) bool {
		return s.severity() == trouble.Critical || s.Kind == trouble.Ended || s.Kind == trouble.SingletonEnded
	}
	stumbles := func(s *sighting) bool {
		return slices.Contains([]trouble.Kind{
			trouble.Crashing, trouble.CrashesRecur, trouble.Unhealthy, trouble.LocalCopyDown, trouble.DiskFull, trouble.Container, trouble.SecondHolder,
		}, s.Kind)
	}
	if apps := appsOf(isDown); len(apps) > 0 {
		return "Clients can't use " + names(apps)
	}
	if apps := appsOf(stumbles); len(apps) > 0 {
		return fmt.Sprintf("Clients of %s may see errors", names(apps))
	}
	if apps := w.failedOver(lead); len(apps) > 0 {
		return fmt.Sprintf("Clients of %s are served again after a failover", names(apps))
	}
	return "Clients notice nothing of this"
}

// failedOver returns the apps that have left the node of a trouble since that began.
func (w *Watch) failedOver(s *sighting) (apps []policy.App) {
	for _, a := range w.doc.Apps {
		isRecent := a.Since.UTC().After(s.first.Add(-aftermath)) // the status may have come late, and clocks differ
		if s.isRoot() && a.From == s.Node && a.StartType == policy.StartFailover && a.State == status.AppRunning && isRecent && a.Job == nil {
			apps = append(apps, a.Name)
		}
	}
	return apps
}

func names(apps []policy.App) string { return status.JoinFirst(apps, namesMax, ", ") }

func furtherLines(lead *sighting, members []*sighting) []string {
	var others trouble.List
	for _, s := range members {
		if s.trouble.Sentence() != lead.trouble.Sentence() {
			others = append(others, s.trouble)
		}
	}
	var lines []string
	for _, t := range others.Distinct() {
		lines = append(lines, short(t.Text)+". "+short(t.Advice))
	}
	return firstLines(lines, "regent status --check")
}

func factLines(facts []Fact) []string {
	var lines []string
	for _, f := range facts {
		lines = append(lines, f.Text)
	}
	return firstLines(lines, "regent events")
}

func firstLines(lines []string, command string) []string {
	if len(lines) <= linesMax+1 {
		return lines
	}
	return append(lines[:linesMax:linesMax], fmt.Sprintf("For %d more, run: %s", len(lines)-linesMax, command))
}

func (w *Watch) endMessage(in *Incident) notice.Message {
	m := w.message(in, notice.Resolved, trouble.Resolved)
	m.App = in.Lead.App
	m.Node = in.Lead.Node
	if in.isAlarm() {
		m.Text = fmt.Sprintf("No node has seen two owners for %d minutes. To learn what has happened, run: regent verify", alarmLife/time.Minute)
		return m
	}
	gone := w.goneFor(in.Lead)
	for _, k := range in.keys() {
		gone = min(gone, w.goneFor(k))
	}
	lasted := max(w.now.Sub(in.Began.UTC())-gone, time.Second).Round(time.Second)
	rest := "All is well, so there is nothing to do"
	switch a := w.doc.FindApp(in.Lead.App); {
	case len(w.present) > 0:
		rest = "Something else still fails the check. See: regent status --check"
	case a != nil && a.State == status.AppStopped:
		rest = fmt.Sprintf("All is well, but %s is stopped. To start it, run: regent start %[1]s", a.Name)
	case w.App != "":
		rest = fmt.Sprintf("All is well with %s, so there is nothing to do", w.App)
	}
	m.Text = fmt.Sprintf("This has ended after %v: %s. %s", lasted, in.LeadText, rest)
	return m
}

// factMessage takes facts of one type.
func (w *Watch) factMessage(in *Incident, facts []Fact) notice.Message {
	f := facts[0]
	m := w.message(in, f.Type, notice.LevelOf(f.Type))
	m.App = f.App
	m.Node = f.Node
	m.From = f.From
	m.Epoch = f.Epoch
	first := "Clients notice nothing of this. Events are missing, and one may have told of lost data. See: regent status --check"
	switch f.Type {
	case audit.DoubleOwner:
		first = fmt.Sprintf("Clients of %s may reach two instances. A node has seen two owners. Run: regent verify", f.App)
	case audit.DataLost:
		var apps []policy.App
		for _, f := range facts {
			apps = append(apps, f.App)
		}
		first = fmt.Sprintf("Clients of %s may miss their last writes. %s", names(slices.Compact(status.Sorted(apps))), w.whereToLook(facts))
	}
	m.Text = strings.Join(append([]string{first}, factLines(facts)...), "\n")
	return m
}

// whereToLook is the advice for lost data.
func (w *Watch) whereToLook(losses []Fact) string {
	var holders []node.Name
	for _, f := range losses {
		if !w.isSetAside(f) {
			holders = append(holders, cmp.Or(f.From, "the old owner"))
		}
	}
	var advice []string
	if len(holders) > 0 {
		advice = append(advice, "Look for the files on "+status.JoinFirst(slices.Compact(status.Sorted(holders)), namesMax, ", "))
	}
	if len(holders) < len(losses) {
		advice = append(advice, "A machine that has later files than the app sets them aside when it is up. To find them, run: regent aside")
	}
	return strings.Join(advice, ". ")
}

// isSetAside reports whether "regent aside" will list the lost writes. Only regent's own copies set files aside.
func (w *Watch) isSetAside(loss Fact) bool {
	a := w.doc.FindApp(loss.App)
	if a == nil || trouble.SaysStayedBehind(loss.Text) {
		return false
	}
	isCopied := func(c status.Candidate) bool { return c.Copy.Every > 0 }
	return slices.ContainsFunc(a.Group(), func(name policy.App) bool {
		member := w.doc.FindApp(name)
		return member != nil && slices.ContainsFunc(member.Candidates, isCopied)
	})
}
