package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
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
	LastExit *status.Exit   `json:"last_exit,omitempty"`
	Excerpts Excerpts       `json:"excerpts,omitempty"` // Explain leaves it empty, because it needs the right to read logs

	// Forecast says what would happen if the nodes in Without went down now.
	Without  []node.Name `json:"without,omitempty"`
	Forecast *Forecast   `json:"forecast,omitempty"`

	zone *time.Location
}

// WhyNode is a candidate, explained in words.
type WhyNode struct {
	status.Candidate

	Text string `json:"text"`
	Past string `json:"past,omitempty"` // when the app last ran there
}

// WhyMoment is one event of the last move. After is the time since the event before.
type WhyMoment struct {
	Time  policy.Time   `json:"time"`
	After time.Duration `json:"after_ns"`
	Text  string        `json:"text"`
}

// WhyOf says why the app runs where it does, or why it does not run.
func WhyOf(d *status.Document, a *status.App) Why {
	w := Why{Schema: status.Schema, App: a.Name, Now: appSentence(a), Rule: ruleOf(a, d), Candidates: []WhyNode{}, History: []WhyMoment{}, What: a.What}
	w.LastExit, w.Survives, w.zone = a.LastExit, survivalText(a), d.Zone
	if a.Since != 0 && !a.IsInterrupted() {
		w.Now += ", since " + d.TimeText(a.Since)
	}
	if a.NextAttempt != 0 {
		w.Now += ", next attempt at " + d.TimeText(a.NextAttempt)
	}
	w.Troubles = troublesAround(d, a)
	w.Condition = linesOf(a, w.Troubles.Where(func(t trouble.Trouble) bool { return t.App != "" }))
	w.Condition = append(w.Condition, AsidesOfApp(a)...)
	notLastExit := a.Cause == status.CauseEnded && a.Error != "" && (a.LastExit == nil || !quotes(a.Error, a.LastExit.Reason))
	if notLastExit {
		w.Condition = append(w.Condition, status.OneLine(a.Error))
	}
	w.Condition = append(w.Condition, dataLines(a, Copier(d, a))...)
	w.Condition = append(w.Condition, serviceLines(a)...)
	w.Condition = append(w.Condition, jobLines(d, a)...)
	w.Condition = append(w.Condition, RemarkLines(d, func(_ status.Node, r status.Remark) bool { return r.App == a.Name && isHistory(r) })...)
	for _, c := range a.Candidates {
		w.Candidates = append(w.Candidates, explainNode(d, a, c))
	}
	return w
}

func explainNode(d *status.Document, a *status.App, c status.Candidate) WhyNode {
	if a.State == status.AppFrozen && c.Node == a.Node {
		return WhyNode{Candidate: c, Text: "keeps it frozen"}
	}
	text := standingText(d, c)
	if isPausedWithoutData(a) && c.Incomplete && isReady(c) { // its wait for the holder is over, but no command moves the app there unasked
		text = standingWords[status.StandingIncomplete].text
	}
	if cmp.Or(c.Fault, a.Fault).IsUnmount() {
		text = strings.NewReplacer("the cleanup failed", "the unmount failed", "a failed cleanup", "a failed unmount").Replace(text)
	}
	if a.State == status.AppBackoff && c.Standing == status.StandingRuns {
		text = "starts it again after a delay"
	} else if a.IsOut() && c.Standing == status.StandingRuns {
		text = "runs the rest of its group"
	}
	if isReady(c) && c.Node != a.Node && isPortTaken(d, a, c.Node) {
		text = portTakenWords
	}
	if LagWords(c) != "" && Copier(d, a) == trouble.ByUser {
		text += "; its data is " + LagWords(c)
	}
	if advice := adviceFor(d, a, c); advice != "" && a.State != status.AppStopped && a.Cause != status.CauseStore {
		text += ". " + advice
	}
	return WhyNode{c, text, pastText(d, a, c)}
}

