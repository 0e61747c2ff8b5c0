// Package incident (not for users) turns the troubles of a cluster into few messages: one when an incident begins, and one
// when it ends. An incident is all troubles that have one cause.
//
// Each process of "regent notify" has a Watch, which knows how long each trouble has lasted. The processes share one Book
// in the store, which knows what has been said. A process changes the Book only if nobody else has, so each message is made once.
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
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Book is the value of the key notify.NAME.incidents. Its cursor says up to where the history has been read, and who sends
// the first message of the outbox.
type Book struct {
	notice.Cursor

	Born     policy.Time `json:"born"`               // keeps IDs apart if the bucket is lost
	Count    uint64      `json:"count"`              // of all incidents so far
	Opened   policy.Time `json:"opened,omitempty"`   // when the last one got its number
	Messages uint64      `json:"messages,omitempty"` // how many have left the outbox

	// Seer is the node whose status has shown the open incidents. Nodes may see different troubles. If each process
	// asked its own node, one would end the incident that another keeps opening.
	Seer node.Name `json:"seer,omitempty"`

	// Alarm is the incident about two owners. It is not in Open, because no status shows it: whoever looks for its trouble
	// there, as version 0.7.0 would, ends it at once.
	Alarm Incident `json:"alarm,omitzero"`

	Open   []Incident       `json:"open,omitempty"`
	Ended  []Ending         `json:"ended,omitempty"`  // within flapTime
	Closed []Closing        `json:"closed,omitempty"` // the last closedMax; version 0.7.0 drops them
	Facts  []Fact           `json:"facts,omitempty"`
	Outbox []notice.Message `json:"outbox,omitempty"`
}

// Incident is one of which the receiver has been told.
type Incident struct {
	ID    string           `json:"id"`
	Began policy.Time      `json:"began"`
	Level trouble.Severity `json:"level"` // of the last message
	Told  int              `json:"told"`  // the number of its messages

	Lead     Key    `json:"lead"` // the trouble in the first line of the last message
	LeadText string `json:"lead_text"`
	Named    []Key  `json:"named"`            // the troubles that were there at a message
	Joined   []Key  `json:"joined,omitempty"` // those that have come since

	InCare  bool `json:"in_care,omitempty"` // it is about a node on which an admin works
	Lowered bool `json:"lowered,omitempty"` // a message has lowered its level
	Flaps   bool `json:"flaps,omitempty"`   // it has come and gone twice within flapTime
}

// Key identifies a trouble while its text changes.
type Key struct {
	Kind trouble.Kind `json:"kind"`
	App  policy.App   `json:"app,omitempty"`
	Node node.Name    `json:"node,omitempty"` // only if the trouble belongs to that node, and does not move with the app
}

func (k Key) compare(other Key) int {
	return cmp.Or(cmp.Compare(k.Kind, other.Kind), cmp.Compare(k.App, other.App), cmp.Compare(k.Node, other.Node))
}

// Ending remembers an incident that is over.
type Ending struct {
	Lead Key         `json:"lead"`
	At   policy.Time `json:"at"`
}

// Closing remembers that the end of an incident was posted. A machine that was cut off may have used the same ID.
type Closing struct {
	ID string      `json:"id"`
	At policy.Time `json:"at"`
}

// Fact is an event that people must hear of, although it leaves no trouble behind.
type Fact struct {
	Type  audit.EventType `json:"type"`
	App   policy.App      `json:"app,omitempty"`
	Node  node.Name       `json:"node,omitempty"`
	From  node.Name       `json:"from,omitempty"`
	Epoch policy.Epoch    `json:"epoch,omitempty"`
	Text  string          `json:"text"`
}

// FactTypes are the events that make a Fact.
var FactTypes = []audit.EventType{audit.DataLost, audit.DoubleOwner}

// These limits keep the Book within one message of NATS.
const (
	outboxMax = 50
	closedMax = 100
	factsMax  = 300
	lineMax   = 400 // bytes
)

// NewBook returns the Book of a receiver that has had all events up to a position.
func NewBook(now time.Time, done notice.Position) Book {
	return Book{Cursor: notice.Cursor{Done: done}, Born: policy.TimeOf(now)}
}

// Clone returns a Book that shares no memory with b.
func (b Book) Clone() Book {
	b.Open = slices.Clone(b.Open)
	for i := range b.Open {
		b.Open[i].Named = slices.Clone(b.Open[i].Named)
		b.Open[i].Joined = slices.Clone(b.Open[i].Joined)
	}
	b.Ended = slices.Clone(b.Ended)
	b.Closed = slices.Clone(b.Closed)
	b.Facts = slices.Clone(b.Facts)
	b.Outbox = slices.Clone(b.Outbox)
	return b
}

// Note keeps an event of FactTypes for a message.
func (b *Book) Note(e audit.Event) {
	b.keep(Fact{Type: e.Type, App: e.App, Node: e.Node, From: e.From, Epoch: e.Epoch, Text: short(explain.EventText(e))})
}

// NoteGap says that the history has dropped events before they were read.
func (b *Book) NoteGap(lost uint64) {
	b.keep(Fact{Type: notice.EventsLost, Text: fmt.Sprintf("the history has dropped %s before they were read", status.Counted(int(lost), "event"))})
}

