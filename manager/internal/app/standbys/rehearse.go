package standbys

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

// The owner's part of a rehearsal.

const (
	askMax    = time.Minute     // for an inspection
	returnMax = 2 * time.Minute // for a takeover that is refused for the moment. The start itself has its own limit
	newsMax   = 2 * time.Second // for the heartbeat that says what a reply has said
)

// lead is the rehearsal of one group on one standby.
type lead struct {
	*Standbys
	request rehearsal.Request
	app     *status.App // the first of the group, before the move
	group   []policy.App
	row     rehearsal.Row
}

// begin returns a lead if this node owns the app, and the app may be rehearsed.
func (s *Standbys) begin(ctx context.Context, name policy.App, r rehearsal.Request) (lead, error) {
	refuse := func(format string, args ...any) (lead, error) {
		return lead{}, service.Errorf(service.CodeRefused, format, args...)
	}
	d := s.Status(ctx)
	a := d.FindApp(name)
	if a == nil {
		return refuse("there is no app %q", name)
	} else if why := rehearsal.Refusal(&d, a, r.On); why != "" {
		return refuse("%s", why)
	} else if a.Node != s.Self {
		return refuse("%s runs on %s, so that node leads its rehearsal", name, a.Node)
	} else if err := s.Apps.CheckRestart(name); err != nil {
		return refuse("%s could not return to %s: %v", name, s.Self, err)
	}
	group := a.Group()
	s.fingerprint(ctx, group)
	return lead{Standbys: s, request: r, app: d.FindApp(group[0]), group: group}, nil
}

func (s *Standbys) plan(ctx context.Context, name policy.App, r rehearsal.Request) (rehearsal.Report, error) {
	l, err := s.begin(ctx, name, r)
	if err != nil {
		return rehearsal.Report{}, err
	}
	nodes := slices.DeleteFunc(rehearsal.Order(l.app), func(n node.Name) bool { return r.On != "" && n != r.On })
	return rehearsal.Report{Schema: status.Schema, App: name, Home: s.Self, Rows: async.Map(nodes, func(n node.Name) rehearsal.Row {
		l := l
		l.request.On = n
		if _, why := l.inspectStandby(ctx); why != "" {
			return rehearsal.Row{Node: n, Result: rehearsal.Skipped, Cause: why}
		}
		return rehearsal.Row{Node: n, Result: rehearsal.Planned, Notes: append(rehearsal.Differences(s.viewWithSettings(), l.group, n), rehearsal.Aftermath(l.app, n)...)}
	})}, nil
}

// rehearse tries one standby. If ctx ends, it only brings the app back.
func (s *Standbys) rehearse(ctx context.Context, name policy.App, r rehearsal.Request) (rehearsal.Report, error) {
	l, err := s.begin(ctx, name, r)
	if err != nil {
		return rehearsal.Report{}, err
	}
	if _, busy := s.leading.LoadOrStore(l.app.Name, true); busy {
		return rehearsal.Report{}, service.Errorf(service.CodeRefused, "%s is in another rehearsal", name)
	}
	defer s.leading.Delete(l.app.Name)
	s.Agent.Post(machine.Lent{App: l.app.Name, To: r.On})
	l.row = rehearsal.Row{Node: r.On, Result: rehearsal.Skipped}
	astray := l.run(ctx)
	s.Agent.Post(machine.Lent{App: l.app.Name, Ends: true})
	s.await(s.life, newsMax, func(d *status.Document) bool { return !cmp.Or(d.FindApp(l.app.Name), &status.App{}).Rehearsing })
	return rehearsal.Report{Schema: status.Schema, App: name, Home: s.Self, Rows: []rehearsal.Row{l.row}, Astray: astray}, nil
}

