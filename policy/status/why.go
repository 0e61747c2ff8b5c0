package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Candidate says why one node of an app's list runs the app, or why it does not.
type Candidate struct {
	Node     node.Name        `json:"node"`
	Standing machine.Standing `json:"standing"`
	Weight   int              `json:"weight"` // distributed apps it owns
	Error    string           `json:"error,omitempty"`
}

func candidates(vs []machine.Verdict) []Candidate {
	var out []Candidate
	for _, v := range vs {
		out = append(out, Candidate{v.Node, v.Standing, v.Weight, v.Error})
	}
	return out
}

// Why explains in words where an app runs, why, and what each node of its list could do.
type Why struct {
	Schema     int         `json:"schema"`
	App        policy.App  `json:"app"`
	Now        string      `json:"now"`
	Rule       string      `json:"rule"`
	Candidates []WhyNode   `json:"candidates"`
	History    []WhyMoment `json:"history"` // events of the last move, oldest first
}

// WhyNode is a candidate, explained in words.
type WhyNode struct {
	Candidate

	Text string `json:"text"`
}

// WhyMoment is one event of the last move. After is the time since the event before.
type WhyMoment struct {
	Time  Time          `json:"time"`
	After time.Duration `json:"after_ns"`
	Text  string        `json:"text"`
}

// Explain says why app a runs where it does, or why it does not run.
func (d *Document) Explain(a *App) Why {
	w := Why{Schema: Schema, App: a.Name, Now: a.sentence(), Rule: a.rule(d), Candidates: []WhyNode{}, History: []WhyMoment{}}
	for _, c := range a.Candidates {
		w.Candidates = append(w.Candidates, WhyNode{c, a.about(c)})
	}
	return w
}

// UnableStandbys returns the nodes of a running app that are not ready to take it over.
func (a *App) UnableStandbys() (unable []WhyNode) {
	for _, c := range a.Candidates {
		if a.State == machine.AppRunning && c.Standing.Unable() {
			unable = append(unable, WhyNode{c, fmt.Sprintf("%s is not ready to take over: %s", c.Node, a.about(c))})
		}
	}
	return unable
}

// sentence says where the app runs now.
func (a *App) sentence() string {
	switch {
	case a.Local() && len(a.RunningOn) > 0:
		return fmt.Sprintf("%s runs on %s", a.Name, join(a.RunningOn))
	case a.Node == "":
		return fmt.Sprintf("%s does not run: %s", a.Name, strings.ReplaceAll(string(a.State), "_", " "))
	}
	text := fmt.Sprintf("%s is %s on %s, epoch %d", a.Name, a.State, a.Node, a.Epoch)
	if a.State == machine.AppRunning {
		text = fmt.Sprintf("%s runs on %s, epoch %d", a.Name, a.Node, a.Epoch)
	}
	if a.From != "" {
		return fmt.Sprintf("%s (%s from %s)", text, a.StartType, a.From)
	}
	return fmt.Sprintf("%s (%s)", text, a.StartType)
}

// rule says why the app runs there, and which command changes that.
func (a *App) rule(d *Document) string {
	switch a.Cause {
	case machine.CauseBest:
		return fmt.Sprintf("%s is the first node of its list that can run it", a.Node)
	case machine.CauseEqual:
		return "other nodes have the same priority, and apps don't move between them"
	case machine.CausePinned:
		return "a command moved it there, so it does not move back by itself. " + a.toMove()
	case machine.CauseChanged:
		return "its list was changed while it ran, and that moves no app. The new list counts for the next failover, and when a better node returns"
	case machine.CauseNever:
		return "a better node could run it, but its takeover is never. " + a.toMove()
	case machine.CauseHandOver:
		return fmt.Sprintf("%s comes earlier in its list: it moves there now", orElse(string(a.Next), "another node"))
	case machine.CauseLeaving:
		return fmt.Sprintf("%s can't run it any longer, so it stops there", a.Node)
	case machine.CauseRestarted:
		return "it was stopped and started again: the old copy stops first"
	case machine.CauseStarting:
		return "its program is starting"
	case machine.CauseLocal:
		return "it is not in distributed, so it runs on every node where it was started"
	case machine.CauseStopping:
		return "it was told to stop"
	case machine.CauseStopped:
		return "it was stopped, or it ended by itself. " + a.toStart()
	case machine.CauseUnstarted:
		return "it was not started on any node that is up. " + a.toStart()
	case machine.CauseStore:
		return d.noRecords()
	case machine.CauseDamaged:
		return "its record is missing or damaged. The nodes wait until no old copy can be running, then they write it again"
	case machine.CauseNewer:
		return "a record that this depends on was " + policy.ByNewer
	}
	return a.ruleFree()
}

