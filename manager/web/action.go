package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
)

// An action has three steps: a preview, the confirmation, and a page with its progress. The confirmation carries a hash of the
// preview. So if another operator was quicker, nothing happens, and the person sees the new preview.

// confirmView shows what an action will do. Live updates leave it alone, so that it does not change under the reader's finger.
type confirmView struct {
	explain.Action
	Preview remote.Preview
	Seal    string
	Time    string // the field "for", as the person has typed it
	With    string // a flag of the command line, without its dashes
	Error   string // why the confirmation was refused
	denied  string
}

func newConfirmView(v *visit) view { return readAction(v) }

func readAction(v *visit) *confirmView {
	field := func(name string) string { return strings.TrimSpace(v.request.FormValue(name)) }
	c := &confirmView{Time: field("for"), With: field("with")}
	c.Action = explain.Action{Verb: field("do"), App: policy.App(field("app")), Node: node.Name(field("node")), Reason: field("reason")}
	c.LoseData = v.request.PostFormValue("lose_data") == "true"
	switch c.Verb + " " + c.With {
	case "reset accept-settings":
		c.AcceptSettings = true
	case "reset forget-ports":
		c.ForgetPorts = true
	case "stop group":
		c.Group = true
	case "drain force":
		c.Force = true
	}
	c.Action = normalized(c.Action)
	if c.Time != "" {
		var err error
		if c.For, err = parseDuration(c.Time); err != nil || c.For < time.Second {
			c.Error = fmt.Sprintf("%q is not a duration of at least a second. Write, for example, 30m or 2h", c.Time)
		}
	}
	if !v.mayAct() {
		c.denied = fmt.Sprintf("%s has the role %s, which may only read. Actions need the role operator", v.Name, v.role)
	} else if c.Verb == service.VerbForget && !v.may(service.VerbForget) {
		c.denied = fmt.Sprintf("%s has the role %s. This action needs the role admin", v.Name, v.role)
	}
	return c
}

// normalized gives the one node of a link or a form the meaning that it has for the verb.
func normalized(a explain.Action) explain.Action {
	a.Permitted = a.Verb == service.VerbPermit // no advice takes a permission away
	if a.Verb == service.VerbStart {
		a.On = a.Node
	}
	return a
}

// Link returns the URL of the preview.
func (v *confirmView) Link() string {
	link := doLink(v.Verb, v.App, v.Node)
	if v.With != "" {
		link += "&with=" + url.QueryEscape(v.With)
	}
	return link
}

func (v *confirmView) head() head { return head{Template: "confirm", Title: v.Preview.Title} }

func (v *confirmView) update(_ context.Context, p remote.Picture, _ bool) bool {
	if v.Seal == "" {
		v.Preview = p.Preview(v.Action)
		v.Seal = v.Preview.Seal()
		if v.denied != "" {
			v.Preview.Refusal = v.denied
			v.Preview.Steps = nil
		}
	}
	return false
}

// leadToMove answers a moveLink with the preview of that move.
func leadToMove(w http.ResponseWriter, v *visit) {
	link := doLink(service.VerbTakeover, v.request.PathValue("app"), v.request.PathValue("node"))
	http.Redirect(w, v.request, link, http.StatusSeeOther)
}

// act answers the confirmation.
func (p *Page) act(w http.ResponseWriter, v *visit) {
	c, client := readAction(v), v.client(v.request)
	code := http.StatusConflict
	switch {
	case c.denied != "":
		code = http.StatusForbidden
	case c.Error != "":
		code = http.StatusBadRequest
	default:
		seal := v.request.PostFormValue("seen")
		a := p.actions.running(v.Visitor, seal) // a double click
		var err error
		if a == nil {
			var order *remote.Confirmed
			if order, err = client.Confirm(v.request.Context(), c.Action, seal); err == nil {
				a, err = p.actions.start(v.Visitor, c.Action, order)
			}
		}
		if err == nil {
			http.Redirect(w, v.request, "/actions/"+a.id, http.StatusSeeOther)
			return
		}
		c.Error = err.Error()
	}
	p.show(w, v, code, c)
}

const (
	runningMax    = 16  // actions that wait for their result
	rememberedMax = 100 // all actions
)

// actions are the last confirmed actions, the oldest first. They continue if the browser goes away.
type actions struct {
	mu      sync.Mutex
	all     []*action
	closed  bool
	workers sync.WaitGroup
}

type action struct {
	explain.Action
	Preview remote.Preview
	Began   time.Time

	id      string
	by      *Visitor
	order   *remote.Confirmed
	cancel  context.CancelFunc
	done    atomic.Bool
	ended   time.Time // set before done, like outcome and err
	outcome remote.Outcome
	err     error

	final atomic.Pointer[remote.Sequel] // kept, because the status has only the latest exit and the latest runs
}

// sequel says what has become of an action that has succeeded.
func (a *action) sequel(ctx context.Context, w *remote.Watcher, p remote.Picture) remote.Sequel {
	if final := a.final.Load(); final != nil {
		return *final
	}
	if p.Taken.Before(a.ended.Add(clockSlack)) { // the picture may be from before the action
		p = w.Look(ctx, time.Since(a.ended))
	}
	if p.Outdated {
		return remote.Sequel{Pending: true, Text: "the cluster has taken the command, but does not answer now"}
	}
	s := a.order.Sequel(p.Document)
	if s.Final() {
		a.final.Store(&s)
	}
	return s
}

func (a *action) isDone() bool { return a.done.Load() }

