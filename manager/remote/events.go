package remote

import (
	"context"
	"slices"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
)

// Events is a part of the history.
type Events struct {
	List    []audit.Event // oldest first
	Older   uint64        // for the next call of Client.Events; 0: there are no older events
	Missing string        // which events may be missing, and why
}

// eventsMax limits the wait for the history. The rest of a page is useful without it.
const eventsMax = 3 * time.Second

// Events returns the newest events before a sequence; see kv.History.Newest. Without a quorum it asks the nodes for their files.
func (c Client) Events(ctx context.Context, p Picture, f kv.EventFilter, before uint64, limit int) Events {
	ctx, cancel := context.WithTimeout(ctx, eventsMax)
	defer cancel()
	if p.Outdated {
		return Events{Missing: "the history can't be read, because the cluster does not answer"}
	}
	if p.Quorum.OK {
		list, older, err := c.History().Newest(ctx, f, before, limit)
		if err != nil {
			return Events{Missing: "the history can't be read: " + err.Error()}
		}
		return Events{List: audit.Timeline(list), Older: older}
	}
	list, missing := c.HistoryFromNodes(ctx, p.Document, f, audit.FromCopy, audit.FromJournal)
	list = slices.DeleteFunc(audit.Timeline(list), func(e audit.Event) bool {
		return before != 0 && (e.Seq == 0 || e.Seq >= before) || !f.Until.IsZero() && e.Time.After(f.Until)
	})
	events := Events{List: list[max(len(list)-limit, 0):], Missing: missing.Text}
	if len(list) > limit {
		events.Older = events.List[0].Seq
	}
	return events
}

// AppEvents returns the newest events of an app, and the events about the nodes that it has failed over from.
func (c Client) AppEvents(ctx context.Context, p Picture, app policy.App) Events {
	const appEventsMax, nodeEventsMax, nodesMax = 150, 100, 8
	if !p.Quorum.OK {
		return c.Events(ctx, p, kv.EventFilter{App: app, WithNodes: true}, 0, appEventsMax+nodeEventsMax)
	}
	events := c.Events(ctx, p, kv.EventFilter{App: app}, 0, appEventsMax)
	if events.Older != 0 { // restarts may have pushed all moves out
		const claimsMax = 12
		claims := c.Events(ctx, p, kv.EventFilter{App: app, Types: []audit.EventType{audit.Claimed}}, events.Older, claimsMax)
		events.List = audit.Timeline(append(claims.List, events.List...))
	}
	var lost []node.Name
	for _, m := range slices.Backward(explain.Moves(events.List, app)) {
		if from := m.Claim.From; from != "" && !slices.Contains(lost, from) && len(lost) < nodesMax {
			lost = append(lost, from)
			f := kv.EventFilter{Node: from, WithoutApp: true, Since: events.List[0].Time.Add(-time.Minute)}
			events.List = append(events.List, c.Events(ctx, p, f, 0, nodeEventsMax).List...)
		}
	}
	events.List = audit.Timeline(events.List)
	return events
}