// run fills in the row, and returns why the app is not back.
func (l *lead) run(ctx context.Context) (astray string) {
	found, why := l.inspectStandby(ctx)
	if l.row.Cause = why; why != "" {
		return ""
	}
	before := l.connectAll(ctx, l.Self)
	for _, m := range l.members(l.group) {
		if err := m.StampDisks(ctx, l.Apps.Runners.Stamps); err != nil {
			l.row.Cause = fmt.Sprintf("%s can't stamp its disk, so the app might start on an older copy: %v", l.Self, err)
			return ""
		}
	}
	if ctx.Err() != nil {
		return ""
	}
	out := rehearsal.Leg{Group: l.group, To: l.request.On, After: l.app.Epoch, Checked: found.Checked}
	// The request outlives ctx. Otherwise nobody would know whether the move is still to come.
	asking, stopAsking := context.WithCancel(l.life)
	defer stopAsking()
	var refusal error
	gapBegan := l.watchGap()
	answered := async.Go(func() {
		refusal = l.Client.Do(asking, out.To, l.step(rehearsal.Request{Step: rehearsal.Start, Drained: l.request.Drained}), nil)
	})
	l.await(l.life, 0, func(d *status.Document) bool { return async.Closed(answered) || out.State(d) != rehearsal.Waiting })
	began := gapBegan()
	if async.Closed(answered) && refusal != nil && !l.await(l.life, newsMax, func(d *status.Document) bool { return !l.isUnmoved(d) }) {
		l.row.Cause = "it has not taken the app: " + reasonOf(refusal)
		return ""
	}
	result := l.try(ctx, out, before, began)
	gapBegan = l.watchGap()
	astray = l.takeBack(out)
	left := gapBegan()
	if l.row.Result == rehearsal.Passed {
		l.row.ReturnMS = time.Since(left).Milliseconds()
	} else if astray == "" {
		l.row.GapMS = time.Since(began).Milliseconds()
	}
	l.conclude(out, result)
	return astray
}

// watchGap is called before a move. The result tells when the app has stopped serving: now, unless it runs on during a copy.
func (l *lead) watchGap() (began func() time.Time) {
	served := time.Now()
	stop := async.Start(l.life, func(ctx context.Context) {
		for async.Sleep(ctx, lookEvery) {
			if runsDuringCopy(l.view(), l.group) {
				served = time.Now()
			}
		}
	})
	return func() time.Time {
		stop()
		return served
	}
}

func runsDuringCopy(d *status.Document, group []policy.App) bool {
	return !slices.ContainsFunc(group, func(name policy.App) bool {
		a := d.FindApp(name)
		return a == nil || a.State != status.AppRunning || a.CopyRound.ID == 0
	})
}

// isUnmoved reports whether the app still runs here as before, and no node has asked for it.
func (l *lead) isUnmoved(d *status.Document) bool {
	a := d.FindApp(l.app.Name)
	return a != nil && a.State == status.AppRunning && a.Node == l.Self && a.Epoch == l.app.Epoch && a.Next == ""
}

// inspectStandby returns why the standby must be skipped, or "".
func (l *lead) inspectStandby(ctx context.Context) (found rehearsal.Inspection, whySkip string) {
	a := l.app
	l.await(ctx, rehearsal.JoinMax, func(d *status.Document) bool {
		a = cmp.Or(d.FindApp(a.Name), a)
		return !rehearsal.IsJoining(a.Candidate(l.request.On))
	})
	if why := rehearsal.WhySkip(a, l.request); why != "" {
		return found, why
	}
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	err := l.Client.Call(ctx, l.request.On, l.step(rehearsal.Request{Step: rehearsal.Inspect}), &found)
	if err == nil && found.Problem == "" {
		found.Copy, err = l.findCopy(ctx)
	}
	if err != nil {
		return found, "it does not answer: " + reasonOf(err)
	}
	if why := found.WhySkip(); why != "" {
		return found, why
	}
	l.await(ctx, newsMax, func(d *status.Document) bool { // the inspection has renewed the fingerprints
		whySkip = rehearsal.Lack(d, l.group, l.request.On)
		return whySkip == ""
	})
	return found, whySkip
}

// findCopy returns a directory that the standby does not share with this node, or "".
func (l *lead) findCopy(ctx context.Context) (dir string, _ error) {
	random := make([]byte, rehearsal.TokenSize/2)
	_, _ = rand.Read(random) // can't fail
	token := hex.EncodeToString(random)
	defer l.marks(l.life, l.group, token, func(m storage.Mark) string {
		m.Remove(l.life)
		m.Name = answerTo(token)
		m.Remove(l.life)
		return ""
	})
	l.marks(ctx, l.group, token, func(m storage.Mark) string { m.Put(ctx); return "" })
	var theirs rehearsal.Inspection
	if err := l.Client.Call(ctx, l.request.On, l.step(rehearsal.Request{Step: rehearsal.Mark, Token: token}), &theirs); err != nil || theirs.Copy != "" {
		return theirs.Copy, err
	}
	return l.marks(ctx, l.group, answerTo(token), func(m storage.Mark) string { return m.Lacking(ctx) }), nil
}

