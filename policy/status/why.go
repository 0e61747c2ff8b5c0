package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// This file builds the output of "regent why". A node's status has a Cause for each app, and a Standing
// for each node of the app's list. Both come from the functions that make the node's decisions
// (policy/machine/showcause.go). Explain turns them into sentences, AddLastMove adds events from the history,
// and Text formats the result for cmd/regent/why.go:
//
//	web runs on n2@b, epoch 7 (failover from n1@a)
//	  n2@b is the first node of the list that can run web. To see what happens if n2@b goes down, run: …
//
//	the app's nodes, best first:
//	  n1@a  down
//	* n2@b  runs it

// Why explains in words where an app runs, why, and what each node of its list could do.
type Why struct {
	Schema     int           `json:"schema"`
	App        policy.App    `json:"app"`
	Now        string        `json:"now"`
	Rule       string        `json:"rule"`
	What       *standby.What `json:"what,omitempty"`
	Condition  []string      `json:"condition,omitempty"`
	Survives   string        `json:"survives,omitempty"` // which pause of the network the app survives
	Candidates []WhyNode     `json:"candidates"`
	History    []WhyMoment   `json:"history"` // events of the last move, oldest first

	Troubles trouble.List `json:"troubles,omitempty"` // of the app, its group, its nodes and the whole cluster

	Missing  *audit.Missing `json:"missing,omitempty"` // what History may lack, because there is no quorum
	LastExit *Exit          `json:"last_exit,omitempty"`
	Excerpts Excerpts       `json:"excerpts,omitempty"` // Explain leaves it empty, because it needs the right to read logs

	// Forecast says what would happen if the nodes in Without went down now.
	Without  []node.Name `json:"without,omitempty"`
	Forecast *Forecast   `json:"forecast,omitempty"`

	zone *time.Location
}

// WhyNode is a candidate, explained in words.
type WhyNode struct {
	Candidate

	Text string `json:"text"`
	Past string `json:"past,omitempty"` // when the app last ran there
}

// WhyMoment is one event of the last move. After is the time since the event before.
type WhyMoment struct {
	Time  policy.Time   `json:"time"`
	After time.Duration `json:"after_ns"`
	Text  string        `json:"text"`
}

// Explain says why the app runs where it does, or why it does not run.
func (d *Document) Explain(a *App) Why {
	w := Why{Schema: Schema, App: a.Name, Now: a.sentence(), Rule: a.rule(d), Candidates: []WhyNode{}, History: []WhyMoment{}, What: a.What}
	w.LastExit, w.Survives, w.zone = a.LastExit, a.survivalText(), d.Zone
	if a.Since != 0 && !a.isInterrupted() {
		w.Now += ", since " + d.TimeText(a.Since)
	}
	if a.NextAttempt != 0 {
		w.Now += ", next attempt at " + d.TimeText(a.NextAttempt)
	}
	w.Troubles = d.troublesAround(a)
	w.Condition = a.linesOf(w.Troubles.Where(func(t trouble.Trouble) bool { return t.App != "" }))
	w.Condition = append(w.Condition, a.Asides()...)
	notLastExit := a.Cause == CauseEnded && a.Error != "" && (a.LastExit == nil || !quotes(a.Error, a.LastExit.Reason))
	if notLastExit {
		w.Condition = append(w.Condition, OneLine(a.Error))
	}
	w.Condition = append(w.Condition, a.dataLines(d.Copier(a))...)
	w.Condition = append(w.Condition, a.serviceLines()...)
	w.Condition = append(w.Condition, d.jobLines(a)...)
	w.Condition = append(w.Condition, d.RemarkLines(func(_ Node, r Remark) bool { return r.App == a.Name && r.isHistory() })...)
	for _, c := range a.Candidates {
		w.Candidates = append(w.Candidates, d.explainNode(a, c))
	}
	return w
}

