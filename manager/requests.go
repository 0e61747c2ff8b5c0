package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// control carries out the requests that a node gets over NATS.
type control struct {
	node   *Node
	people *people
	view   *httpView
	status *sharedStatus
}

// errNotReady: the node is connected, but does not take calls yet, or no longer.
var errNotReady = &service.Error{Code: service.CodeUnavailable, Description: ErrNotRunning.Error()}

func (c control) Do(ctx context.Context, verb string, raw json.RawMessage) (any, error) {
	noted, err := c.admit(ctx, verb, raw)
	var reply any
	if err == nil {
		reply, err = c.do(ctx, verb, raw)
	}
	if err != nil && noted && verb == service.VerbLogin { // no other event says how this command has ended
		_, what := inWords(verb, raw)
		c.node.Note(audit.Event{Type: audit.Command, Node: c.node.plan.self, Detail: fmt.Sprintf("could not %s: %v. To check, run: regent cookie logins", what, err)})
	}
	if errors.Is(err, ErrNotRunning) {
		err = errNotReady
	}
	return reply, err
}

func (c control) do(ctx context.Context, verb string, raw json.RawMessage) (any, error) {
	switch verb {
	case service.VerbStatus:
		return c.status.get(ctx, c.node)
	case service.VerbStart:
		return decode(raw, func(r *service.StartRequest) error { return c.node.StartApp(ctx, r.App, r.Type) })
	case service.VerbStop:
		return decode(raw, func(r *service.StopRequest) error {
			return c.node.Call(ctx, machine.Command{Verb: machine.VerbStop, App: r.App, All: r.All})
		})
	case service.VerbTakeover:
		return decode(raw, func(r *service.TakeoverRequest) error { return c.node.Takeover(ctx, r.App, r.Type) })
	case service.VerbPermit:
		return decode(raw, func(r *service.PermitRequest) error {
			return c.node.Call(ctx, machine.Command{Verb: machine.VerbPermit, App: r.App, Permitted: *r.Permitted, Persist: r.Persist})
		})
	case service.VerbLoad:
		return decode(raw, func(r *service.LoadRequest) error { return c.load(ctx, r) })
	case service.VerbConfig:
		return c.config(ctx, raw)
	case service.VerbCookie:
		return c.cookie(ctx, raw)
	case service.VerbLogin:
		return c.login(ctx, raw)
	case service.VerbRecord:
		return nil, nil // admit has done it
	case service.VerbAllow, service.VerbConnect, service.VerbDisconnect:
		return decode(raw, func(r *service.NodeRequest) error { return c.net(ctx, verb, r.Node) })
	}
	return nil, &service.Error{Code: service.CodeBadRequest, Description: "unknown verb " + verb}
}

// net handles the verbs that do what OTP's net_kernel does. They are about messages only.
func (c control) net(ctx context.Context, verb string, n node.Name) error {
	s := c.node.Processes()
	switch {
	case s == nil:
		return ErrNotRunning
	case verb == service.VerbAllow:
		return s.Allow(n)
	case verb == service.VerbDisconnect && !s.Disconnect(n):
		return &service.Error{Code: service.CodeUnknown, Description: "not connected to " + string(n)}
	case verb == service.VerbConnect:
		if err := s.Connect(ctx, n); err != nil {
			return &service.Error{Code: service.CodeRefused, Description: err.Error()}
		}
	}
	return nil
}

func (c control) load(ctx context.Context, r *service.LoadRequest) error {
	if len(r.Nodes) == 0 {
		return c.node.Load(ctx, r.App)
	}
	s, err := r.Spec()
	if err != nil {
		return err
	}
	return c.node.LoadDistributed(ctx, r.App, Distribution{Timeout: time.Duration(s.Timeout), Nodes: s.Groups})
}

func (c control) config(ctx context.Context, raw json.RawMessage) (any, error) {
	var r service.ConfigRequest
	if err := service.Decode(raw, &r); err != nil {
		return nil, err
	}
	applied, err := c.node.apply(ctx, r.Voters, r.Apps)
	if err != nil {
		return nil, err
	}
	return service.ConfigReply(applied), nil
}

