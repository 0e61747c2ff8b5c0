package web

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// The first page: all apps, each with its nodes in order of priority.

const (
	rowsMax  = 200 // on one page
	seatsMax = 5   // in one row; the app's page has all
)

type appsView struct {
	lastPicture
	Filter, By   string
	OnlyProblems bool
	Skip         int
	MayAct       bool

	Nodes          []status.Node
	Groups         []appGroup
	Total          int // apps that match
	Previous, Next string
	link           func(skip int) string
}

type appGroup struct {
	Title string
	Total int
	Rows  []appRow
}

type appRow struct {
	explain.Row
	More    int // seats that the row leaves out
	MayMove bool
}

func newAppsView(v *visit) view {
	q := v.request.URL.Query()
	skip, _ := strconv.Atoi(q.Get("skip"))
	link := func(skip int) string {
		q.Set("skip", strconv.Itoa(skip))
		return "/?" + q.Encode()
	}
	return &appsView{
		Filter: q.Get("q"), By: cmp.Or(q.Get("by"), explain.ByState), OnlyProblems: q.Has("problems"), Skip: max(skip, 0),
		MayAct: v.mayAct(), link: link,
	}
}

func (*appsView) head() head { return head{Template: "apps", Title: "Apps"} }

func (v *appsView) update(_ context.Context, p remote.Picture, _ bool) bool {
	if !v.isNew(p) {
		return false
	}
	rows := slices.DeleteFunc(slices.Clone(p.Rows), func(r explain.Row) bool {
		return !r.Matches(v.Filter) || v.OnlyProblems && r.Tone == explain.Normal
	})
	v.Nodes, v.Groups, v.Total, v.Previous, v.Next = p.KnownNodes(), nil, len(rows), "", ""
	i := 0
	for _, g := range explain.GroupRows(rows, v.By) {
		shown := appGroup{Title: g.Title, Total: len(g.Rows)}
		for _, r := range g.Rows {
			if i++; i > v.Skip && i-v.Skip <= rowsMax {
				shown.Rows = append(shown.Rows, newAppRow(r, v.MayAct && !p.Outdated && explain.MayMove(p.Document, r.App)))
			}
		}
		if len(shown.Rows) > 0 {
			v.Groups = append(v.Groups, shown)
		}
	}
	if v.Skip > 0 {
		v.Previous = v.link(max(v.Skip-rowsMax, 0))
	}
	if v.Total-v.Skip > rowsMax {
		v.Next = v.link(v.Skip + rowsMax)
	}
	return true
}

// Partners returns the other apps of the app's group.
func (r appRow) Partners() []policy.App {
	return slices.DeleteFunc(slices.Clone(r.Together), func(app policy.App) bool { return app == r.Name })
}

// newAppRow keeps the first seats, and also the owner and the next node.
func newAppRow(r explain.Row, mayMove bool) appRow {
	row := appRow{Row: r, MayMove: mayMove}
	row.Seats = nil
	for i, s := range r.Seats {
		if i < seatsMax || !r.Local() && (s.Owns || s.IsNext) {
			row.Seats = append(row.Seats, s)
		}
	}
	row.More = len(r.Seats) - len(row.Seats)
	return row
}

// lastPicture lets a view skip its work if nothing has changed.
type lastPicture struct {
	document *status.Document
	outdated bool
}

func (l *lastPicture) isNew(p remote.Picture) bool {
	now := lastPicture{p.Document, p.Outdated}
	defer func() { *l = now }()
	return *l != now
}

// nodesView lists the nodes, and what the loss of each would do.
type nodesView struct {
	lastPicture
	MayAct bool
	Nodes  []nodeRow
}

type nodeRow struct {
	*status.Node
	Voter  bool
	IfLost string
}

func newNodesView(v *visit) view { return &nodesView{MayAct: v.may(service.VerbDrain)} }

func (*nodesView) head() head { return head{Template: "nodes", Title: "Nodes"} }

func (v *nodesView) update(_ context.Context, p remote.Picture, _ bool) bool {
	if !v.isNew(p) {
		return false
	}
	v.Nodes = nil
	for _, n := range p.KnownNodes() {
		v.Nodes = append(v.Nodes, nodeRow{&n, slices.Contains(p.Quorum.Voters, n.Name), explain.IfLost(p.Document, n.Name)})
	}
	slices.SortStableFunc(v.Nodes, func(a, b nodeRow) int { return explain.NodeTone(a.Node).Compare(explain.NodeTone(b.Node)) })
	return true
}