func (d *Document) explainNode(a *App, c Candidate) WhyNode {
	if a.State == AppFrozen && c.Node == a.Node {
		return WhyNode{Candidate: c, Text: "keeps it frozen"}
	}
	text := d.standingText(c)
	if a.isPausedWithoutData() && c.Incomplete && c.isReady() { // its wait for the holder is over, but no command moves the app there unasked
		text = standingWords[StandingIncomplete].text
	}
	if cmp.Or(c.fault(), a.fault()).IsUnmount() {
		text = strings.NewReplacer("the cleanup failed", "the unmount failed", "a failed cleanup", "a failed unmount").Replace(text)
	}
	if a.State == AppBackoff && c.Standing == StandingRuns {
		text = "starts it again after a delay"
	}
	if c.isReady() && c.Node != a.Node && d.isPortTaken(a, c.Node) {
		text = portTakenWords
	}
	if c.LagWords() != "" && d.Copier(a) == trouble.ByUser {
		text += "; its data is " + c.LagWords()
	}
	if advice := d.adviceFor(a, c); advice != "" && a.State != AppStopped && a.Cause != CauseStore {
		text += ". " + advice
	}
	return WhyNode{c, text, d.pastText(a, c)}
}

// adviceFor says what an operator can do about the standing of a node, or returns "".
func (d *Document) adviceFor(a *App, c Candidate) string {
	advice := c.advice()
	if d.Copier(a) == trouble.ByRegent {
		advice = a.adviceWithCopies(c)
	}
	if c.Node == a.DataOn && c.Standing == StandingNoData && c.fault() != fault.NotDirectory { // a copy would overwrite the latest data
		advice = "Bring that data back. To use what it has, run: regent accept {app} --on {node}"
	}
	return strings.NewReplacer("{app}", string(a.Name), "{node}", string(c.Node)).Replace(advice)
}

func (d *Document) standingText(c Candidate) string {
	if c.Standing == StandingAbsent && d.Suspects(c.Node) {
		return "does not answer"
	}
	return c.words()
}