func decode[T any](raw json.RawMessage, do func(*T) error) (any, error) {
	var request T
	if err := service.Decode(raw, &request); err != nil {
		return nil, err
	}
	return nil, do(&request)
}

// serve starts to answer requests. This works during the barrier and without a quorum too, because
// it needs only core NATS.
func (p *parts) serve(ctx context.Context) error {
	n := p.node
	conn, err := p.dialExtra(ctx, "requests")
	if err != nil {
		return err
	}
	s, err := service.Start(service.Options{
		Conn: conn.NATS(), Cluster: bus.Cluster(n.opts.Cluster), Node: n.plan.self,
		Version: n.opts.Version, Control: control{n, p.people, p.view, &sharedStatus{}}, Logger: n.log,
		CanWrite: p.canWrite, OnBusy: func() { p.view.refused(embedded.RefusedFull) },
	})
	if err != nil {
		return err
	}
	p.service = s
	p.stops = append(p.stops, func() { _ = s.Stop() })
	return nil
}

// canWrite reports whether the store has acknowledged one of the last two renewals of the lease.
func (p *parts) canWrite() bool {
	fence, lease := p.agent.Fence(), p.node.plan.lease
	return fence > 0 && fence.Sub(clock{}.Now()) > lease.Fence()-2*lease.Renew
}

// watchStatus publishes the node's current session in the metadata of its NATS service. It also
// logs what the node waits for.
func (p *parts) watchStatus(ctx context.Context) {
	n := p.node
	var announced policy.Session
	var waiting []string
	for {
		changed := p.agent.Changed()
		st := p.agent.Status()
		if st.Session != announced {
			announced = st.Session
			if err := p.service.SetSession(announced); err != nil {
				n.log.Debug("announce session", "err", err)
			}
		}
		if !slices.Equal(waiting, st.Waiting) {
			if waiting = st.Waiting; len(waiting) > 0 {
				n.log.Info("waits for " + strings.Join(waiting, ", "))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// admit finds out who sends a request, refuses an invalid login, and writes each command to the
// history once.
func (c control) admit(ctx context.Context, verb string, raw json.RawMessage) (noted bool, _ error) {
	asker := service.AskerOf(ctx)
	if c.node.authority.Get().IsHolder(asker.Key) {
		asker.Key = ""
	}
	p := c.node.running()
	leased := p != nil && p.agent.Fence() > clock{}.Now()
	who, err := c.people.identify(ctx, asker, verb != service.VerbStatus, leased)
	if err == nil && who.Role != "" && !slices.Contains(who.Role.Verbs(), verb) { // an external NATS has the key in a wrong account
		err = &service.Error{Code: service.CodeForbidden, Description: fmt.Sprintf("the role %s may not %s", who.Role, verb)}
	}
	if e, ok := errors.AsType[*service.Error](err); ok && e.Code == service.CodeForbidden {
		c.view.refused(refusedCommand)
	}
	if verb == service.VerbStatus && errors.Is(err, errLoginsUnread) {
		return false, nil // without a quorum, the list can't be read, but people need the status
	}
	if err != nil || verb == service.VerbStatus || string(raw) == "{}" { // an empty request only asks
		return false, err
	}
	if !service.First(ctx) {
		return false, nil
	}
	app, what := inWords(verb, raw)
	c.node.Note(audit.Event{Type: audit.Command, App: app, Node: c.node.plan.self, Detail: what, Who: &who})
	return true, nil
}

func inWords(verb string, raw json.RawMessage) (policy.App, string) {
	var r struct {
		App          policy.App
		All          bool
		Permitted    *bool
		Add          *access.Login
		Revoke, Node string
		Command      string
	}
	_ = json.Unmarshal(raw, &r) // each verb checks its own request
	what := cmp.Or(r.Command, verb)
	switch {
	case r.All:
		what += " everywhere"
	case r.Permitted != nil:
		what += fmt.Sprintf(" %t", *r.Permitted)
	case r.Add != nil:
		what = fmt.Sprintf("make a login for %s (%s)", r.Add.Name, r.Add.Role)
	case r.Node != "":
		what += " " + r.Node
	case r.Revoke != "":
		what = "revoke the logins of " + r.Revoke
	}
	return r.App, what
}