func (b *Book) keep(f Fact) {
	isAlike := func(old Fact) bool { // each node raises the alarm of two owners
		return f.Type == audit.DoubleOwner && old.Type == f.Type && old.App == f.App
	}
	if len(b.Facts) < factsMax && !slices.ContainsFunc(b.Facts, isAlike) {
		b.Facts = append(b.Facts, f)
	}
}

// takeFacts removes the facts that fit, and returns them.
func (b *Book) takeFacts(fits func(Fact) bool) (taken []Fact) {
	for _, f := range b.Facts {
		if fits(f) {
			taken = append(taken, f)
		}
	}
	b.Facts = slices.DeleteFunc(b.Facts, fits)
	return taken
}

// nextID returns the ID that the next incident gets.
func (b *Book) nextID() string { return fmt.Sprintf("%x-%d", int64(b.Born), b.Count+1) }

func (b *Book) takeID(now time.Time) string {
	id := b.nextID()
	b.Count++
	b.Opened = policy.TimeOf(now)
	return id
}

// post queues a message.
func (b *Book) post(m notice.Message) {
	b.makeRoom()
	b.Outbox = append(b.Outbox, m)
}

// postEnd queues the last message of an incident.
func (b *Book) postEnd(m notice.Message) {
	b.post(m)
	b.Closed = append(b.Closed, Closing{ID: m.Incident, At: policy.TimeOf(m.Time)})
	b.Closed = b.Closed[max(len(b.Closed)-closedMax, 0):]
}

func (b *Book) isOpen(id string) bool {
	return slices.ContainsFunc(b.Open, func(in Incident) bool { return in.ID == id })
}

// hasEndedSince reports whether an end of this incident was posted at this time, or later.
func (b *Book) hasEndedSince(id string, since time.Time) bool {
	return slices.ContainsFunc(b.Closed, func(c Closing) bool { return c.ID == id && c.At >= policy.TimeOf(since) })
}

// gapSuffix ends the ID of the message that stands for the dropped ones.
const gapSuffix = "-lost"

// makeRoom drops old messages if the receiver has been down for so long that the outbox is full. The oldest one may be on
// its way, so the second one says that some are missing. Messages that matter may fill the outbox to twice its size.
func (b *Book) makeRoom() {
	// An end goes only together with its begin, or the receiver would keep that incident open.
	mayGo := func(m notice.Message) bool { return !b.matters(m) && m.Level != trouble.Resolved }
	for len(b.Outbox) >= outboxMax {
		rest := slices.Clone(b.Outbox[1:])
		if strings.HasSuffix(rest[0].ID, gapSuffix) {
			rest = rest[1:]
		}
		i := slices.IndexFunc(rest, mayGo)
		if i < 0 && len(b.Outbox) < 2*outboxMax {
			return
		}
		dropped := rest[max(i, 0)]
		isBegin := dropped.ID == messageID(dropped.Incident, 1)
		rest = slices.DeleteFunc(rest, func(m notice.Message) bool {
			isUnheardOf := isBegin && m.Incident == dropped.Incident && !b.matters(m)
			return m.ID == dropped.ID || isUnheardOf
		})
		gap := notice.Message{
			ID: dropped.ID + gapSuffix, Incident: dropped.ID + gapSuffix, Time: dropped.Time, Type: notice.EventsLost, Level: trouble.Warning,
			Text: "the receiver has been down, and messages up to this time were dropped. Run: regent events",
		}
		b.Outbox = append([]notice.Message{b.Outbox[0], gap}, rest...)
	}
}

// matters reports whether people need a message, however late it comes.
func (b *Book) matters(m notice.Message) bool { return m.Type == audit.DataLost || b.stillWakes(m) }

// Next returns the message to send, and its number. Nobody should get up for an incident that has ended meanwhile.
func (b *Book) Next() (_ notice.Message, number uint64, ok bool) {
	if len(b.Outbox) == 0 {
		return notice.Message{}, 0, false
	}
	m := b.Outbox[0]
	m.Over = m.Level == trouble.Critical && !b.stillWakes(m)
	return m, b.Messages + 1, true
}

// stillWakes reports whether people should get up for a message now.
func (b *Book) stillWakes(m notice.Message) bool {
	isCritical := func(in Incident) bool { return in.ID == m.Incident && in.Level == trouble.Critical }
	return m.Level == trouble.Critical && (m.Type == audit.DoubleOwner || slices.ContainsFunc(b.Open, isCritical))
}

// Sent removes the message with this number, unless another process has done so.
func (b *Book) Sent(number uint64) {
	if number != b.Messages+1 || len(b.Outbox) == 0 {
		return
	}
	b.Messages++
	b.Outbox = b.Outbox[1:]
	b.Cursor = notice.Cursor{Done: b.Done}
}

func (in *Incident) keys() []Key { return slices.Concat(in.Named, in.Joined) }

// short cuts a text from an app or a machine, so that the advice after it stays in sight.
func short(text string) string {
	if len(text) <= lineMax {
		return text
	}
	return strings.ToValidUTF8(text[:lineMax], "") + "…"
}
