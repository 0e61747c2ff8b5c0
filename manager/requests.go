package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/applog"
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
)

// requestHandler carries out the requests that a node gets over NATS.
type requestHandler struct {
	node        *Node
	logins      *keys.Logins
	logs        *applog.Logs
	reads       *async.Turns
	examiner    *apps.Examiner
	isCookieKey func(key string) bool // reports whether a key is derived from the cookie
	hasLease    func() bool
	onForbidden func()
}

// handle checks the sender of a request, writes the request to the history, and carries it out.
func (h requestHandler) handle(ctx context.Context, call service.Call) (any, error) {
	who, err := h.authorize(ctx, call.Asker, call.Verb)
	if err == nil && !who.MayChooseType(call.Type, h.logins.Servers()) {
		err = service.Errorf(service.CodeForbidden, "the type %s needs the role admin, because such an app can end its node", call.Type)
	}
	if service.Code(err) == service.CodeForbidden {
		h.onForbidden()
	}
	if err != nil {
		return nil, err
	}
	if call.Page != "" {
		return h.admit(call.Asker, call.Page)
	}
	event := audit.Event{Type: audit.Command, App: call.App, Node: h.node.Name(), Detail: call.Summary(), Who: &who}
	record := event.Detail != "" && call.First()
	if record {
		h.node.Unstable().Note(event)
	}
	reply, err := h.do(agent.WithEffectHook(ctx, call.TookEffect), call.Request, who)
	if err != nil && record && call.Verb == service.VerbLogin { // no other event shows this failure
		event.Who = nil
		event.Detail = fmt.Sprintf("could not %s: %v. To check, run: regent cookie logins", event.Detail, err)
		h.node.Unstable().Note(event)
	}
	if errors.Is(orNotRunning(err), ErrNotRunning) {
		err = service.Errorf(service.CodeUnavailable, "%v", ErrNotRunning)
	}
	return reply, err
}

// authorize returns who sends a request, or an error if this sender may not use the verb.
func (h requestHandler) authorize(ctx context.Context, asker service.Asker, verb string) (access.Caller, error) {
	if h.isCookieKey(asker.Key) {
		asker.Key = ""
	}
	who, err := h.logins.Identify(ctx, asker, !service.OnlyReads(verb), h.hasLease())
	switch {
	case (verb == service.VerbStatus || verb == service.VerbVoters) && errors.Is(err, keys.ErrLoginsUnread):
		return who, nil // without a quorum the node can't read the logins, but operators still need the status
	case err == nil && who.Role != "" && !slices.Contains(who.Role.Verbs(), verb):
		// NATS normally blocks such a request. It gets here if an external NATS lists the user's key in
		// the account of another role.
		return who, service.Errorf(service.CodeForbidden, "the role %s may not %s", who.Role, verb)
	}
	return who, err
}