// Text returns the answer for a terminal.
func (w *Why) Text() string {
	if w.Forecast != nil {
		return w.forecastText()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n  %s\n", w.Now, w.Rule)
	if parts := w.What.Parts(); len(parts) > 0 {
		fmt.Fprintf(&b, "  it consists of: %s\n", OneLine(strings.Join(parts, ", ")))
	}
	if w.LastExit != nil {
		fmt.Fprintf(&b, "  %s\n", w.LastExit.Text(w.zone))
	}
	for _, line := range slices.Concat(w.Condition, w.Excerpts.Lines()) {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	if w.Survives != "" {
		fmt.Fprintf(&b, "  %s\n", w.Survives)
	}
	width := 0
	for _, c := range w.Candidates {
		width = max(width, len(c.Node))
	}
	if len(w.Candidates) > 0 {
		b.WriteString("\nthe app's nodes, best first:\n")
	}
	for _, c := range w.Candidates {
		mark := " "
		if c.Standing == StandingRuns {
			mark = "*"
		}
		fmt.Fprintf(&b, "%s %-*s  %s\n", mark, width, c.Node, OneLine(c.Text))
		if c.Past != "" {
			fmt.Fprintf(&b, "  %*s  %s\n", width, "", c.Past)
		}
	}
	untold := func(t trouble.Trouble) bool { return t.App == "" && !quotes(w.Rule, t.Sentence()) }
	if around := w.Troubles.Where(untold).Essential(); len(around) > 0 {
		fmt.Fprintf(&b, "\nin the cluster:\n  %s\n", strings.Join(around.Sentences(), "\n  "))
	}
	if len(w.History) > 0 {
		fmt.Fprintf(&b, "\nthe last move, at %s:\n", timeText(w.History[0].Time, w.zone, TimeFormat))
	}
	for i, m := range w.History {
		after := ""
		if i > 0 {
			after = "+" + m.After.Round(time.Millisecond).String()
		}
		fmt.Fprintf(&b, "  %s %9s  %s\n", timeText(m.Time, w.zone, "15:04:05.000"), after, m.Text)
	}
	return b.String()
}

// UnableStandbys returns the nodes of a running app that are not ready to take it over.
func (a *App) UnableStandbys() (unable []WhyNode) {
	for _, c := range a.Candidates {
		if a.State == AppRunning && c.Standing.Unable() {
			unable = append(unable, WhyNode{Candidate: c, Text: fmt.Sprintf("%s is not ready to take over: %s", c.Node, c.words())})
		}
	}
	return unable
}

// sentence says where the app runs now.
func (a *App) sentence() string {
	switch {
	case a.Local() && len(a.RunningOn) > 0:
		return fmt.Sprintf("%s runs on %s", a.Name, Join(a.RunningOn, ", "))
	case a.Node == "":
		return fmt.Sprintf("%s does not run: %s", a.Name, strings.ReplaceAll(string(a.State), "_", " "))
	}
	text := fmt.Sprintf("%s is %s on %s, epoch %d", a.Name, a.State, a.Node, a.Epoch)
	if a.isInterrupted() && !a.Singleton {
		text = fmt.Sprintf("%s is down on %s, epoch %d", a.Name, a.Node, a.Epoch)
	} else if a.isBetweenRuns() {
		text = fmt.Sprintf("%s waits for its next run on %s, epoch %d", a.Name, a.Node, a.Epoch)
	} else if a.State == AppRunning {
		text = fmt.Sprintf("%s runs on %s, epoch %d", a.Name, a.Node, a.Epoch)
	}
	if a.From != "" {
		return fmt.Sprintf("%s (%s from %s)", text, a.StartType, a.From)
	}
	return fmt.Sprintf("%s (%s)", text, a.StartType)
}

// Cause says why an app runs where it does, or why it does not run.
type Cause string

// The possible causes. Those of an app that runs come first.
const (
	CauseBest      Cause = "best"
	CauseEqual     Cause = "equal"
	CausePinned    Cause = "pinned"
	CauseChanged   Cause = "respecified"
	CauseNever     Cause = "takeover_never"
	CausePaused    Cause = "paused"
	CauseFailback  Cause = "failback"
	CauseHandOver  Cause = "handing_over"
	CauseLeaving   Cause = "leaving"
	CauseRestarted Cause = "restarted"
	CauseStarting  Cause = "starting"
	CauseFrozen    Cause = "frozen"
	CauseTogether  Cause = "with"
	CauseAfter     Cause = "after"
	CauseLocal     Cause = "local"
	CauseStopping  Cause = "stopping"
	CauseStuck     Cause = "stuck"
	CauseStopped   Cause = "stopped"
	CauseEnded     Cause = "ended"
	CauseBackoff   Cause = "backoff"
	CauseUnstarted Cause = "not_started"
	CauseStore     Cause = "store"
	CauseDamaged   Cause = "damaged"
	CauseNewer     Cause = "newer"
	CauseProof     Cause = "proof"
	CauseTimeout   Cause = "timeout"
	CauseInfinite  Cause = "infinity"
	CauseAwaited   Cause = "first_start"
	CauseReserved  Cause = "reserved"
	CauseFailed    Cause = "failed"
	CauseCleanup   Cause = "cleanup_failed"
	CauseNobody    Cause = "nobody"
	CauseClaiming  Cause = "claiming"

	CauseStaysWithData Cause = "stays_with_data"
	CauseAwaitsData    Cause = "awaits_data"
	CauseOtherSettings Cause = "other_settings"

	CauseFirstCandidate Cause = "first_candidate" // these two are for a singleton
	CauseNoCandidate    Cause = "no_candidate"
)

// wording explains a cause or a standing, and names the command that changes it.
type wording struct{ text, command string }

const (
	toForecast = "To see what happens if {owner} goes down, run: regent why {app} --without {owner}"
	toWatch    = "To follow it, run: regent status --watch"
	toStart    = "To start it, run: regent start {app}"
	toMove     = "To move it, run: regent takeover {app} --to NODE"
)

var causeWords = map[Cause]wording{
	CauseBest:   {"{owner} is the first node of the list that can run {app}", toForecast},
	CauseEqual:  {"other nodes have the same priority, and apps don't move between them", toMove},
	CausePinned: {"a command moved {app} there, so it does not move back by itself", toMove},
	CauseChanged: {"the list was changed while {app} ran, and a new list moves no running app. " +
		"The new list takes effect at the next failover, or when a better node restarts or is undrained", toMove},
	CauseNever:          {"a better node could run {app}, but the app has the setting takeover: never", toMove},
	CauseFailback:       {"{app} moves back to a better node later, because of its setting failback", toMove},
	CauseHandOver:       {"{next} has asked for {app}, so the app moves there now", toWatch},
	CauseLeaving:        {"{owner} can't run {app} any longer, so the app stops there", toWatch},
	CauseRestarted:      {"{app} was stopped and started again: the old instance stops first", toWatch},
	CauseTogether:       {"the app runs on the same node as the other apps of its group", "To see the group, run: regent apps --json"},
	CauseStarting:       {"the program of {app} is starting", "To see its output, run: regent logs {app} --follow"},
	CauseFrozen:         {"{owner} has frozen {app}", toWatch},
	CauseLocal:          {"{app} has no list of nodes, so it runs on every node where it was started", "To start it on another node, run: regent start {app} --on NODE"},
	CauseStopping:       {"{app} was told to stop", toWatch},
	CauseStuck:          {"{app} waits until its old process has ended", toWatch},
	CauseStopped:        {"{app} was stopped, or it ended by itself", toStart},
	CauseEnded:          {"{app} ended by itself or could not start, and no node starts it again", toStart},
	CauseBackoff:        {"{app} has crashed. Its node starts it again after a delay", "To try at once, run: regent reset {app}"},
	CauseUnstarted:      {"{app} was not started on any node that is up", toStart},
	CauseStore:          {"this node can't read the records yet", "To check the quorum, run: regent status"},
	CauseDamaged:        {"the record of {app} is missing or damaged. The nodes wait until no old instance can be running, then they write it again", toWatch},
	CauseNewer:          {"a record that {app} needs was " + policy.ByNewer, "To compare the versions, run: regent nodes"},
	CauseProof:          {"the owner is silent. The standbys wait until the old instance is certainly dead", toWatch},
	CauseTimeout:        {"the owner is dead. Another node starts {app} when the failover timeout is over", "To skip the wait, run: regent takeover {app} --to NODE"},
	CauseInfinite:       {"the failover timeout is infinity, so {app} waits until its previous owner can run it again", toMove},
	CauseAwaited:        {"{awaited} comes earlier in the list and is up, but {app} was not started there", "Run: regent start {app}"},
	CauseReserved:       {"{next} has asked to run {app}, so the other nodes wait", toWatch},
	CauseFailed:         {"{app} failed on every node where it was started. The nodes try again after a delay", "To try at once, run: regent reset {app}"},
	CauseCleanup:        {"the cleanup of {app} has failed, and no other node can run the app", "Fix the cause, then run: regent reset {app}"},
	CauseNobody:         {"no node of the list can run {app} now", "To check the nodes, run: regent doctor"},
	CauseFirstCandidate: {"{app} runs under regent run, and {owner} was the first candidate to claim it", "To move it, stop that process. To see its history, run: regent events --app {app}"},
	CauseNoCandidate:    {"{app} ran under regent run, and no machine runs it now", "To see its history, run: regent events --app {app}"},
	CauseStaysWithData:  {text: "{app} stays on {owner}, because {copy} has only an incomplete copy of its data"},
	CauseAwaitsData:     {"{app} waits for {holder}, which has its latest data. The copy on {copy} is incomplete", trouble.ToAcceptLoss("{app}", "{copy}")},
	CauseOtherSettings:  {"{app} stays on {owner}, because a better node has other settings. A failback waits until they are the same", toMove},
	CauseClaiming:       {"the best node that can run {app} is about to start it", toWatch},
}

// StartsNowhere follows the name of an app in its error, if a failed cleanup blocks it on all nodes.
const StartsNowhere = " starts nowhere (on_failure: block): "

// WaitsForUnmount is the error of an app whose disk has a RemarkForeignMount with this text.
func WaitsForUnmount(n node.Name, text string) string {
	return "waits for an unmount on " + string(n) + ": " + text
}

// WaitsForLocalCopy is the error of an app that has become distributed while it ran on a node. A local app needs no
// lease, so this wait has no limit.
func WaitsForLocalCopy(n node.Name) string {
	return fmt.Sprintf("waits until its local instance on %s is certainly dead. If that machine is gone for good, run: regent forget %[1]s", n)
}

// rule says why the app runs on its node or does not run, and which command changes that.
func (a *App) rule(d *Document) string {
	words := cmp.Or(causeWords[a.Cause].text, "unknown")
	drained := a.nodesWhere(func(c Candidate) bool { return c.Standing == StandingDrained })
	switch {
	case a.State == AppFrozen:
		return d.frozenRule(a)
	case d.isDoomed(a):
		return a.doomedWords() + ": " + strings.TrimPrefix(d.Quorum.Problem(), "no quorum: ")
	case d.Quorum.Stall != nil && !a.Local() && a.ShouldRun() && a.Node == "":
		q := d.Quorum
		q.Stall = &Stall{ForMS: q.Stall.ForMS} // this app does not run on
		return q.Problem()
	case a.Cause == CauseStore && !d.Quorum.OK && len(d.Quorum.Voters) > 0, d.Quorum.Stall != nil && !a.Local() && a.ShouldRun():
		return d.Quorum.Problem()
	case a.Cause == CauseStore && len(d.Waiting) > 0:
		return fmt.Sprintf("%s can't use the records: it waits for %s. Run: regent doctor", d.Node, OneLine(strings.Join(d.Waiting, "; ")))
	case a.orderRule(d) != "":
		return OneLine(a.orderRule(d))
	case a.Cause == CauseNobody && len(drained) > 0:
		return fmt.Sprintf("no node of the list can run %s now, and %s is drained. Run: regent undrain %[2]s", a.Name, drained[0])
	case a.Cause == CauseNobody && a.fault() == fault.NoData:
		return OneLine(string(a.Name) + " " + a.Error)
	case a.Cause == CauseHandOver && a.Next == "":
		words = "a better node can run {app}, and asks for it soon. Other apps may have to finish their moves first"
	case a.isFailedSingleton():
		words += ". Start its regent run again. If you no longer need it, run: regent forget {app}"
	case a.Cause == CauseStuck:
		words += ": " + OneLine(a.Error)
	case a.Cause == CauseProof && (a.fault() == fault.LocalCopy || a.fault() == fault.ForeignMount), a.Cause == CauseAfter:
		return OneLine(string(a.Name) + " " + a.Error)
	case a.Cause == CauseCleanup && (a.fault().Blocks() || a.fault().IsUnmount()):
		return OneLine(a.Error)
	case a.Follows != "" && a.Cause == CauseTogether && a.State == AppWaiting && a.Error != "":
		return OneLine(fmt.Sprintf("the job follows %s, and can't run on its node: %s", a.Follows, a.Error))
	case a.Follows != "" && a.Cause == CauseTogether:
		return fmt.Sprintf("the job follows %s: it runs on that app's node, and only while that app runs. See: regent why %[1]s", a.Follows)
	case len(a.Together) > 0 && (a.Cause == CauseTogether || a.Cause == CauseStarting):
		return OneLine(fmt.Sprintf("these apps run on one node, and start in this order: %s. The node is chosen for %s. See: regent why %[2]s", Join(a.Together, ", "), a.Together[0]))
	case a.strandedRule() != "":
		return a.strandedRule()
	case a.Cause == CauseStaysWithData:
		words += ". " + trouble.ToMoveData(d.Copier(a), a.Name, a.bestIncomplete())
	case a.Cause == CauseAwaitsData && d.heldDatabase(a, d.copyToOffer(a)) != "":
		words += ": " + d.whyDatabaseWaits(a, d.copyToOffer(a))
	case a.Cause == CauseAwaitsData && a.FailoverAt != 0:
		words += ". If {holder} is not back at " + d.TimeText(a.FailoverAt) + ", the app starts on that copy"
	case a.Cause == CauseTimeout && a.FailoverAt != 0:
		words += ", at " + d.TimeText(a.FailoverAt)
	case a.WaitEnds != 0 && (a.Cause == CauseProof || a.Cause == CauseDamaged):
		words += ". Too few witnesses of the old lease are up, so the wait can last until " + d.TimeText(a.WaitEnds)
	case a.Cause == CauseProof:
		words += fmt.Sprintf(" (about %v after its last sign of life)", d.lease(cmp.Or(a.Node, d.Node)))
	}
	if command := causeWords[a.Cause].command; command != "" {
		words += ". " + command
	}
	return strings.NewReplacer(
		"{app}", string(a.Name),
		"{holder}", string(a.DataOn),
		"{copy}", string(d.copyToOffer(a)),
		"{owner}", string(a.Node),
		"{next}", cmp.Or(string(a.Next), "another node"),
		"{awaited}", cmp.Or(string(a.WaitingFor), "another node"),
	).Replace(words)
}

// Standing says why one node of an app's list runs the app, or why it does not.
type Standing string

// The possible standings. The last six are those of nodes that could run the app.
const (
	StandingRuns       Standing = "runs"
	StandingChosen     Standing = "chosen"
	StandingAbsent     Standing = "absent"
	StandingSyncing    Standing = "syncing"
	StandingClosing    Standing = "closing"
	StandingHidden     Standing = "hidden"
	StandingNoSession  Standing = "no_session"
	StandingUnstarted  Standing = "not_started"
	StandingDenied     Standing = "not_permitted"
	StandingDrained    Standing = "drained"
	StandingFailed     Standing = "failed"
	StandingUndefined  Standing = "no_command"
	StandingCleanup    Standing = "cleanup_failed"
	StandingDisk       Standing = "no_disk"
	StandingNoRecords  Standing = "no_records"
	StandingIneligible Standing = "not_eligible"
	StandingNoData     Standing = "no_data"
	StandingIncomplete Standing = "incomplete_copy"
	StandingOutdated   Standing = "outdated"
	StandingUnchecked  Standing = "not_checked"
	StandingBlocked    Standing = "blocked"
	StandingNewer      Standing = "newer"
	StandingPriority   Standing = "priority"
	StandingOwner      Standing = "owner_stays"
	StandingWeight     Standing = "weight"
	StandingName       Standing = "name"
	StandingBetter     Standing = "better"
	StandingWaits      Standing = "stands_by" // a candidate of a singleton, or a node with an incomplete copy while the owner is silent
	StandingRefused    Standing = "refused"   // a candidate of a singleton
)

var standingWords = map[Standing]wording{
	StandingRuns:       {text: "runs it"},
	StandingRefused:    {"refused for its command, so it only votes", "To deploy that command, start it again with --new-command"},
	StandingChosen:     {text: "the best node that can run it now"},
	StandingAbsent:     {text: "down"},
	StandingSyncing:    {text: "starting: it waits for other nodes"},
	StandingClosing:    {text: "stopping"},
	StandingHidden:     {text: "a hidden node: it runs no distributed app"},
	StandingNoSession:  {"up, but it has no lease", "If this lasts, run there: regent doctor"},
	StandingUnstarted:  {"up, but the app was stopped or not started there", "Run: regent start {app} --on {node}"},
	StandingDenied:     {"not permitted to run the app", "Run: regent permit {app} true --on {node}"},
	StandingDrained:    {"drained", "Run: regent undrain {node}"},
	StandingUndefined:  {"its configuration has no command for the app", "Add the command to that node's file"},
	StandingNoRecords:  {"it can't read the records", "Run there: regent doctor"},
	StandingCleanup:    {"the cleanup failed there: {error}", "Fix the cause, then run: regent reset {app}"},
	StandingDisk:       {"it can't write to its data directory: the disk is full or read-only", "Run there: regent doctor"},
	StandingNewer:      {text: "a newer regent has written the record. Upgrade this node"},
	StandingIneligible: {text: "it fails the check eligible: {error}"},
	StandingNoData:     {"it lacks the app's data: {error}", "Copy the data there, or add the key copy_every. To use what it has, run: regent accept {app} --on {node}"},
	StandingIncomplete: {text: "its copy of the data is incomplete"},
	StandingOutdated:   {"it has missed a regent apply, so it takes the app only if no other node can, and with the old settings", missed.Hint},
	StandingUnchecked:  {text: "its check eligible has no result yet"},
	StandingBlocked:    {text: "could run it, but a failed cleanup on another node blocks the app"},
	StandingFailed:     {"the app failed there: {error}", "Fix the cause, then run: regent reset {app}"},
	StandingPriority:   {text: "could run it, but comes later in the list"},
	StandingOwner:      {text: "could run it too, but apps don't move between nodes of the same priority"},
	StandingWeight:     {text: "could run it, but runs more apps ({weight}) than another node of the same priority"},
	StandingName:       {text: "could run it, but another node of the same priority comes first by name"},
	StandingBetter:     {text: "could run it, and comes earlier in the list"},
	StandingWaits:      {text: "stands by"},
}

// Unable reports whether a node with this standing can't run the app now.
func (s Standing) Unable() bool {
	switch s {
	case StandingRuns, StandingChosen, StandingPriority, StandingOwner, StandingWeight, StandingName, StandingBetter, StandingWaits:
		return false
	}
	return true
}

// Candidate says why one node of an app's list runs the app, or why it does not.
type Candidate struct {
	Node     node.Name `json:"node"`
	Standing Standing  `json:"standing"`
	Weight   int       `json:"weight"` // number of distributed apps that the node owns
	Error    string    `json:"error,omitempty"`
	Retry    bool      `json:"retry,omitempty"`   // the app has failed there, but the node tries again as soon as the app is free
	Differs  bool      `json:"differs,omitempty"` // its settings differ from the owner's, so it comes after the other nodes

	Fault fault.Fault `json:"fault,omitempty"` // the cause behind Error

	LagMS      *int64 `json:"lag_ms,omitempty"`     // how far a standby's copy of the data is behind the owner's last stamp; nil: unknown
	Incomplete bool   `json:"incomplete,omitempty"` // a move to that node would lose the latest writes on App.DataOn

	Copy      appdata.CopyReport `json:"copy,omitzero"`         // only with the key copy_every
	CopyAgeMS int64              `json:"copy_age_ms,omitempty"` // since the last whole copy began

	LastRan   policy.Time     `json:"last_ran,omitempty"` // these two are unset for the owner, and if nothing is known
	NeverRan  bool            `json:"never_ran,omitempty"`
	Rehearsal *standby.Result `json:"rehearsal,omitempty"`

	Command string `json:"command,omitempty"` // only while the candidates of a singleton have different commands; may be cut short
}

func (c Candidate) fault() fault.Fault { return fault.OfNode(c.Fault, c.Error) }

// Sentence names the node and its standing.
func (c Candidate) Sentence() string { return string(c.Node) + ": " + c.words() }

// advice says what an operator can do about the standing, or returns "".
func (c Candidate) advice() string {
	switch {
	case c.fault() == fault.NotDirectory:
		return "Put the file into a directory of the app alone, and name that in data. Then run: regent apply"
	case c.Standing == StandingNoData && c.fault() == fault.Unwritable:
		return "Let the user of that node write to the directory"
	case c.Standing == StandingFailed && c.fault() == fault.WrongData:
		return "Put the data there, then run: regent reset {app}. To use what it has, run: regent accept {app} --on {node}"
	}
	return standingWords[c.Standing].command
}

func (c Candidate) words() string {
	if c.fault() == fault.DataUnchecked || c.Standing == StandingFailed && c.fault() == fault.Untried {
		return c.Error
	}
	if c.Standing == StandingIncomplete && c.Error != "" {
		return c.Error
	}
	if c.Differs && c.isReady() && c.Standing != StandingChosen {
		return "could run it, but its settings differ from the owner's, so the other standbys go first"
	}
	words := cmp.Or(standingWords[c.Standing].text, string(c.Standing))
	words = strings.Replace(words, "{weight}", fmt.Sprint(c.Weight), 1)
	return strings.Replace(words, "{error}", c.Error, 1)
}

// OneLine removes line breaks and control characters: the text may come from any program.
func OneLine(s string) string { return trouble.OneLine(s) }

// Join is strings.Join for lists of names.
func Join[T ~string](names []T, separator string) string {
	var out []string
	for _, n := range names {
		out = append(out, string(n))
	}
	return strings.Join(out, separator)
}

// JoinFirst joins the first n names, and says how many more there are.
func JoinFirst[T ~string](names []T, n int, separator string) string {
	if len(names) <= n {
		return Join(names, separator)
	}
	return fmt.Sprintf("%s and %d more", Join(names[:n], separator), len(names)-n)
}
