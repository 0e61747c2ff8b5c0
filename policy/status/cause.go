package status

import (
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/trouble/fault"
)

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
	CauseGivenUp   Cause = "no_node_left"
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
	CausePassedOver    Cause = "passed_over"

	CauseFirstCandidate Cause = "first_candidate" // these two are for a singleton
	CauseNoCandidate    Cause = "no_candidate"
)

// StartsNowhere follows the name of an app in its error, if a failed cleanup blocks it on all nodes.
const StartsNowhere = " starts nowhere (on_failure: block): "

// WaitsForUnmount is the error of an app whose disk has a trouble.ForeignMount with this text.
func WaitsForUnmount(n node.Name, text string) string {
	return "waits for an unmount on " + string(n) + ": " + text
}

// WaitsForLocalCopy is the error of an app that has become distributed while it ran on a node. A local app needs no
// lease, so this wait has no limit.
func WaitsForLocalCopy(n node.Name) string {
	return fmt.Sprintf("waits until its local instance on %s is certainly dead. If that machine is gone for good, run: regent forget %[1]s", n)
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
	StandingTooOld     Standing = "too_old"
	StandingPriority   Standing = "priority"
	StandingOwner      Standing = "owner_stays"
	StandingWeight     Standing = "weight"
	StandingName       Standing = "name"
	StandingBetter     Standing = "better"
	StandingWaits      Standing = "stands_by" // a candidate of a singleton, or a node with an incomplete copy while the owner is silent
	StandingRefused    Standing = "refused"   // a candidate of a singleton
)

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

	OthersLack bool `json:"others_lack,omitempty"` // only members that the app does not need lack something there, so it can fail over without them

	LagMS      *int64 `json:"lag_ms,omitempty"`     // how far a standby's copy of the data is behind the owner's last stamp; nil: unknown
	Incomplete bool   `json:"incomplete,omitempty"` // a move to that node would lose the latest writes on App.DataOn

	Copy      appdata.CopyReport `json:"copy,omitzero"`         // only with the key copy_every
	CopyAgeMS int64              `json:"copy_age_ms,omitempty"` // since the last whole copy began

	LastRan   policy.Time     `json:"last_ran,omitempty"` // these two are unset for the owner, and if nothing is known
	NeverRan  bool            `json:"never_ran,omitempty"`
	Rehearsal *standby.Result `json:"rehearsal,omitempty"`
	FailedAt  policy.Time     `json:"failed_at,omitempty"` // the app failed there then, and has run well elsewhere since; it does not move back by itself

	Command string `json:"command,omitempty"` // only while the candidates of a singleton have different commands; may be cut short
}

// HasFailed reports whether a failure keeps a running app from moving to the node by priority, even if the node is ready again.
func (c Candidate) HasFailed() bool { return c.Standing == StandingFailed || c.FailedAt != 0 }

// Reasserted is the detail of a claim that moves nothing: the owner has written a lost record again.
const Reasserted = "asserted again"