func (h requestHandler) do(ctx context.Context, r service.Request, who access.Caller) (reply any, _ error) {
	if !h.node.running.Load() {
		return nil, ErrNotRunning
	}
	switch r.Verb {
	case service.VerbStatus:
		switch {
		case r.History != nil:
			return async.InTurn(ctx, h.reads, who.Name, func() (any, error) { return h.node.readOwnHistory(*r.History) })
		case r.Examine == service.ExamineMachine:
			return h.examiner.Examine(), nil
		case r.Examine == service.ExamineClock:
			return h.examiner.ReadClock(), nil
		case r.Examine == service.ExamineAside:
			list, err := h.node.runners.Copies.Asides(ctx)
			return service.AsideReply{Asides: list}, err
		}
		if who.Name != access.CookieHolder && !who.Role.Includes(access.Operator) && who.Role != access.Holder {
			return requests.WithoutArguments(h.node.reporter.sharedStatus(0)), nil
		}
		return h.node.reporter.sharedStatus(0), nil
	case service.VerbTakeover:
		if r.Rehearse != nil {
			return h.node.standbys.Serve(ctx, r.App, *r.Rehearse)
		}
	case service.VerbLogs:
		return async.InTurn(ctx, h.reads, who.Name, func() (any, error) { return h.logs.Read(ctx, r.App, r.LogQuery) })
	case service.VerbCookie:
		if r.Use == "" {
			return h.node.Unstable().CookieState()
		}
		return h.node.Unstable().ChangeCookies(ctx, access.Cookies{Use: r.Use, Also: r.Also})
	case service.VerbLogin:
		return h.logins.Handle(ctx, r)
	case service.VerbRecord:
		return nil, nil // handle() has written the event
	case service.VerbAllow, service.VerbConnect, service.VerbDisconnect:
		return nil, h.changeConnections(ctx, r)
	case service.VerbVoters, service.VerbSetVoters, service.VerbRecover:
		return h.node.voters.Handle(ctx, r, who.Name)
	case service.VerbConfig:
		return h.node.apply(ctx, r.Voters, r.Apps)
	case service.VerbReload:
		return h.node.reloader.Serve(ctx, r.Plan)
	case service.VerbFile:
		reply, err := r.AnswerDelivery(h.node.Name(), h.node.cookies.Authority.Get(), func(step applying.Request) applying.Answer {
			return h.node.reloader.Receive(ctx, step)
		})
		if err != nil {
			h.onForbidden()
		}
		return reply, err
	case service.VerbRestart:
		if r.Trigger {
			started, err := h.node.jobs.Trigger(ctx, r.App)
			if err != nil && ctx.Err() == nil {
				err = service.Errorf(service.CodeRefused, "%v", err)
			}
			return started, err
		}
		if h.node.jobs.Owns(r.App) {
			err := h.node.jobs.EndRun(ctx, r.App, "it was ended with regent restart")
			if err != nil && ctx.Err() == nil {
				err = service.Errorf(service.CodeRefused, "%v", err)
			}
			return nil, err
		}
		if err := h.node.reloader.CheckRestart(r.App); err != nil {
			return nil, service.Errorf(service.CodeRefused, "%s keeps running, because it could not start again: %v", r.App, err)
		}
	case service.VerbReset:
		if r.ForgetPorts {
			if err := h.node.standbys.ForgetPorts(ctx, r.App); err != nil {
				return nil, err
			}
		}
		if r.AcceptSettings {
			if err := h.node.standbys.AcceptSettings(ctx, r.App); err != nil {
				return nil, err
			}
		}
		if r.AcceptData {
			if err := h.node.acceptData(ctx, r.App); err != nil {
				return nil, err
			}
		}
	case service.VerbForget:
		if r.Aside != "" {
			return nil, h.removeAside(ctx, r.Aside)
		}
		if r.App != "" {
			return nil, h.forgetSingleton(ctx, r)
		}
	case service.VerbLoad:
		if len(r.Nodes) > 0 {
			s, _ := r.Spec() // the service has checked the request
			return nil, h.node.LoadDistributed(ctx, r.App, Distribution{Timeout: time.Duration(s.Timeout), Nodes: s.Groups})
		}
	}
	// The state machine decides all other verbs.
	return nil, h.node.Unstable().Call(ctx, machine.Command{
		Verb: machine.Verb(r.Verb), App: r.App, Type: r.Type, All: r.All,
		Permitted: r.Permitted != nil && *r.Permitted, Persist: r.Persist,
		Cluster: r.Cluster, Member: r.Member, KeepStops: r.KeepStops, Node: r.Node, For: r.Duration(), Force: r.Force, Reason: r.Reason, By: who.Calling(r.User),
		Voters: h.node.roster.Get().Current(), LoseData: r.LoseData, AcceptData: r.AcceptData,
	})
}

// changeConnections changes the set of nodes that this node exchanges messages with.
func (h requestHandler) changeConnections(ctx context.Context, r service.Request) error {
	switch processes := h.node.procs; {
	case r.Verb == service.VerbAllow:
		return processes.Allow(r.Node)
	case r.Verb == service.VerbDisconnect && !processes.Disconnect(r.Node):
		return service.Errorf(service.CodeUnknown, "not connected to %s", r.Node)
	case r.Verb == service.VerbConnect:
		if err := processes.Connect(ctx, r.Node); err != nil {
			return service.Errorf(service.CodeRefused, "%v", err)
		}
	}
	return nil
}

// readOwnHistory reads events from this node's own files. It needs no quorum.
func (n *Node) readOwnHistory(q audit.PageQuery) (audit.Page, error) {
	if q.Source == audit.FromJournal {
		lines, err := agent.ReadJournal(n.dir.Path)
		return audit.ReadPage(q, 1, uint64(len(lines)), func(i uint64) []byte { return lines[i-1] }), err
	}
	first, last, load := n.server.Load().Messages(kv.HistoryStream(n.opts.Cluster))
	return audit.ReadPage(q, first, last, load), nil
}

func (h requestHandler) removeAside(ctx context.Context, id string) error {
	err := h.node.runners.Copies.RemoveAside(ctx, id)
	switch {
	case errors.Is(err, storage.ErrNoAside):
		return service.Errorf(service.CodeUnknown, "%v", err)
	case err != nil && ctx.Err() == nil:
		return service.Errorf(service.CodeRefused, "can't remove all of %v", err)
	}
	return err
}

func (h requestHandler) forgetSingleton(ctx context.Context, r service.Request) error {
	var refusal string
	b, err := h.node.store.Bucket()
	if err == nil {
		refusal, err = b.ForgetSingleton(ctx, r.App)
	}
	switch {
	case err != nil:
		return service.Errorf(service.CodeUnavailable, "%v", err)
	case refusal != "":
		return service.Errorf(service.CodeRefused, "%s", refusal)
	}
	return nil
}
