package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
)

// control carries out the requests that a node gets over NATS. It uses only the node's methods.
type control struct {
	node        *Node
	people      *people
	isHolder    func(key string) bool // reports whether this login is derived from the cookie
	hasLease    func() bool
	onForbidden func()
}

// handle checks the sender of a request, writes the request to the history, and carries it out.
func (c control) handle(ctx context.Context, call service.Call) (any, error) {
	who, err := c.authorize(ctx, call.Asker, call.Verb)
	if service.Code(err) == service.CodeForbidden {
		c.onForbidden()
	}
	if err != nil {
		return nil, err
	}
	event := audit.Event{Type: audit.Command, App: call.App, Node: c.node.Name(), Detail: call.Summary(), Who: &who}
	record := event.Detail != "" && call.First()
	if record {
		c.node.Note(event)
	}
	reply, err := c.do(ctx, call.Request)
	if err != nil && record && call.Verb == service.VerbLogin { // no other event shows this failure
		event.Who = nil
		event.Detail = fmt.Sprintf("could not %s: %v. To check, run: regent cookie logins", event.Detail, err)
		c.node.Note(event)
	}
	if errors.Is(err, ErrNotRunning) {
		err = service.Errorf(service.CodeUnavailable, "%v", ErrNotRunning)
	}
	return reply, err
}

// authorize returns who sends a request, or an error if this sender may not use the verb.
func (c control) authorize(ctx context.Context, asker service.Asker, verb string) (access.Caller, error) {
	if c.isHolder(asker.Key) {
		asker.Key = ""
	}
	who, err := c.people.identify(ctx, asker, verb != service.VerbStatus, c.hasLease())
	switch {
	case verb == service.VerbStatus && errors.Is(err, errLoginsUnread):
		return who, nil // without a quorum the node can't read the logins, but people need the status
	case err == nil && who.Role != "" && !slices.Contains(who.Role.Verbs(), verb):
		// This happens if an external NATS has the key in the wrong account.
		return who, service.Errorf(service.CodeForbidden, "the role %s may not %s", who.Role, verb)
	}
	return who, err
}

func (c control) do(ctx context.Context, r service.Request) (reply any, _ error) {
	switch r.Verb {
	case service.VerbStatus:
		return c.node.sharedStatus()
	case service.VerbCookie:
		return c.cookie(ctx, r)
	case service.VerbLogin:
		return c.people.handle(ctx, r)
	case service.VerbRecord:
		return nil, nil // handle has written the event
	case service.VerbAllow, service.VerbConnect, service.VerbDisconnect:
		return nil, c.net(ctx, r)
	case service.VerbConfig:
		return c.node.apply(ctx, r.Voters, r.Apps)
	case service.VerbLoad:
		if len(r.Nodes) > 0 {
			s, _ := r.Spec() // the service has checked the request
			return nil, c.node.LoadDistributed(ctx, r.App, Distribution{Timeout: time.Duration(s.Timeout), Nodes: s.Groups})
		}
	}
	// The state machine decides all other verbs.
	return nil, c.node.Call(ctx, machine.Command{
		Verb: machine.Verb(r.Verb), App: r.App, Type: r.Type, All: r.All,
		Permitted: r.Permitted != nil && *r.Permitted, Persist: r.Persist,
	})
}

// net changes with which nodes this node exchanges messages.
func (c control) net(ctx context.Context, r service.Request) error {
	switch processes := c.node.Processes(); {
	case processes == nil:
		return ErrNotRunning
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
