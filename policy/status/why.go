package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Cause says why an app runs where it does, or why it does not run.
type Cause string

// The possible causes. Those of an app that runs come first.
const (
	CauseBest      Cause = "best"           // it runs on the best node that can run it
	CauseEqual     Cause = "equal"          // other nodes have the same priority as its owner; apps don't move between equals
	CausePinned    Cause = "pinned"         // a better node can run it, but a command moved it to its owner
	CauseChanged   Cause = "respecified"    // its list was changed while it ran; that moves no app
	CauseNever     Cause = "takeover_never" // a better node can run it, but takeover is never
	CauseHandOver  Cause = "handing_over"   // it moves to another node
	CauseLeaving   Cause = "leaving"        // its owner can't or may not run it any more
	CauseRestarted Cause = "restarted"      // it was stopped and started again; the old instance stops first
	CauseStarting  Cause = "starting"       // its owner is starting it
	CauseLocal     Cause = "local"          // it is not distributed: it runs wherever it is started
	CauseStopping  Cause = "stopping"       // it was told to stop and still runs
	CauseStopped   Cause = "stopped"        // it was told to stop, or has ended
	CauseUnstarted Cause = "not_started"    // it is not started on any node that is up
	CauseStore     Cause = "store"          // this node can't read or use the records
	CauseDamaged   Cause = "damaged"        // its record is lost or damaged; nodes wait until no old instance can run
	CauseNewer     Cause = "newer"          // a newer regent wrote a record that this depends on
	CauseProof     Cause = "proof"          // its owner is silent, but not proved dead
	CauseTimeout   Cause = "timeout"        // its owner is dead, and its Timeout still runs
	CauseInfinite  Cause = "infinity"       // its owner is dead, and its Timeout is infinity
	CauseAwaited   Cause = "first_start"    // a better node is up, but the app is not started there
	CauseReserved  Cause = "reserved"       // another node has asked for it and goes first
	CauseFailed    Cause = "failed"         // it failed on every node where it is started (B-7)
	CauseNobody    Cause = "nobody"         // no node that is up can run it
	CauseClaiming  Cause = "claiming"       // the best node is about to claim it
)

// Standing says why one node of an app's list runs the app, or why it does not.
type Standing string

// The possible standings. The last five are those of nodes that could run the app (B-4).
const (
	StandingRuns      Standing = "runs"
	StandingChosen    Standing = "chosen"  // the best node that could run it now
	StandingAbsent    Standing = "absent"  // down
	StandingSyncing   Standing = "syncing" // waits in its barrier
	StandingClosing   Standing = "closing" // stopping
	StandingHidden    Standing = "hidden"
	StandingNoSession Standing = "no_session" // up, but without a lease
	StandingUnstarted Standing = "not_started"
	StandingDenied    Standing = "not_permitted"
	StandingFailed    Standing = "failed"      // its last start there failed
	StandingUndefined Standing = "no_command"  // its configuration has no command for the app
	StandingDisk      Standing = "no_disk"     // it can't write its state file
	StandingNoRecords Standing = "no_records"  // it can't read the records
	StandingNewer     Standing = "newer"       // a newer regent wrote the record
	StandingPriority  Standing = "priority"    // a node of higher priority can run it
	StandingOwner     Standing = "owner_stays" // same priority as the owner; apps don't move between equals
	StandingWeight    Standing = "weight"      // an equal node has fewer apps
	StandingName      Standing = "name"        // an equal node with as many apps comes first by name
	StandingBetter    Standing = "better"      // better than the owner; the Cause says why the app is not there
)

// Unable reports whether a node with this standing can't run the app now.
func (s Standing) Unable() bool {
	switch s {
	case StandingRuns, StandingChosen, StandingPriority, StandingOwner, StandingWeight, StandingName, StandingBetter:
		return false
	}
	return true
}

