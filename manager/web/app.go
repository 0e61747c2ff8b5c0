package web

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// The page of one app: why it runs where it does, what could happen next, what has happened, and its output.

const movesMax = 12

type appView struct {
	lastPicture
	visit *visit
	Name  policy.App

	Row     *explain.Row // nil: there is no such app
	Why     explain.Why
	Offers  []Offer
	Nodes   []appNode
	Moves   []explain.Move // oldest first
	Lanes   []node.Name    // the nodes of Moves
	Missing string
	MayRead bool
	Log     remote.LogTail

	Excerpts []string // the lines of Log that explain Why

	known    []explain.Move // from the history
	lastLine time.Time      // when the log last changed
}

// appNode is a node of the app's list, or another node whose loss would hit the app.
type appNode struct {
	Name     node.Name
	Standing string
	Past     string
	Owns     bool
	Unable   bool
	IfLost   string
	Offers   []Offer
}

func newAppView(v *visit) view {
	return &appView{visit: v, Name: policy.App(v.request.PathValue("app")), MayRead: v.may(service.VerbLogs)}
}

func (v *appView) head() head {
	return head{Template: "app", Title: string(v.Name), Quick: time.Since(v.lastLine) < ageEvery, NotFound: v.Row == nil}
}

func (v *appView) update(ctx context.Context, p remote.Picture, news bool) bool {
	changed := v.isNew(p)
	if changed {
		v.describe(p)
	}
	if v.Row == nil {
		return changed
	}
	c := v.visit.client(v.visit.request)
	if news || v.Missing != "" {
		events := c.AppEvents(ctx, p, v.Name)
		if v.Missing = events.Missing; len(events.List) > 0 || v.Missing == "" { // otherwise the old moves are better than none
			v.known = explain.Moves(events.List, v.Name)
		}
		changed = true
	}
	v.setMoves(withNewest(v.known, v.Row.App))
	if v.MayRead && !v.Row.Singleton && !p.Outdated && v.Log.Update(ctx, c, p.Document, v.Row.App, news) {
		changed, v.lastLine = true, time.Now()
	}
	if v.MayRead && !p.Outdated {
		lines := c.Excerpts(ctx, p.Document, explain.ExcerptsOfWhy(v.Row.App)).Lines()
		changed = changed || !slices.Equal(lines, v.Excerpts)
		v.Excerpts = lines
	}
	return changed
}

func (v *appView) setMoves(moves []explain.Move) {
	v.Moves, v.Lanes = moves[max(len(moves)-movesMax, 0):], nil
	for _, m := range v.Moves {
		v.Lanes = append(v.Lanes, m.Claim.Node)
	}
	v.Lanes = slices.Compact(slices.Sorted(slices.Values(v.Lanes)))
}

// refusal is one reason why some buttons are grey.
type refusal struct {
	labels []string
	Reason string
}

// Subject begins the sentence, as in "Stop and Pause are".
func (r refusal) Subject() string {
	last := len(r.labels) - 1
	if last == 0 {
		return r.labels[0] + " is"
	}
	return strings.Join(r.labels[:last], ", ") + " and " + r.labels[last] + " are"
}

// Refusals names each reason once.
func (v *appView) Refusals() (all []refusal) {
	for _, o := range v.Offers {
		isObvious := o.Label == "Start" && v.Row.State == status.AppRunning
		if o.Refusal == "" || isObvious {
			continue
		}
		i := slices.IndexFunc(all, func(r refusal) bool { return r.Reason == o.Refusal })
		if i < 0 {
			i = len(all)
			all = append(all, refusal{Reason: o.Refusal})
		}
		all[i].labels = append(all[i].labels, o.Label)
	}
	return all
}

// MayMove reports whether a forecast has times.
func (v *appView) MayMove() bool {
	return slices.ContainsFunc(v.Row.Seats, func(s explain.Seat) bool { return s.IsNext })
}

// Ending says how an epoch has gone.
func (v *appView) Ending(m explain.Move) explain.Ending { return m.Ending(v.Row.App) }

// EndsWith reports whether a singleton has run nowhere since this move's run. The history may lack that end: a lost machine writes nothing.
func (v *appView) EndsWith(m explain.Move) bool {
	return v.Row.Singleton && v.Row.State != status.AppRunning && m.Claim.Epoch == v.Moves[len(v.Moves)-1].Claim.Epoch
}

// NewestMoves returns the moves, newest first.
func (v *appView) NewestMoves() []explain.Move {
	moves := slices.Clone(v.Moves)
	slices.Reverse(moves)
	return moves
}

