package incident

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// forElection is longer than an election, and than the restart of a cluster with one node.
const forElection = 15 * time.Second

// Outage is the time in which one process reaches no quorum. Nobody can write the Book then, so each process speaks for itself.
//
// All of them use the ID of the next incident. If the quorum is lost for all, a receiver can tell that their messages are
// the same. If only this machine is cut off, the others give that ID to the loss of its node, and send its end.
type Outage struct {
	Since  time.Time        `json:"since"`
	ID     string           `json:"id"`
	Told   trouble.Severity `json:"told"`
	ToldAt time.Time        `json:"told_at,omitzero"` // of the last message that may have arrived

	patience time.Duration
}

// bootSuffix ends the ID of an Outage whose process has never read the Book. No incident has that number.
const bootSuffix = "-0"

// NewOutage takes the last Book that the process has read. It is nil on a machine that boots, whose node needs more time.
// An admin who works on this machine may cut it off for a moment.
func NewOutage(now time.Time, last *Book, isDrained bool) *Outage {
	switch {
	case last == nil:
		return &Outage{Since: now, patience: usual, ID: fmt.Sprintf("%x%s", now.UnixMilli(), bootSuffix)}
	case isDrained:
		return &Outage{Since: now, patience: forRestart, ID: last.nextID()}
	}
	return &Outage{Since: now, patience: forElection, ID: last.nextID()}
}

// Message returns what to send now, if anything. d is nil if no node answers.
func (o *Outage) Message(d *status.Document, now time.Time) (_ notice.Message, ok bool) {
	level := trouble.NoQuorum.Severity()
	text := "Clients may reach no app. No node answers: the cluster is down, or the sender is cut off from it. Run: regent status"
	switch {
	case d == nil:
	case d.Quorum.OK:
		level = trouble.Warning
		text = "Clients notice nothing of this. The sender can't use the store, so it reports no other trouble. Run: regent doctor"
	case d.Quorum.Stall != nil && d.Quorum.Stall.LeftMS > 0 && !d.Quorum.IsLost():
		level = trouble.Warning
		text = fmt.Sprintf("Clients notice nothing yet. %s sees %s", d.Node, d.Quorum.Problem())
	default:
		text = fmt.Sprintf("Clients can't use distributed apps, unless only this machine is cut off. %s sees %s", cmp.Or(d.Node, "The sender"), d.Quorum.Problem())
	}
	if now.Sub(o.Since) < o.patience || !level.Exceeds(o.Told) {
		return notice.Message{}, false
	}
	return notice.Message{ID: o.ID + "-" + string(level), Incident: o.ID, Time: now.UTC(), Type: notice.QuorumLost, Level: level, Text: text}, true
}

// Sent notes that the receiver has taken a message of this Outage.
func (o *Outage) Sent(m notice.Message) {
	o.Told = m.Level
	o.ToldAt = m.Time
}

// MayHaveSent notes an attempt without an answer. The message is sent again, but it may already need an end.
func (o *Outage) MayHaveSent(m notice.Message) { o.ToldAt = m.Time }

// End posts that the quorum is back, if that is news.
func (o *Outage) End(b *Book, host string, now time.Time) {
	lasted := now.Sub(o.Since)
	const slack = 5 * time.Second // the clocks of two machines differ
	isOwn := strings.HasSuffix(o.ID, bootSuffix)
	isKnown := b.Opened.UTC().After(o.Since.Add(slack))
	isUntold := o.Told == "" && o.ToldAt.IsZero()
	switch {
	case isUntold && (isKnown || lasted < o.patience+usual):
		return
	case isOwn:
		b.Opened = policy.TimeOf(now)
	case b.nextID() == o.ID:
		b.takeID(now)
	case isUntold, b.isOpen(o.ID), b.hasEndedSince(o.ID, o.ToldAt): // whoever has taken the ID sends its end
		return
	}
	m := notice.Message{ID: o.ID + "-back", Incident: o.ID, Time: now.UTC(), Type: notice.QuorumBack, Level: trouble.Resolved}
	if b.hasEndedSince(o.ID, o.Since) { // this machine has spoken after that end, and a receiver drops an ID that it knows
		m.ID += fmt.Sprintf("-%x", now.UnixMilli())
	}
	m.Text = fmt.Sprintf("The quorum is back after %v, so the apps can run. To see whether they do, run: regent status --check", lasted.Round(time.Second))
	if o.Told == "" {
		m.Text = fmt.Sprintf("Clients may have reached no app for %v. Machine %s had no quorum, and could not send that. See: regent events", lasted.Round(time.Second), host)
	}
	b.postEnd(m)
}
