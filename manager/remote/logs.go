package remote

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	tailLines    = 100
	tailNodesMax = 8
	lineMax      = 500 // bytes
)

// LogTail has the last lines of an app from all its nodes. However fast the app writes, an update reads only these lines.
// The zero LogTail is ready to use.
type LogTail struct {
	Lines    []policy.Line // oldest first, without control characters
	Warnings []string      // why lines are missing

	nodes map[node.Name]*policy.LogPage
}

// Update asks the nodes that run the app. If all is true, it also asks those that may have run it before. It reports whether
// anything has changed.
func (t *LogTail) Update(ctx context.Context, c Client, d *status.Document, a *status.App, all bool) bool {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	if t.nodes == nil {
		t.nodes = map[node.Name]*policy.LogPage{}
	}
	var asking sync.WaitGroup
	for _, n := range logNodes(a, all) {
		page := cmp.Or(t.nodes[n], &policy.LogPage{})
		if t.nodes[n] = page; d.FindNode(n).State.Alive() {
			asking.Go(func() { c.readTail(ctx, n, a.Name, page) })
		} else {
			page.Warning = "the node is down, so its lines may be missing"
		}
	}
	asking.Wait()
	var lines []policy.Line
	var warnings []string
	for _, n := range slices.Sorted(maps.Keys(t.nodes)) {
		if lines = append(lines, t.nodes[n].Lines...); t.nodes[n].Warning != "" {
			warnings = append(warnings, status.OneLine(fmt.Sprintf("%s: %s", n, t.nodes[n].Warning)))
		}
	}
	slices.SortStableFunc(lines, a.CompareLines)
	lines = lines[max(len(lines)-tailLines, 0):]
	changed := !slices.Equal(lines, t.Lines) || !slices.Equal(warnings, t.Warnings)
	t.Lines, t.Warnings = lines, warnings
	return changed
}

// logNodes returns the nodes that are most likely to have the app's last lines.
func logNodes(a *status.App, all bool) (nodes []node.Name) {
	likely := slices.Clone(a.Hosts())
	if all {
		if likely = append(likely, a.From); a.LastExit != nil {
			likely = append(likely, a.LastExit.Node)
		}
		likely = slices.Concat(likely, a.DownOn, a.StartedOn, slices.Concat(a.Nodes...))
	}
	for _, n := range likely {
		if n != "" && !slices.Contains(nodes, n) && len(nodes) < tailNodesMax {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// readTail replaces the lines of one node, if its log has grown.
func (c Client) readTail(ctx context.Context, n node.Name, app policy.App, tail *policy.LogPage) {
	read := func(q policy.LogQuery) (page policy.LogPage, ok bool) {
		err := c.Service.Call(ctx, n, service.Request{Verb: service.VerbLogs, App: app, LogQuery: q}, &page)
		if tail.Warning = page.Warning; err != nil {
			tail.Warning = "lines are missing: " + err.Error()
		}
		return page, err == nil
	}
	if page, ok := read(policy.LogQuery{Tail: new(0)}); !ok || page.End == tail.End {
		return
	}
	page, ok := read(policy.LogQuery{Tail: new(tailLines)})
	lines, end := page.Lines, page.End
	for ok && page.Next < min(end, page.End) {
		page, ok = read(policy.LogQuery{From: page.Next})
		lines = append(lines, page.Lines...)
	}
	if !ok {
		return
	}
	for i := range lines {
		lines[i].Text = status.PlainText(cutLine(lines[i].Text))
	}
	tail.Lines, tail.End = lines, end
}

// cutLine cuts a long line between two characters.
func cutLine(text string) string {
	if len(text) <= lineMax {
		return text
	}
	end := lineMax
	for end > lineMax-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "…"
}