// ruleFree is rule for an app that runs nowhere.
func (a *App) ruleFree() string {
	switch a.Cause {
	case machine.CauseProof:
		return "its node is silent. The others wait until the old copy is certainly dead"
	case machine.CauseTimeout:
		if !a.FailoverAt.IsZero() {
			return fmt.Sprintf("its node is dead. Another node starts it when its Timeout is over, at %s", a.FailoverAt.UTC().Format(clockFormat))
		}
		return "its node is dead. Another node starts it when its Timeout is over"
	case machine.CauseInfinite:
		return "its Timeout is infinity, so it waits until its last node can run it again. " + a.toMove()
	case machine.CauseAwaited:
		return fmt.Sprintf("%s comes earlier in its list and is up, but %s was not started there. Run: regent start %s --all", orElse(string(a.WaitingFor), "another node"), a.Name, a.Name)
	case machine.CauseReserved:
		return fmt.Sprintf("%s has asked for it, and starts it first", orElse(string(a.Next), "another node"))
	case machine.CauseFailed:
		return fmt.Sprintf("it failed on every node where it was started. The nodes try again after a pause. To try at once, run: regent start %s --all", a.Name)
	case machine.CauseNobody:
		return "no node of its list that is up can run it"
	case machine.CauseClaiming:
		return "the best node that can run it is about to start it"
	}
	return "unknown"
}

func (a *App) toStart() string { return fmt.Sprintf("To start it, run: regent start %s --all", a.Name) }

func (a *App) toMove() string {
	return fmt.Sprintf("To move it, run: regent takeover %s --to NODE", a.Name)
}

// noRecords says why the node that made the document can't use the records.
func (d *Document) noRecords() string {
	switch {
	case !d.Quorum.OK && len(d.WaitingFor) > 0:
		return fmt.Sprintf("no quorum: too few voters are up. Start %s", strings.ReplaceAll(join(d.WaitingFor), ", ", " or "))
	case len(d.Waiting) > 0:
		return fmt.Sprintf("%s can't use the records: %s", d.Node, strings.Join(d.Waiting, "; "))
	}
	return "the records were not read yet, or there is no quorum"
}

// about says why one node runs the app, or why it does not.
func (a *App) about(c Candidate) string {
	switch c.Standing {
	case machine.StandingRuns:
		return "runs it"
	case machine.StandingChosen:
		return "the best node that can run it now"
	case machine.StandingAbsent:
		return "down"
	case machine.StandingSyncing:
		return "starting: it waits for other nodes"
	case machine.StandingClosing:
		return "stopping"
	case machine.StandingHidden:
		return "a hidden node: it runs no distributed app"
	case machine.StandingNoSession:
		return "up, but it has no lease"
	case machine.StandingUnstarted:
		return "up, but the app was not started there"
	case machine.StandingDenied:
		return "forbidden by a command or its configuration (see: regent permit --help)"
	case machine.StandingUndefined:
		return "its configuration has no command for the app"
	case machine.StandingBlind:
		return "it can't read the records"
	case machine.StandingDisk:
		return "it can't write its state file, which a start needs"
	case machine.StandingNewer:
		return "a newer regent has written the record. Upgrade this node"
	case machine.StandingFailed:
		return "it failed there: " + c.Error
	case machine.StandingPriority:
		return "could run it, but comes later in the list"
	case machine.StandingOwner:
		return "could run it too, but apps don't move between nodes of the same priority"
	case machine.StandingWeight:
		return fmt.Sprintf("could run it, but runs more apps (%d) than another node of the same priority", c.Weight)
	case machine.StandingName:
		return "could run it, but another node of the same priority comes first by name"
	case machine.StandingBetter:
		return "could run it, and comes earlier in the list"
	}
	return string(c.Standing)
}

const clockFormat = "15:04:05.000Z"

func orElse(text, otherwise string) string {
	if text == "" {
		return otherwise
	}
	return text
}

func join(names []node.Name) string {
	var out []string
	for _, n := range names {
		out = append(out, string(n))
	}
	return strings.Join(out, ", ")
}