// adviceFor says what an operator can do about the standing of a node, or returns "".
func adviceFor(d *status.Document, a *status.App, c status.Candidate) string {
	advice := candidateAdvice(c)
	if Copier(d, a) == trouble.ByRegent {
		advice = adviceWithCopies(a, c)
	}
	if c.Node == a.DataOn && c.Standing == status.StandingNoData && c.Fault != fault.NotDirectory { // a copy would overwrite the latest data
		advice = "Bring that data back. To use what it has, run: regent accept {app} --on {node}"
	}
	return strings.NewReplacer("{app}", string(a.Name), "{node}", string(c.Node)).Replace(advice)
}

func standingText(d *status.Document, c status.Candidate) string {
	if c.Standing == status.StandingAbsent && d.Suspects(c.Node) {
		return "does not answer"
	}
	return candidateWords(c)
}

// Text returns the answer for a terminal.
func (w *Why) Text() string {
	if w.Forecast != nil {
		return w.forecastText()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n  %s\n", w.Now, w.Rule)
	if parts := w.What.Parts(); len(parts) > 0 {
		fmt.Fprintf(&b, "  it consists of: %s\n", status.OneLine(strings.Join(parts, ", ")))
	}
	if w.LastExit != nil {
		fmt.Fprintf(&b, "  %s\n", ExitText(w.LastExit, w.zone))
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
		if c.Standing == status.StandingRuns {
			mark = "*"
		}
		fmt.Fprintf(&b, "%s %-*s  %s\n", mark, width, c.Node, status.OneLine(c.Text))
		if c.Past != "" {
			fmt.Fprintf(&b, "  %*s  %s\n", width, "", c.Past)
		}
	}
	untold := func(t trouble.Trouble) bool { return t.App == "" && !quotes(w.Rule, t.Sentence()) }
	if around := w.Troubles.Where(untold).Essential(); len(around) > 0 {
		fmt.Fprintf(&b, "\nin the cluster:\n  %s\n", strings.Join(around.Sentences(), "\n  "))
	}
	if len(w.History) > 0 {
		fmt.Fprintf(&b, "\nthe last move, at %s:\n", status.TimeIn(w.History[0].Time, w.zone, status.TimeFormat))
	}
	for i, m := range w.History {
		after := ""
		if i > 0 {
			after = "+" + m.After.Round(time.Millisecond).String()
		}
		fmt.Fprintf(&b, "  %s %9s  %s\n", status.TimeIn(m.Time, w.zone, "15:04:05.000"), after, m.Text)
	}
	return b.String()
}

// UnableStandbys returns the nodes of a running app that are not ready to take it over.
func UnableStandbys(a *status.App) (unable []WhyNode) {
	for _, c := range a.Candidates {
		if a.State == status.AppRunning && c.Standing.Unable() {
			unable = append(unable, WhyNode{Candidate: c, Text: fmt.Sprintf("%s is not ready to take over: %s", c.Node, candidateWords(c))})
		}
	}
	return unable
}

// appSentence says where the app runs now.
func appSentence(a *status.App) string {
	switch {
	case a.Local() && len(a.RunningOn) > 0:
		return fmt.Sprintf("%s runs on %s", a.Name, status.Join(a.RunningOn, ", "))
	case a.Node == "":
		return fmt.Sprintf("%s does not run: %s", a.Name, strings.ReplaceAll(string(a.State), "_", " "))
	}
	text := fmt.Sprintf("%s is %s on %s, epoch %d", a.Name, a.State, a.Node, a.Epoch)
	if a.IsInterrupted() && !a.Singleton {
		text = fmt.Sprintf("%s is down on %s, epoch %d", a.Name, a.Node, a.Epoch)
	} else if a.IsBetweenRuns() {
		text = fmt.Sprintf("%s waits for its next run on %s, epoch %d", a.Name, a.Node, a.Epoch)
	} else if a.State == status.AppRunning {
		text = fmt.Sprintf("%s runs on %s, epoch %d", a.Name, a.Node, a.Epoch)
	}
	if a.From != "" {
		return fmt.Sprintf("%s (%s from %s)", text, a.StartType, a.From)
	}
	return fmt.Sprintf("%s (%s)", text, a.StartType)
}

// wording explains a cause or a standing, and names the command that changes it.
type wording struct{ text, command string }

const (
	toForecast = "To see what happens if {owner} goes down, run: regent why {app} --without {owner}"
	toWatch    = "To follow it, run: regent status --watch"
	toStart    = "To start it, run: regent start {app}"
	toRepair   = "To see why, run: regent logs {app}. To try again, run: regent reset {app}"
	toMove     = "To move it, run: regent takeover {app} --to NODE"
)

var causeWords = map[status.Cause]wording{
	status.CauseBest:   {"{owner} is the first node of the list that can run {app}", toForecast},
	status.CauseEqual:  {"other nodes have the same priority, and apps don't move between them", toMove},
	status.CausePinned: {"a command moved {app} there, so it does not move back by itself", toMove},
	status.CauseChanged: {"the list was changed while {app} ran, and a new list moves no running app. " +
		"The new list takes effect at the next failover, or when a better node restarts or is undrained", toMove},
	status.CauseNever:          {"a better node could run {app}, but the app has the setting takeover: never", toMove},
	status.CauseFailback:       {"{app} moves back to a better node later, because of its setting failback", toMove},
	status.CauseHandOver:       {"{next} has asked for {app}, so the app moves there now, or after the other apps that are moving", toWatch},
	status.CauseLeaving:        {"{owner} can't run {app} any longer, so the app stops there. In a drain, it first waits for its turn", toWatch},
	status.CauseRestarted:      {"{app} was stopped and started again: the old instance stops first", toWatch},
	status.CauseGivenUp:        {"the app keeps failing, and no other node is left to try. So its group stays, and the node tries again after a pause", toRepair},
	status.CauseTogether:       {"the app runs on the same node as the other apps of its group", "To see the group, run: regent apps --json"},
	status.CauseStarting:       {"the program of {app} is starting", "To see its output, run: regent logs {app} --follow"},
	status.CauseFrozen:         {"{owner} has frozen {app}", toWatch},
	status.CauseLocal:          {"{app} has no list of nodes, so it runs on every node where it was started", "To start it on another node, run: regent start {app} --on NODE"},
	status.CauseStopping:       {"{app} was told to stop", toWatch},
	status.CauseStuck:          {"{app} waits until its old process has ended", toWatch},
	status.CauseStopped:        {"{app} was stopped, or it ended by itself", toStart},
	status.CauseEnded:          {"{app} ended by itself or could not start, and no node starts it again", toStart},
	status.CauseBackoff:        {"{app} has crashed. Its node starts it again after a delay", "To try at once, run: regent reset {app}"},
	status.CauseUnstarted:      {"{app} was not started on any node that is up", toStart},
	status.CauseStore:          {"this node can't read the records yet", "To check the quorum, run: regent status"},
	status.CauseDamaged:        {"the record of {app} is missing or damaged. The nodes wait until no old instance can be running, then they write it again", toWatch},
	status.CauseNewer:          {"a record that {app} needs was " + policy.ByNewer, "To compare the versions, run: regent nodes"},
	status.CauseProof:          {"the owner is silent. The standbys wait until the old instance is certainly dead", toWatch},
	status.CauseTimeout:        {"the owner is dead. Another node starts {app} when the failover timeout is over", "To skip the wait, run: regent takeover {app} --to NODE"},
	status.CauseInfinite:       {"the failover timeout is infinity, so {app} waits until its previous owner can run it again", toMove},
	status.CauseAwaited:        {"{awaited} comes earlier in the list and is up, but {app} was not started there", "Run: regent start {app}"},
	status.CauseReserved:       {"{next} has asked to run {app}, so the other nodes wait", toWatch},
	status.CauseFailed:         {"{app} failed on every node where it was started. The nodes try again after a delay", "To try at once, run: regent reset {app}"},
	status.CauseCleanup:        {"the cleanup of {app} has failed, and no other node can run the app", "Repair what its error names, then run: regent reset {app}"},
	status.CauseNobody:         {"no node of the list can run {app} now", "To check the nodes, run: regent doctor"},
	status.CauseFirstCandidate: {"{app} runs under regent run, and {owner} was the first candidate to claim it", "To move it, stop that process. To see its history, run: regent events --app {app}"},
	status.CauseNoCandidate:    {"{app} ran under regent run, and no machine runs it now", "To see its history, run: regent events --app {app}"},
	status.CauseStaysWithData:  {text: "{app} stays on {owner}, because {copy} has only an incomplete copy of its data"},
	status.CauseAwaitsData:     {"{app} waits for {holder}, which has its latest data. The copy on {copy} is incomplete", trouble.ToAcceptLoss("{app}", "{copy}")},
	status.CauseOtherSettings:  {"{app} stays on {owner}, because a better node has other settings. A failback waits until they are the same", toMove},
	status.CausePassedOver: {"{app} stays on {owner}, because a better node was not the first choice at the failover, and another move would interrupt the app again. " +
		"It moves when a better node returns", toMove},
	status.CauseClaiming: {"the best node that can run {app} is about to start it", toWatch},
}

// functionRule is ruleOf for a singleton in a Go program.
func functionRule(a *status.App) string {
	history := fmt.Sprintf("To see its history, run: regent events --app %s", a.Name)
	switch {
	case a.State == status.AppRunning:
		return fmt.Sprintf("%s is a function of a Go program, and stays on the replica that has claimed it. To move it, stop %s. %s", a.Name, a.Node, history)
	case a.IsFailedSingleton():
		return fmt.Sprintf("%s is a function of a Go program, and no replica runs it now. A regent.Cluster calls a crashed function again within 30 s. "+
			"If no replica is up, start one. If the program no longer has this function, run: regent forget %[1]s", a.Name)
	}
	return fmt.Sprintf("%s is a function of a Go program, and no replica runs it now. %s", a.Name, history)
}

// ruleOf says why the app runs on its node or does not run, and which command changes that.
func ruleOf(a *status.App, d *status.Document) string {
	words := cmp.Or(causeWords[a.Cause].text, "unknown")
	drained := a.NodesWhere(func(c status.Candidate) bool { return c.Standing == status.StandingDrained })
	switch {
	case a.IsFunction():
		return functionRule(a)
	case a.State == status.AppFrozen:
		return frozenRule(d, a)
	case isDoomed(d, a):
		return doomedWords(a) + ": " + strings.TrimPrefix(d.Quorum.Problem(), "no quorum: ")
	case d.Quorum.Stall != nil && !a.Local() && a.ShouldRun() && a.Node == "":
		q := d.Quorum
		q.Stall = &status.Stall{ForMS: q.Stall.ForMS} // this app does not run on
		return q.Problem()
	case a.Cause == status.CauseStore && !d.Quorum.OK && len(d.Quorum.Voters) > 0, d.Quorum.Stall != nil && !a.Local() && a.ShouldRun():
		return d.Quorum.Problem()
	case a.Cause == status.CauseStore && len(d.Waiting) > 0:
		return fmt.Sprintf("%s can't use the records: it waits for %s. Run: regent doctor", d.Node, status.OneLine(strings.Join(d.Waiting, "; ")))
	case orderRule(a, d) != "":
		return status.OneLine(orderRule(a, d))
	case a.Cause == status.CauseNobody && len(drained) > 0:
		return fmt.Sprintf("no node of the list can run %s now, and %s is drained. Run: regent undrain %[2]s", a.Name, drained[0])
	case a.Cause == status.CauseNobody && a.Fault == fault.NoData:
		return status.OneLine(string(a.Name) + " " + a.Error)
	case hasWrongData(a):
		return fmt.Sprintf("%s can't start on the data that %s has. %s", a.Name, a.Node, toUseData(a))
	case a.Cause == status.CausePassedOver && hasFailedOnBetter(a):
		return fmt.Sprintf("%s stays on %s, because it has failed on a better node, and another move would interrupt it again. To move it back, run: regent reset %[1]s", a.Name, a.Node)
	case a.Cause == status.CauseHandOver && a.Next == "":
		words = "a better node can run {app}, and asks for it soon. Other apps may have to finish their moves first"
	case a.IsFailedSingleton():
		words += ". Start its regent run again. If you no longer need it, run: regent forget {app}"
	case a.Cause == status.CauseStuck:
		words += ": " + status.OneLine(a.Error)
	case a.Cause == status.CauseProof && (a.Fault == fault.LocalCopy || a.Fault == fault.ForeignMount), a.Cause == status.CauseAfter:
		return status.OneLine(string(a.Name) + " " + a.Error)
	case a.Cause == status.CauseCleanup && (a.Fault.Blocks() || a.Fault.IsUnmount()):
		return status.OneLine(a.Error)
	case a.Follows != "" && a.Cause == status.CauseTogether && a.State == status.AppWaiting && a.Error != "":
		return status.OneLine(fmt.Sprintf("the job follows %s, and can't run on its node: %s", a.Follows, a.Error))
	case a.Follows != "" && a.Cause == status.CauseTogether:
		return fmt.Sprintf("the job follows %s: it runs on that app's node, and only while that app runs. See: regent why %[1]s", a.Follows)
	case len(a.Together) > 0 && (a.Cause == status.CauseTogether || a.Cause == status.CauseStarting):
		return status.OneLine(fmt.Sprintf("these apps run on one node, and each starts after those that it needs: %s. The node is chosen for %s. See: regent why %[2]s", status.Join(a.Together, ", "), a.Together[0]))
	case strandedRule(a) != "":
		return strandedRule(a)
	case a.Cause == status.CauseStaysWithData:
		words += ". " + trouble.ToMoveData(Copier(d, a), a.Name, bestIncomplete(a))
	case a.Cause == status.CauseAwaitsData && waitsOn(d, a, copyToOffer(d, a)):
		words += ": " + whyItWaits(d, a, copyToOffer(d, a))
	case a.Cause == status.CauseAwaitsData && a.FailoverAt != 0:
		words += ". If {holder} is not back at " + d.TimeText(a.FailoverAt) + ", the app starts on that copy"
	case a.Cause == status.CauseTimeout && a.FailoverAt != 0:
		words += ", at " + d.TimeText(a.FailoverAt)
	case a.WaitEnds != 0 && (a.Cause == status.CauseProof || a.Cause == status.CauseDamaged):
		words += ". Too few witnesses of the old lease are up, so the wait can last until " + d.TimeText(a.WaitEnds)
	case a.Cause == status.CauseProof:
		words += fmt.Sprintf(" (about %v after its last sign of life)", leaseOf(d, cmp.Or(a.Node, d.Node)))
	}
	if command := causeWords[a.Cause].command; command != "" {
		words += ". " + command
	}
	return strings.NewReplacer(
		"{app}", string(a.Name),
		"{holder}", string(a.DataOn),
		"{copy}", string(copyToOffer(d, a)),
		"{owner}", string(a.Node),
		"{next}", cmp.Or(string(a.Next), "another node"),
		"{awaited}", cmp.Or(string(a.WaitingFor), "another node"),
	).Replace(words)
}

// hasWrongData reports whether a member's data is refused on the node where its group stays.
func hasWrongData(a *status.App) bool {
	return a.Cause == status.CauseGivenUp && a.Fault == fault.WrongData
}

func toUseData(a *status.App) string {
	return fmt.Sprintf("Put the data back, then run: regent start %s. To use what is there, run: regent accept %[1]s --on %s", a.Name, a.Node)
}

var standingWords = map[status.Standing]wording{
	status.StandingRuns:       {text: "runs it"},
	status.StandingRefused:    {"refused for its command, so it only votes", "To deploy that command, start it again with --new-command"},
	status.StandingChosen:     {text: "the best node that can run it now"},
	status.StandingAbsent:     {text: "down"},
	status.StandingSyncing:    {text: "starting: it waits for other nodes"},
	status.StandingClosing:    {text: "stopping"},
	status.StandingHidden:     {text: "a hidden node: it runs no distributed app"},
	status.StandingNoSession:  {"up, but it has no lease", "If this lasts, run there: regent doctor"},
	status.StandingUnstarted:  {"up, but the app was stopped or not started there", "Run: regent start {app} --on {node}"},
	status.StandingDenied:     {"not permitted to run the app", "Run: regent permit {app} true --on {node}"},
	status.StandingDrained:    {"drained", "Run: regent undrain {node}"},
	status.StandingUndefined:  {"its configuration has no command for the app", "Add the command to that node's file"},
	status.StandingNoRecords:  {"it can't read the records", "Run there: regent doctor"},
	status.StandingCleanup:    {"the cleanup failed there: {error}", "Fix the cause, then run: regent reset {app}"},
	status.StandingDisk:       {"it can't write to its data directory: the disk is full or read-only", "Run there: regent doctor"},
	status.StandingNewer:      {text: "a newer regent has written the record. Upgrade this node"},
	status.StandingTooOld:     {"its regent is older than 0.7.0", "Upgrade regent there"},
	status.StandingIneligible: {text: "it fails the check eligible: {error}"},
	status.StandingNoData:     {"it lacks the app's data: {error}", "Copy the data there, or add the key copy_every. To use what it has, run: regent accept {app} --on {node}"},
	status.StandingIncomplete: {text: "its copy of the data is incomplete"},
	status.StandingOutdated:   {"it has missed a regent apply, so it takes the app only if no other node can, and with the old settings", missed.Hint},
	status.StandingUnchecked:  {text: "its check eligible has no result yet"},
	status.StandingBlocked:    {text: "could run it, but a failed cleanup on another node blocks the app"},
	status.StandingFailed:     {"the app failed there: {error}", toRepair},
	status.StandingPriority:   {text: "could run it, but comes later in the list"},
	status.StandingOwner:      {text: "could run it too, but apps don't move between nodes of the same priority"},
	status.StandingWeight:     {text: "could run it, but runs more apps ({weight}) than another node of the same priority"},
	status.StandingName:       {text: "could run it, but another node of the same priority comes first by name"},
	status.StandingBetter:     {text: "could run it, and comes earlier in the list"},
	status.StandingWaits:      {text: "stands by"},
}

// CandidateSentence names the node and its standing.
func CandidateSentence(c status.Candidate) string { return string(c.Node) + ": " + candidateWords(c) }

// candidateAdvice says what an operator can do about the standing, or returns "".
func candidateAdvice(c status.Candidate) string {
	switch {
	case c.Fault == fault.NotDirectory:
		return "Put the file into a directory of the app alone, and name that in data. Then run: regent apply"
	case c.Standing == status.StandingNoData && c.Fault == fault.Unwritable:
		return "Let the user of that node write to the directory"
	case c.Standing == status.StandingFailed && c.Fault == fault.Untried: // nothing has run, so there are no logs
		return "Repair that on {node}. If this line stays, run: regent reset {app}"
	case c.Standing == status.StandingFailed && c.Fault == fault.WrongData:
		return "Put the data there, then run: regent reset {app}. To use what it has, run: regent accept {app} --on {node}"
	}
	return standingWords[c.Standing].command
}

func candidateWords(c status.Candidate) string {
	if c.Fault == fault.DataUnchecked || c.Fault == fault.Untried {
		return c.Error
	}
	if c.Standing == status.StandingIncomplete && c.Error != "" {
		return c.Error
	}
	if c.Differs && isReady(c) && c.Standing != status.StandingChosen {
		return "could run it, but its settings differ from the owner's, so the other standbys go first"
	}
	words := cmp.Or(standingWords[c.Standing].text, string(c.Standing))
	words = strings.Replace(words, "{weight}", fmt.Sprint(c.Weight), 1)
	return strings.Replace(words, "{error}", c.Error, 1)
}
