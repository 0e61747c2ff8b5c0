package web

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// The history, newest first.

const (
	eventsMax   = 100 // on one page
	eventsAfter = 20  // a link to one event also shows this many later events
)

type eventsView struct {
	client remote.Client
	query  url.Values
	filter kv.EventFilter
	before uint64

	Types   []audit.EventType
	Error   string   // in the filter
	Choices []choice // the nodes that the filter may mean, if there are several
	At      uint64   // the event that a link points to
	Events  []audit.Event
	Missing string
	Older   string
	loaded  bool
}

type choice struct {
	Node node.Name
	Link string
}

func newEventsView(v *visit) view {
	q := v.request.URL.Query()
	e := &eventsView{client: v.client(v.request), query: q, Types: audit.EventTypes}
	e.filter = kv.EventFilter{App: policy.App(e.Field("app")), Node: node.Name(e.Field("node"))}
	if kind := e.Field("kind"); kind != "" {
		e.filter.Types = []audit.EventType{audit.EventType(kind)}
	}
	e.filter.Since, e.filter.Until = e.parseTime("since"), e.parseTime("until")
	e.before, _ = strconv.ParseUint(q.Get("before"), 10, 63)
	if e.At, _ = strconv.ParseUint(q.Get("at"), 10, 63); e.At != 0 {
		e.before = e.At + eventsAfter + 1
	}
	return e
}

// Field returns a value of the filter as the person has typed it.
func (v *eventsView) Field(name string) string { return strings.TrimSpace(v.query.Get(name)) }

// Past reports whether the page leaves out the newest events.
func (v *eventsView) Past() bool { return v.before != 0 }

// parseTime accepts a time in the server's zone, one with a zone, or how long ago.
func (v *eventsView) parseTime(field string) time.Time {
	text := v.Field(field)
	if text == "" {
		return time.Time{}
	}
	if ago, err := parseDuration(text); err == nil {
		return time.Now().Add(-min(ago, time.Since(time.Unix(1, 0))))
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil && t.Year() > 1970 && t.Year() < 2200 {
			return t
		}
	}
	v.Error = fmt.Sprintf("%q is not a time. Write how long ago, such as 2h or 7d, or a time such as %s.", text, time.Now().Format("2006-01-02 15:04"))
	return time.Time{}
}

// parseDuration also accepts whole days, such as 7d.
func parseDuration(text string) (time.Duration, error) {
	if number, ok := strings.CutSuffix(text, "d"); ok {
		days, err := strconv.ParseUint(number, 10, 14)
		return time.Duration(days) * 24 * time.Hour, err
	}
	return time.ParseDuration(text)
}

func (*eventsView) head() head { return head{Template: "events", Title: "Events"} }

func (v *eventsView) update(ctx context.Context, p remote.Picture, news bool) bool {
	if v.Error != "" || v.Missing == "" && (!news || v.loaded && v.Past()) {
		return false
	}
	if !v.findNode(p) {
		return true
	}
	events := v.client.Events(ctx, p, v.filter, v.before, eventsMax)
	if v.Missing = events.Missing; v.Missing != "" && len(events.List) == 0 {
		return true // the old events are better than none
	}
	v.Events, v.Older, v.loaded = events.List, "", true
	slices.Reverse(v.Events)
	if events.Older != 0 {
		v.query.Del("at")
		v.query.Set("before", fmt.Sprint(events.Older))
		v.Older = "/events?" + v.query.Encode()
	}
	return true
}

// findNode completes a part of a node's name. A whole name stays, because the history also has nodes that are forgotten.
// The result is false if the part fits several nodes.
func (v *eventsView) findNode(p remote.Picture) bool {
	part := v.Field("node")
	if _, err := node.Parse(part); part == "" || err == nil {
		return true
	}
	v.Choices = nil
	for _, n := range p.KnownNodes() {
		if strings.Contains(strings.ToLower(string(n.Name)), strings.ToLower(part)) {
			query := maps.Clone(v.query)
			query.Set("node", string(n.Name))
			v.Choices = append(v.Choices, choice{n.Name, "/events?" + query.Encode()})
		}
	}
	if len(v.Choices) == 1 {
		v.filter.Node = v.Choices[0].Node
		v.Choices = nil
	}
	return len(v.Choices) == 0
}

// Lost reports whether a link points to an event that the page can't show.
func (v *eventsView) Lost() bool {
	return v.At != 0 && !slices.ContainsFunc(v.Events, func(e audit.Event) bool { return e.Seq == v.At })
}