// Candidate says why one node of an app's list runs the app, or why it does not.
type Candidate struct {
	Node     node.Name `json:"node"`
	Standing Standing  `json:"standing"`
	Weight   int       `json:"weight"` // distributed apps it owns
	Error    string    `json:"error,omitempty"`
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
		if a.State == AppRunning && c.Standing.Unable() {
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
	if a.State == AppRunning {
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
	case CauseBest:
		return fmt.Sprintf("%s is the first node of its list that can run it", a.Node)
	case CauseEqual:
		return "other nodes have the same priority, and apps don't move between them"
	case CausePinned:
		return "a command moved it there, so it does not move back by itself. " + a.toMove()
	case CauseChanged:
		return "its list was changed while it ran, and that moves no app. The new list counts for the next failover, and when a better node returns"
	case CauseNever:
		return "a better node could run it, but its takeover is never. " + a.toMove()
	case CauseHandOver:
		return fmt.Sprintf("%s comes earlier in its list: it moves there now", orElse(string(a.Next), "another node"))
	case CauseLeaving:
		return fmt.Sprintf("%s can't run it any longer, so it stops there", a.Node)
	case CauseRestarted:
		return "it was stopped and started again: the old copy stops first"
	case CauseStarting:
		return "its program is starting"
	case CauseLocal:
		return "it is not in distributed, so it runs on every node where it was started"
	case CauseStopping:
		return "it was told to stop"
	case CauseStopped:
		return "it was stopped, or it ended by itself. " + a.toStart()
	case CauseUnstarted:
		return "it was not started on any node that is up. " + a.toStart()
	case CauseStore:
		return d.noRecords()
	case CauseDamaged:
		return "its record is missing or damaged. The nodes wait until no old copy can be running, then they write it again"
	case CauseNewer:
		return "a record that this depends on was " + policy.ByNewer
	}
	return a.ruleFree()
}

// ruleFree is rule for an app that runs nowhere.
func (a *App) ruleFree() string {
	switch a.Cause {
	case CauseProof:
		return "its node is silent. The others wait until the old copy is certainly dead"
	case CauseTimeout:
		if !a.FailoverAt.IsZero() {
			return fmt.Sprintf("its node is dead. Another node starts it when its Timeout is over, at %s", a.FailoverAt.UTC().Format(clockFormat))
		}
		return "its node is dead. Another node starts it when its Timeout is over"
	case CauseInfinite:
		return "its Timeout is infinity, so it waits until its last node can run it again. " + a.toMove()
	case CauseAwaited:
		return fmt.Sprintf("%s comes earlier in its list and is up, but %s was not started there. Run: regent start %s --all", orElse(string(a.WaitingFor), "another node"), a.Name, a.Name)
	case CauseReserved:
		return fmt.Sprintf("%s has asked for it, and starts it first", orElse(string(a.Next), "another node"))
	case CauseFailed:
		return fmt.Sprintf("it failed on every node where it was started. The nodes try again after a pause. To try at once, run: regent start %s --all", a.Name)
	case CauseNobody:
		return "no node of its list that is up can run it"
	case CauseClaiming:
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
	case StandingRuns:
		return "runs it"
	case StandingChosen:
		return "the best node that can run it now"
	case StandingAbsent:
		return "down"
	case StandingSyncing:
		return "starting: it waits for other nodes"
	case StandingClosing:
		return "stopping"
	case StandingHidden:
		return "a hidden node: it runs no distributed app"
	case StandingNoSession:
		return "up, but it has no lease"
	case StandingUnstarted:
		return "up, but the app was not started there"
	case StandingDenied:
		return "forbidden by a command or its configuration (see: regent permit --help)"
	case StandingUndefined:
		return "its configuration has no command for the app"
	case StandingNoRecords:
		return "it can't read the records"
	case StandingDisk:
		return "it can't write its state file, which a start needs"
	case StandingNewer:
		return "a newer regent has written the record. Upgrade this node"
	case StandingFailed:
		return "it failed there: " + c.Error
	case StandingPriority:
		return "could run it, but comes later in the list"
	case StandingOwner:
		return "could run it too, but apps don't move between nodes of the same priority"
	case StandingWeight:
		return fmt.Sprintf("could run it, but runs more apps (%d) than another node of the same priority", c.Weight)
	case StandingName:
		return "could run it, but another node of the same priority comes first by name"
	case StandingBetter:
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