func (v *appView) describe(p remote.Picture) {
	v.Row, v.Offers, v.Nodes = nil, nil, nil
	i := slices.IndexFunc(p.Rows, func(r explain.Row) bool { return r.Name == v.Name })
	if i < 0 {
		return
	}
	v.Row = &p.Rows[i]
	a, mayAct := v.Row.App, v.visit.mayAct() && !v.Row.Singleton
	v.Why = explain.WhyOf(p.Document, a)
	if mayAct {
		v.Offers = []Offer{offer(p, "Start", "start", a, ""), offer(p, "Restart", "restart", a, ""), offer(p, "Stop", "stop", a, ""), offer(p, "Pause", "pause", a, "")}
		v.Offers = append(v.Offers, offer(p, "Reset", "reset", a, ""))
		if a.Job != nil {
			v.Offers = slices.Insert(v.Offers, 0, offer(p, "Run now", "trigger", a, ""))
		}
		if resume := offer(p, "Resume", "resume", a, ""); resume.Refusal == "" {
			v.Offers = append(v.Offers, resume)
		}
	}
	for _, c := range v.Why.Candidates {
		row := appNode{Name: c.Node, Standing: c.Text, Past: c.Past, Owns: slices.Contains(a.RunsOn(), c.Node), Unable: c.Standing.Unable()}
		row.IfLost, _ = ifLost(p, a, c.Node)
		if mayAct {
			row.Offers = offersOn(p, a, c.Candidate)
		}
		v.Nodes = append(v.Nodes, row)
	}
	for _, n := range p.Nodes {
		if slices.ContainsFunc(v.Nodes, func(listed appNode) bool { return listed.Name == n.Name }) {
			continue
		}
		if text, hits := ifLost(p, a, n.Name); slices.Contains(a.RunsOn(), n.Name) {
			v.Nodes = append(v.Nodes, appNode{Name: n.Name, Standing: "runs it", Owns: true, IfLost: text})
		} else if slices.Contains(a.DownOn, n.Name) {
			row := appNode{Name: n.Name, Standing: "should run it, but does not", Unable: true}
			if mayAct {
				row.Offers = []Offer{offer(p, "Start here", "start", a, n.Name)}
			}
			v.Nodes = append(v.Nodes, row)
		} else if hits {
			v.Nodes = append(v.Nodes, appNode{Name: n.Name, Standing: "not in the list", IfLost: text})
		}
	}
}

// offersOn returns the move to a node, and the step that makes the node able to run the app.
func offersOn(p remote.Picture, a *status.App, c status.Candidate) (offers []Offer) {
	if c.Node != a.Node && a.Follows == "" {
		offers = append(offers, offer(p, "Move here", "takeover", a, c.Node))
	}
	var repair Offer
	switch {
	case c.Standing == status.StandingDenied:
		repair = offer(p, "Permit", "permit", a, c.Node)
	case c.Standing == status.StandingUnstarted && a.State != status.AppStopped:
		repair = offer(p, "Start here", "start", a, c.Node)
	case c.Standing == status.StandingDrained:
		repair = Offer{Label: "Undrain", Link: doLink("undrain", "", c.Node)}
	case explain.AwaitsAcceptance(a, c):
		repair = offer(p, "Accept its data", "accept", a, c.Node)
	}
	if repair.Link != "" && repair.Refusal == "" {
		offers = append(offers, repair)
	}
	return offers
}

// ifLost says what would happen to the app if a node went down, and whether that is worse than now.
func ifLost(p remote.Picture, a *status.App, n node.Name) (text string, hits bool) {
	if !p.FindNode(n).State.Alive() || a.Singleton || !p.Quorum.OK {
		return "", false
	}
	f := explain.ForecastFor(p.Document, a, n)
	return f.Sentence(), f.Fate == explain.FateHomeless && explain.QuorumLoss(p.Document, n) != ""
}

// Offer is an action as a button. If Refusal is set, the button is grey, and leads to the reason.
type Offer struct{ Label, Link, Refusal string }

func offer(p remote.Picture, label, verb string, a *status.App, n node.Name) Offer {
	preview := p.Preview(normalized(explain.Action{Verb: verb, App: a.Name, Node: n}))
	return Offer{Label: label, Link: doLink(verb, a.Name, n), Refusal: preview.Refusal}
}

// withNewest adds the app's present epoch, if the history lacks it. That move has no steps.
func withNewest(moves []explain.Move, a *status.App) []explain.Move {
	if a.Node == "" || len(moves) > 0 && moves[len(moves)-1].Claim.Epoch >= a.Epoch {
		return moves
	}
	claim := audit.Event{Type: audit.Claimed, App: a.Name, Node: a.Node, Epoch: a.Epoch, Time: a.Since.UTC()}
	return append(slices.Clip(moves), explain.Move{Claim: claim, Reason: "the recent history has no steps of this move"})
}