func (l *lead) step(r rehearsal.Request) service.Request {
	return service.Request{Verb: service.VerbTakeover, App: l.app.Name, Rehearse: &r}
}

// try watches the app on the standby. A failure without a text means that the app has left it: see conclude.
func (l *lead) try(ctx context.Context, out rehearsal.Leg, before rehearsal.Ports, began time.Time) (result standby.Result) {
	l.row.Result = rehearsal.Failed
	state := l.awaitHealth(ctx, out)
	if state == rehearsal.Healthy {
		l.row.GapMS = time.Since(began).Milliseconds()
		steady := time.Now().Add(rehearsal.SteadyFor)
		lost := l.testPorts(ctx, out, before)
		if len(lost) == 0 {
			l.await(ctx, max(time.Until(steady), lookEvery), func(d *status.Document) bool { return out.State(d) != rehearsal.Healthy })
		}
		if state = out.State(l.view()); state == rehearsal.Healthy && len(lost) > 0 && ctx.Err() == nil {
			return standby.Result{Failure: "the app ran, but " + status.NoConnection(lost), Closed: true}
		} else if state == rehearsal.Starting && ctx.Err() == nil { // it may be about to fail with a better reason
			why := out.Unwell(l.view())
			if !l.await(ctx, newsMax, func(d *status.Document) bool { return out.State(d) > rehearsal.Healthy }) && ctx.Err() == nil {
				return standby.Result{Failure: why}
			}
			state = out.State(l.view())
		}
	}
	switch {
	case state == rehearsal.Stopped:
		l.row.Result, l.row.Cause = rehearsal.Interrupted, "somebody has stopped the app"
	case state == rehearsal.Elsewhere:
	case ctx.Err() != nil:
		l.row.Result = rehearsal.Interrupted
	case state == rehearsal.Healthy:
		l.row.Result = rehearsal.Passed
	default:
		return standby.Result{Failure: cmp.Or(out.Unwell(l.view()), "it has not taken the app")}
	}
	return standby.Result{}
}

// awaitHealth also returns if the app leaves the node. The node limits the start, so HealthMax counts only after that.
func (l *lead) awaitHealth(ctx context.Context, leg rehearsal.Leg) (state rehearsal.State) {
	var limit time.Time
	l.await(ctx, 0, func(d *status.Document) bool {
		state = leg.State(d)
		if a := d.FindApp(l.app.Name); limit.IsZero() || state == rehearsal.Starting && a.State == status.AppStarting {
			limit = time.Now().Add(rehearsal.HealthMax)
		}
		return state >= rehearsal.Healthy || leg.IsHopeless(d) || time.Now().After(limit)
	})
	return state
}

// testPorts returns the endpoints that fail the standby.
func (l *lead) testPorts(ctx context.Context, out rehearsal.Leg, before rehearsal.Ports) (lost []standby.Port) {
	for attempt := 1; ; attempt++ {
		next := time.Now().Add(time.Second)
		ports := l.connectAll(ctx, out.To)
		if lost = ports.Judge(&l.row, l.group, before, l.record, listed(l.app)); len(ports) == 0 && l.hasAddresses() {
			l.row.Notes = append(l.row.Notes, rehearsal.NoEndpoints)
		}
		if len(lost) == 0 || attempt == standby.Attempts || !async.Sleep(ctx, time.Until(next)) {
			return lost
		}
	}
}

func (l *lead) hasAddresses() bool {
	return slices.ContainsFunc(l.members(l.group), func(m member) bool { return len(m.FloatingIPs) > 0 })
}

// connectAll lets the other nodes connect to the app on its present owner. A node that does not answer has no say.
func (l *lead) connectAll(ctx context.Context, owner node.Name) rehearsal.Ports {
	ports := rehearsal.Ports{}
	if !l.hasAddresses() {
		return ports
	}
	ctx, cancel := context.WithTimeout(ctx, 3*standby.ConnectMax)
	defer cancel()
	nodes := rehearsal.Witnesses(l.view(), listed(l.app), owner)
	for i, found := range async.Map(nodes, func(n node.Name) (found rehearsal.Connections) {
		if n == l.Self {
			return l.connectToGroup(ctx, l.group)
		}
		_ = l.Client.Call(ctx, n, l.step(rehearsal.Request{Step: rehearsal.Connect}), &found)
		return found
	}) {
		ports.Add(nodes[i], found)
	}
	return ports
}