func (as *actions) find(is func(*action) bool) *action {
	as.mu.Lock()
	defer as.mu.Unlock()
	if i := slices.IndexFunc(as.all, is); i >= 0 {
		return as.all[i]
	}
	return nil
}

func (as *actions) running(by *Visitor, seal string) *action {
	return as.find(func(a *action) bool { return a.by == by && !a.isDone() && a.Preview.Seal() == seal })
}

func (as *actions) start(by *Visitor, what explain.Action, order *remote.Confirmed) (*action, error) {
	as.mu.Lock()
	defer as.mu.Unlock()
	for _, a := range as.all { // the second of a double click may have passed running() while the first was being confirmed
		if a.by == by && !a.isDone() && a.Preview.Seal() == order.Preview.Seal() {
			return a, nil
		}
	}
	if as.closed || len(slices.DeleteFunc(slices.Clone(as.all), (*action).isDone)) >= runningMax {
		return nil, errors.New("too many actions still wait for their result, so nothing was done. Try again later")
	}
	if len(as.all) >= rememberedMax {
		i := slices.IndexFunc(as.all, (*action).isDone)
		as.all = slices.Delete(as.all, i, i+1)
	}
	ctx, cancel := context.WithCancel(context.Background())
	a := &action{Action: what, Preview: order.Preview, Began: time.Now(), id: strings.ToLower(rand.Text()[:12]), by: by, order: order, cancel: cancel}
	as.all = append(as.all, a)
	as.workers.Go(func() {
		defer cancel()
		a.outcome, a.err = order.Do(ctx)
		a.ended = time.Now()
		a.done.Store(true)
	})
	return a, nil
}

func (as *actions) close() {
	as.mu.Lock()
	as.closed = true
	for _, a := range as.all {
		a.cancel()
	}
	as.mu.Unlock()
	as.workers.Wait()
}

// progressView shows an action, the apps that it affects, and their events.
type progressView struct {
	*action // nil: the page no longer has it
	lastPicture
	client  remote.Client
	watcher *remote.Watcher

	Done, Unknown bool
	Error, Hint   string
	Outcome       []string // what the command line would print
	Sequel        remote.Sequel
	Warnings      []string
	Rows          []appRow
	Events        []audit.Event
	At            uint64 // always 0; the template of the events has it
}

func (p *Page) newProgressView(v *visit) view {
	a := p.actions.find(func(a *action) bool { return a.id == v.request.PathValue("id") })
	return &progressView{action: a, client: v.client(v.request), watcher: v.Watcher}
}

// Known reports whether the page still has the action.
func (v *progressView) Known() bool { return v.action != nil }

func (v *progressView) head() head {
	if !v.Known() {
		return head{Template: "progress", Title: "Unknown action", NotFound: true}
	}
	return head{Template: "progress", Title: v.Preview.Title, Quick: v.waits(), Waits: v.waits()}
}

func (v *progressView) waits() bool { return !v.Done || v.Sequel.Pending }

// Setback says why the sequel is bad. The buttons below it stand for the error's hint.
func (v *progressView) Setback() string { return errors.Unwrap(v.Sequel.Err).Error() }

// Subject returns the app to which the buttons "Why?" and "Logs" lead, or "".
func (v *progressView) Subject() policy.App {
	if v.Verb == service.VerbForget {
		return ""
	}
	return cmp.Or(v.Sequel.App, v.App)
}

// Tone is that of the result. It is Normal only while all that is known is good.
func (v *progressView) Tone() explain.Tone {
	switch {
	case v.Error != "" || v.Sequel.Err != nil:
		return explain.Alarm
	case v.waits():
		return explain.Warning
	}
	return explain.Normal
}

func (v *progressView) update(ctx context.Context, p remote.Picture, news bool) bool {
	if !v.Known() {
		return false
	}
	changed := v.isNew(p)
	if !v.Done && v.isDone() {
		changed = true
		v.Done = true
		v.Unknown = remote.Unfinished(v.err)
		v.Warnings = v.outcome.Warnings
		if v.err != nil {
			v.Error = remote.Describe(v.err)
		}
		if e, ok := errors.AsType[*remote.Error](v.err); ok && !v.Unknown { // the error may quote an app, so only its hint gets links
			v.Error = v.err.Error()
			v.Hint = e.Hint
		}
		if v.Verb != remote.VerbTrigger { // its text only says where to look for the result
			v.Outcome = slices.Collect(strings.Lines(v.outcome.Text))
		}
	}
	if v.Done && v.err == nil {
		before := v.Sequel
		v.Sequel = v.sequel(ctx, v.watcher, p)
		changed = changed || v.Sequel != before
	}
	affects := func(app policy.App) bool { return app != "" && (app == v.App || slices.Contains(v.Preview.Apps, app)) }
	v.Rows = nil
	for _, r := range p.Rows {
		if affects(r.Name) && len(v.Rows) < rowsMax {
			v.Rows = append(v.Rows, newAppRow(r, false))
		}
	}
	if news {
		f := kv.EventFilter{Since: v.Began.Add(-clockSlack)}
		if v.Done && v.Sequel == (remote.Sequel{}) { // otherwise the steps go on
			f.Until = v.ended.Add(clockSlack)
		}
		v.Events = slices.DeleteFunc(v.client.Events(ctx, p, f, 0, eventsMax).List, func(e audit.Event) bool {
			isOrder := string(e.Type) == v.Verb && e.App == v.App
			return e.Time.Before(v.Began.Add(-clockSlack)) || !affects(e.App) && !isOrder
		})
		slices.Reverse(v.Events)
	}
	return changed || news
}

// clockSlack allows for the difference between this machine's clock and those of the nodes.
const clockSlack = time.Second
