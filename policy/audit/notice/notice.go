// Package notice (not for users) has the messages of "regent notify", and decides which of its processes sends one.
//
// All processes with the same receiver share one Cursor in the store. A process claims an event by writing the cursor, and
// only then sends the event. Without a quorum nobody can write, so each process reports the loss by itself.
package notice

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Notice is what a receiver gets.
type Notice struct {
	Schema    int              `json:"schema"`
	ID        string           `json:"id"`       // stays the same if a message is sent again
	Incident  string           `json:"incident"` // the same in all messages of one incident; empty for a single event
	Level     trouble.Severity `json:"level"`
	Cluster   string           `json:"cluster"`
	Time      time.Time        `json:"time"`
	Type      audit.EventType  `json:"type"`
	App       policy.App       `json:"app"`
	Node      node.Name        `json:"node"`
	From      node.Name        `json:"from"`
	Epoch     policy.Epoch     `json:"epoch"`
	Text      string           `json:"text"`   // for people
	Sender    string           `json:"sender"` // the machine that has sent the notice
	Duplicate bool             `json:"possible_duplicate"`
}

// These types are not in the history. Every receiver gets them.
const (
	QuorumLost audit.EventType = "quorum_lost"
	QuorumBack audit.EventType = "quorum_back"
	EventsLost audit.EventType = "events_lost" // the history has dropped events before they were sent
	Refused    audit.EventType = "refused"     // stands in for an event that the receiver keeps refusing
	Test       audit.EventType = "test"

	// Resolved ends an incident. Its other messages have the kind of a trouble as their type.
	Resolved audit.EventType = "resolved"
)

// IsOwn reports whether "regent notify" itself makes the events of this type.
func IsOwn(t audit.EventType) bool {
	return slices.Contains([]audit.EventType{QuorumLost, QuorumBack, EventsLost, Refused, Test}, t)
}

// TestEvent returns the event of "regent notify --test".
func TestEvent(now time.Time) audit.Event {
	return audit.Event{Time: now, Type: Test, Detail: "this is a test of regent notify"}
}

// RefusalMax is how long the receiver may refuse one event before it gets a StandIn.
const RefusalMax = 30 * time.Second

// A node stores an event within storedMax, unless there is no quorum. Only events older than that are sent from a node's own file.
const storedMax = 4 * time.Second

// MaySendEarly reports whether an event may be sent before the store has it.
func MaySendEarly(e audit.Event, now time.Time) bool { return now.Sub(e.Time) > 2*storedMax }

// MayHaveComeEarly reports whether some process may have sent a stored event from a node's own file. A death is in no such file.
func MayHaveComeEarly(e audit.Event, stored Position) bool {
	return stored.Time.Sub(e.Time) > storedMax && !e.ReportsDeath()
}

// Position is a place in the history. The time shows whether the history was replaced since then.
type Position struct {
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time"` // when the server stored the event
}

// Cursor is the value of the key notify.NAME.
type Cursor struct {
	Done  Position            `json:"done"`            // the receiver has all its events up to here
	By    policy.Nonce        `json:"by,omitempty"`    // the process that sends the next event now
	Tried uint64              `json:"tried,omitempty"` // the receiver may have the event with this sequence already
	V     policy.VersionField `json:"v"`

	PauseMS int64 `json:"pause_ms,omitempty"` // the receiver has asked all processes to wait this long
}

// SendMax limits one attempt to send a notice. After claimMax, another process takes over from a silent one.
const (
	SendMax  = 10 * time.Second
	claimMax = SendMax + 3*time.Second
	PauseMax = time.Hour // limits the pause that a receiver can ask for
)

// Free reports whether a process may claim the next event. unchanged is how long it has seen this revision of the cursor.
func (c Cursor) Free(self policy.Nonce, unchanged time.Duration) bool {
	return c.By == "" || c.By == self || unchanged > claimMax
}

// Claim returns the cursor to write before the event at seq is sent. It also reports whether the receiver may have that event.
func (c Cursor) Claim(self policy.Nonce, done Position, seq uint64) (_ Cursor, duplicate bool) {
	return Cursor{Done: done, By: self, Tried: seq}, c.Tried == seq
}

// IsFarBehind reports whether the cursor should move past unwanted events, so that nobody reads them again.
func (c Cursor) IsFarBehind(read Position) bool {
	const skippedMax = 1000
	return read.Seq >= c.Done.Seq+skippedMax || read.Time.Sub(c.Done.Time) > time.Hour
}

// Release returns the cursor to write after a failed attempt, so that another machine can try.
func (c Cursor) Release(mayHaveArrived bool) Cursor {
	if !mayHaveArrived {
		c.Tried = 0
	}
	return Cursor{Done: c.Done, Tried: c.Tried}
}

// outageMax is longer than an election, and than the restart of one node.
const outageMax = 5 * time.Second

// Outage returns the text for QuorumLost, or "" if there is nothing to report yet. The store has not answered for the given
// time. d is nil if no node answers either.
func Outage(d *status.Document, lasted time.Duration) string {
	switch {
	case d == nil && lasted > outageMax:
		return "no quorum: no node answers. The cluster is down, or the sender is cut off from it. Run: regent status"
	case d == nil, d.Quorum.OK:
		return ""
	case lasted > outageMax, len(d.Quorum.Voters) > 0 && len(d.Quorum.Up) < d.Quorum.Needed():
		return fmt.Sprintf("%s sees %s", cmp.Or(d.Node, "the sender"), d.Quorum.Problem())
	}
	return ""
}

// PastOutage replaces the text of a QuorumLost that could not be sent before the quorum came back.
const PastOutage = "there was no quorum for a while. It is back"

// DropEarlierOutages removes the unsent notices about the quorum, when the quorum is lost again. They would arrive after the new
// notice, and say that the quorum is back. The text of the new notice mentions them instead.
func DropEarlierOutages(unsent []audit.Event, text string) ([]audit.Event, string) {
	if i := slices.IndexFunc(unsent, func(e audit.Event) bool { return e.Type == QuorumLost }); i >= 0 {
		text += ". The quorum was also lost at " + unsent[i].Time.UTC().Format(status.TimeFormat)
	}
	return slices.DeleteFunc(unsent, func(e audit.Event) bool { return e.Type == QuorumLost || e.Type == QuorumBack }), text
}