// takeBack returns why the app is not healthy on this node again, or "".
func (l *lead) takeBack(out rehearsal.Leg) (astray string) {
	home := rehearsal.Leg{Group: l.group, To: l.Self, After: l.app.Epoch, Checked: l.checked(l.group)}
	fail := func(why string) string {
		return fmt.Sprintf("%s is not back on %s: %s. See: regent why %[1]s", l.app.Name, l.Self, strings.TrimSuffix(why, "."))
	}
	for limit := time.Now().Add(returnMax); ; {
		if home.State(l.view()) == rehearsal.Stopped {
			return fail("somebody has stopped it")
		}
		err := l.Agent.Call(l.life, machine.Command{Verb: machine.VerbTakeover, App: l.app.Name, Returns: true})
		if errors.Is(err, machine.RefuseFailed) {
			l.note(l.Self, standby.Result{Failure: reasonOf(err)})
			return fail(reasonOf(err))
		} else if errors.Is(err, machine.RefuseOvertaken) && out.IsOnThirdNode(l.view()) {
			return fail(reasonOf(err))
		}
		if err == nil || errors.Is(err, machine.RefuseRunsHere) {
			l.await(l.life, newsMax, func(d *status.Document) bool { return home.State(d) != rehearsal.Elsewhere })
			if d := l.view(); l.isUnmoved(d) || home.State(d) != rehearsal.Waiting && l.awaitHealth(l.life, home) == rehearsal.Healthy {
				return ""
			} else if why := home.WhyLeft(l.view()); why != "" {
				l.note(l.Self, standby.Result{Failure: why})
				return fail(why)
			}
			if home.IsHopeless(l.view()) {
				return fmt.Sprintf("%s is back on %s, but %s. See: regent why %[1]s", l.app.Name, l.Self, home.Unwell(l.view()))
			}
			err = errors.New(cmp.Or(home.Unwell(l.view()), "it has moved again"))
		}
		if time.Now().After(limit) || !async.Sleep(l.life, retryPause) {
			return fail(reasonOf(err))
		}
	}
}

// conclude completes the row, and stores its result.
func (l *lead) conclude(out rehearsal.Leg, result standby.Result) {
	if l.row.Result == rehearsal.Failed && !result.Failed() {
		if !l.await(l.life, newsMax, func(d *status.Document) bool { result.Failure = out.WhyLeft(d); return result.Failed() }) {
			l.row.Result, l.row.Cause = rehearsal.Interrupted, "somebody has moved the app"
		}
	}
	l.row.Cause, l.row.Notes = cmp.Or(result.Failure, l.row.Cause), append(rehearsal.Differences(l.viewWithSettings(), l.group, out.To), l.row.Notes...)
	if l.row.Result != rehearsal.Interrupted {
		l.note(out.To, result)
	}
	why := result.Failure
	if earlier := l.app.Candidate(out.To); l.row.Result == rehearsal.Interrupted && earlier.Standing == status.StandingFailed {
		why = earlier.Error // the takeover has cleared that mark
	}
	if why != "" {
		ctx, cancel := context.WithTimeout(l.life, service.AskMax)
		defer cancel()
		_ = l.Client.Call(ctx, out.To, l.step(rehearsal.Request{Step: rehearsal.Fail, Why: why}), nil) // the node may be down
	}
}

func (l *lead) note(n node.Name, result standby.Result) {
	result.At = policy.TimeOf(time.Now())
	if err := l.change(l.life, l.app.Name, func(r standby.Record) standby.Record { return r.WithResult(n, result, listed(l.app)) }); err != nil {
		l.row.Notes = append(l.row.Notes, "the store has not taken this result: "+err.Error())
	}
}

// await reports whether the status comes to fit within the limit. 0 is no limit.
func (s *Standbys) await(ctx context.Context, limit time.Duration, fits func(*status.Document) bool) bool {
	for began := time.Now(); !fits(s.view()); {
		if limit > 0 && time.Since(began) > limit || !async.Sleep(ctx, lookEvery) {
			return false
		}
	}
	return true
}

// reasonOf returns the text of an error without the kind of a refusal.
func reasonOf(err error) string {
	text := err.Error()
	if e, ok := errors.AsType[*service.Error](err); ok {
		text = strings.TrimPrefix(text, string(e.Kind)+": ")
	} else if e, ok := errors.AsType[*machine.Refusal](err); ok {
		text = cmp.Or(e.Reason, text)
	}
	return status.OneLine(text)
}
