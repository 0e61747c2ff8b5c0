package notice

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Message is the part of a Notice that does not depend on who sends it, and when.
type Message struct {
	ID       string           `json:"id"`
	Incident string           `json:"incident"` // empty: a single event
	Level    trouble.Severity `json:"level"`
	Time     time.Time        `json:"time"`
	Type     audit.EventType  `json:"type"`
	App      policy.App       `json:"app,omitempty"`
	Node     node.Name        `json:"node,omitempty"`
	From     node.Name        `json:"from,omitempty"`
	Epoch    policy.Epoch     `json:"epoch,omitempty"`
	Text     string           `json:"text"`

	Over bool `json:"-"` // the incident has ended before the receiver could be told of it
}

// MessageOf returns the message of a single event.
func MessageOf(e audit.Event) Message {
	m := Message{ID: e.ID(), Level: LevelOf(e.Type), Time: e.Time.UTC(), Type: e.Type, App: e.App, Node: e.Node, From: e.From, Epoch: e.Epoch, Text: e.Detail}
	if e.Process == "" {
		m.ID = fmt.Sprintf("%s-%d", e.Type, e.Time.UnixMilli())
	}
	if !IsOwn(e.Type) {
		m.Text = explain.EventText(e)
	}
	m.Text = status.OneLine(m.Text)
	if e.End == audit.EndDone || e.End == audit.EndRequested {
		m.Level = trouble.Info
	}
	return m
}

// LevelOf returns the level of an event. An event can't know whether its cause lasts, so few are critical.
func LevelOf(t audit.EventType) trouble.Severity {
	switch t {
	case QuorumLost, audit.DoubleOwner, audit.SingletonLost:
		return trouble.Critical
	case audit.NodeDown, audit.NodeRefused, audit.Failover, audit.SlowFailover, audit.AppExited, audit.AppStartFailed, audit.ServiceDown,
		audit.AnnounceFailed, audit.AppFrozen, audit.LeaseLapsed, audit.Fenced, audit.StoreStalled, audit.CleanupFailed, audit.DataLost,
		audit.JobFailed, audit.JobInterrupted, audit.JobMissed, audit.JobOverdue, EventsLost:
		return trouble.Warning
	case QuorumBack, audit.JobRecovered:
		return trouble.Resolved
	}
	return trouble.Info
}

// StandIn returns a message without the text of m, which has parts from apps and may be what the receiver refuses. If the
// receiver takes it, the receiver is not down, and m must no longer hold up the later messages.
func (m Message) StandIn() Message {
	about := ""
	if m.App != "" {
		about = " about " + string(m.App)
	}
	if m.Node != "" {
		about += " on " + string(m.Node)
	}
	command := "regent status --check"
	if m.Incident == "" {
		command = "regent events"
	}
	m.Text = fmt.Sprintf("the receiver has refused a message of the type %s%s. Run: %s", m.Type, about, command)
	m.Type = Refused
	m.ID += "-refused"
	return m
}

// lateAfter is the age from which a text says when it was made. A chat shows only when the text has arrived.
const lateAfter = 5 * time.Second

var levelWords = map[trouble.Severity]string{
	trouble.Critical: "CRITICAL, get up",
	trouble.Warning:  "WARNING, can wait until morning",
	trouble.Info:     "INFO, no hurry",
	trouble.Resolved: "OK",
}

// Notice returns the message as the receiver gets it now.
func (m Message) Notice(cluster, sender string, now time.Time, duplicate bool) Notice {
	n := Notice{
		Schema: 1, ID: m.ID, Incident: m.Incident, Level: m.Level, Cluster: cluster, Time: m.Time, Type: m.Type,
		App: m.App, Node: m.Node, From: m.From, Epoch: m.Epoch, Text: m.Text, Sender: sender, Duplicate: duplicate,
	}
	const textMax = 2048
	policy.ShortenTexts([]*string{&n.Text}, textMax)
	if now.Sub(m.Time) > lateAfter {
		cluster += ", at " + n.Time.Format(status.TimeFormat)
	}
	switch {
	case m.Incident == "":
		n.Text = fmt.Sprintf("Cluster %s: %s", cluster, n.Text)
	case m.Over:
		n.Level = trouble.Info
		n.Text = fmt.Sprintf("INFO, already over (cluster %s): %s", cluster, n.Text)
	default:
		n.Text = fmt.Sprintf("%s (cluster %s): %s", levelWords[m.Level], cluster, n.Text)
	}
	if duplicate {
		n.Text += " (from " + sender + ", possible duplicate)"
	}
	return n
}
