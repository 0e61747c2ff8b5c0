package remote

import (
	"context"
	"slices"
	"strings"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// logOnNode is the log of one app on one node.
type logOnNode struct {
	app  policy.App
	node node.Name
}

// Excerpts fetches excerpts from the apps' logs, within service.AskMax. Call it only for a person who may read logs: the servers
// would drop the requests of a viewer in silence. It leaves out what a node does not send, because an excerpt only adds to an answer.
func (c Client) Excerpts(ctx context.Context, d *status.Document, wanted []explain.WantedExcerpt) (found explain.Excerpts) {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	var logs []logOnNode
	for _, w := range wanted {
		answers := d.FindNode(w.Node).State.Alive() && !d.Suspects(w.Node)
		if l := (logOnNode{w.App, w.Node}); answers && !slices.Contains(logs, l) {
			logs = append(logs, l)
		}
	}
	pages := async.Map(logs, func(l logOnNode) *policy.LogPage { return c.readPage(ctx, l, policy.LogQuery{Excerpts: true}) })
	for _, w := range wanted {
		at := slices.Index(logs, logOnNode{w.App, w.Node})
		if at < 0 || pages[at] == nil {
			continue
		}
		lines := pages[at].Lines
		if i := slices.IndexFunc(lines, func(l policy.Line) bool { return l.Stream == string(w.Kind) && w.Covers(l) }); i >= 0 {
			found = found.With(w, lines[i].Text)
		} else if !w.Until.IsZero() {
			found = found.With(w, c.endOfRun(ctx, w))
		}
	}
	return found
}

// endOfRun reads the last lines of a job from the files. A run that can't be killed has no excerpt yet, and the
// result of a run outlasts a restart of the node.
func (c Client) endOfRun(ctx context.Context, w explain.WantedExcerpt) string {
	const linesMax, marks, charactersMax = 5, 2, 150
	page := c.readPage(ctx, logOnNode{w.App, w.Node}, policy.LogQuery{Tail: new(linesMax + marks), Since: w.Since})
	if page == nil {
		return ""
	}
	var texts []string
	for _, l := range page.Lines {
		if text := []rune(status.OneLine(l.Text)); w.Covers(l) && len(text) > 0 && (l.Stream == "stdout" || l.Stream == "stderr") {
			texts = append(texts, string(text[:min(len(text), charactersMax)]))
		}
	}
	return strings.Join(texts[max(len(texts)-linesMax, 0):], " | ")
}

// readPage returns nil after an error.
func (c Client) readPage(ctx context.Context, l logOnNode, q policy.LogQuery) *policy.LogPage {
	var page policy.LogPage
	if c.Service.Call(ctx, l.node, service.Request{Verb: service.VerbLogs, App: l.app, LogQuery: q}, &page) != nil {
		return nil
	}
	return &page
}
