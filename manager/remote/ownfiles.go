package remote

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Without a quorum, the history comes from the files of the nodes that answer.

const (
	olderPagesMax = 500 * time.Millisecond // after this time the client asks for no older events
	pageWaitMax   = time.Second            // timeout of one request for events
)

// ownFile is what one node has sent from one of its files.
type ownFile struct {
	node   node.Name
	source audit.Source
	events []audit.Event
	cut    bool // older events were left out
	err    error
}

// HistoryFromNodes reads the given sources of all nodes that are up. The events may contain repeats.
func (c Client) HistoryFromNodes(ctx context.Context, doc *status.Document, f kv.EventFilter, sources ...audit.Source) ([]audit.Event, *audit.Missing) {
	var files []*ownFile
	silent := doc.Quorum.Down()
	for _, n := range doc.Nodes {
		if !n.State.Alive() && n.Name != doc.Node {
			silent = append(silent, n.Name)
			continue
		}
		for _, source := range sources {
			files = append(files, &ownFile{node: n.Name, source: source})
		}
	}
	async.Each(files, func(_ int, file *ownFile) { c.readOwnFile(ctx, file, f.Since) })
	var events []audit.Event
	for _, file := range files {
		events = append(events, file.events...)
	}
	return slices.DeleteFunc(events, func(e audit.Event) bool { return !f.Match(e) || e.Time.Before(f.Since) }), describeMissing(files, silent)
}

// readOwnFile reads the newest events first, so that a long history does not delay the answer.
func (c Client) readOwnFile(ctx context.Context, file *ownFile, since time.Time) {
	query := audit.PageQuery{Source: file.source}
	for began := time.Now(); ; {
		var page audit.Page
		attempt, cancel := context.WithTimeout(ctx, pageWaitMax)
		file.err = c.Service.Call(attempt, file.node, service.Request{Verb: service.VerbStatus, History: &query}, &page)
		cancel()
		file.events = append(file.events, page.Events...)
		wanted := slices.ContainsFunc(page.Events, func(e audit.Event) bool { return !e.Time.Before(since) })
		if file.err != nil || page.Before == 0 || !wanted {
			break
		}
		if file.cut = time.Since(began) > olderPagesMax; file.cut {
			break
		}
		query.Before = page.Before
	}
	slices.Reverse(file.events)
}

// describeMissing says where the events come from, and which may be missing.
func describeMissing(files []*ownFile, silent []node.Name) *audit.Missing {
	var read []node.Name
	var cutAt time.Time
	hasCopy := false
	for _, f := range files {
		if f.err != nil {
			silent = append(silent, f.node)
		}
		if f.err == nil || len(f.events) > 0 {
			read = append(read, f.node)
		}
		if f.cut && f.events[0].Time.After(cutAt) {
			cutAt = f.events[0].Time
		}
		hasCopy = hasCopy || f.source == audit.FromCopy && len(f.events) > 0
	}
	sorted := func(names []node.Name) []node.Name {
		slices.Sort(names)
		return append([]node.Name{}, slices.Compact(names)...)
	}
	read, silent = sorted(read), sorted(silent)
	text := []string{"no quorum: the history comes from the files of " + status.Join(read, ", ")}
	if len(read) == 0 {
		text[0] = "no quorum, and no node has sent its own files. The whole history is missing"
	}
	if len(silent) > 0 {
		text = append(text, "Events of "+status.Join(silent, ", ")+" may be missing")
	}
	if len(read) > 0 && !hasCopy {
		text = append(text, "The events from before the quorum was lost are missing: no voter has sent its replica")
	} else if !cutAt.IsZero() {
		text = append(text, fmt.Sprintf("Events before %s are missing: reading them would take too long", cutAt.UTC().Format(time.RFC3339)))
	}
	if len(read) > 0 {
		text = append(text, "The death of a node is recorded only when the quorum is back")
	}
	return &audit.Missing{Text: strings.Join(text, ". "), Nodes: silent}
}
