package incident

import (
	"cmp"
	"fmt"
	"time"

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
	since    time.Time
	patience time.Duration
	id       string
	told     trouble.Severity
}

// NewOutage takes the last Book that the process has read. It is nil on a machine that boots, whose node needs more time.
func NewOutage(now time.Time, last *Book) *Outage {
	if last == nil {
		return &Outage{since: now, patience: usual, id: fmt.Sprintf("%x-0", now.UnixMilli())}
	}
	return &Outage{since: now, patience: forElection, id: last.nextID()}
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
	if now.Sub(o.since) < o.patience || !level.Exceeds(o.told) {
		return notice.Message{}, false
	}
	return notice.Message{ID: o.id + "-" + string(level), Incident: o.id, Time: now.UTC(), Type: notice.QuorumLost, Level: level, Text: text}, true
}

// Sent notes that the receiver has taken a message of this Outage.
func (o *Outage) Sent(m notice.Message) { o.told = m.Level }

// End posts that the quorum is back, if that is news.
func (o *Outage) End(b *Book, host string, now time.Time) {
	lasted := now.Sub(o.since)
	const slack = 5 * time.Second // the clocks of two machines differ
	if b.Opened.UTC().After(o.since.Add(slack)) || o.told == "" && lasted < o.patience+usual {
		return
	}
	b.takeID(now)
	m := notice.Message{ID: o.id + "-back", Incident: o.id, Time: now.UTC(), Type: notice.QuorumBack, Level: trouble.Resolved}
	m.Text = fmt.Sprintf("The quorum is back after %v, so the apps can run. To see whether they do, run: regent status --check", lasted.Round(time.Second))
	if o.told == "" {
		m.Level = trouble.Info
		m.Text = fmt.Sprintf("Clients may have reached no app for %v. Machine %s had no quorum, and could not send that. See: regent events", lasted.Round(time.Second), host)
	}
	b.post(m)
}
