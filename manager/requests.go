package manager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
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
		return nil, nil // handle() has written the event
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

// net changes the set of nodes that this node exchanges messages with.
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

// cookie handles the verb "cookie". An empty request only asks for the state.
func (c control) cookie(ctx context.Context, r service.Request) (any, error) {
	state, err := c.node.CookieState()
	if err == nil && r.Use != "" {
		state, err = c.node.ChangeCookies(ctx, CookieState{Use: r.Use, Also: r.Also})
	}
	if errors.Is(err, errNotOpen) {
		err = &service.Error{Code: service.CodeUnavailable, Description: err.Error()}
	}
	return state, err
}

// people knows who has a login with a role. The list of logins is in the store. Each node keeps a copy
// on its disk, because its server must refuse revoked logins before there is a quorum.
type people struct {
	path    string
	log     *slog.Logger
	bucket  func() (*kv.Store, error) // fails until the store is open
	server  *embedded.Server          // nil: this node has no server
	servers func() access.Servers
	news    chan struct{} // has a value if the list may have changed

	changing sync.Mutex // one reader at a time, so that the last one has the newest list
	onDisk   access.Logins
	refused  []string // public keys that the server refuses

	mu     sync.Mutex
	logins access.Logins // writers must also hold the mutex "changing"
	read   bool          // true once this process has read the list from the bucket
}

const loginsFile = "logins.json"

func openPeople(dir string, log *slog.Logger, servers func() access.Servers) (*people, error) {
	p := &people{path: filepath.Join(dir, loginsFile), log: log, servers: servers, news: make(chan struct{}, 1)}
	raw, err := os.ReadFile(p.path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &p.logins)
	}
	if err != nil {
		return nil, fmt.Errorf("%s can't be read, and without it the node might let in somebody whose login was revoked: %w. Copy this file from another node", p.path, err)
	}
	p.onDisk, p.refused = p.logins, p.logins.RevokedKeys()
	return p, nil
}

var (
	errLoginsUnread = service.Errorf(service.CodeUnavailable, "this node can't read the list of logins now")
	errUnlisted     = service.Errorf(service.CodeForbidden, "%v", access.ErrUnlisted)
	errHidden       = service.Errorf(service.CodeForbidden, "the headers of the request hide its sender; send it without headers of your own")
)

var userKey = regexp.MustCompile(`^U[A-Z2-7]{55}$`)

// authorize finds out who sends a request, and refuses an invalid login. Our own servers refuse it
// too, but an external NATS does not know the list. There, a key without a name comes from "regent
// cookie creds", so it must be in the list.
func (p *people) authorize(a service.Asker, now time.Time) (access.Caller, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	login, err := p.logins.Lookup(a.Key, p.servers(), now)
	c := access.Caller{Name: login.Name, Role: login.Role, From: a.From}
	switch {
	case err != nil:
		return c, &service.Error{Code: service.CodeForbidden, Description: err.Error()}
	case a.Key == "":
		c.Name = access.CookieHolder
		return c, nil
	case c.Name == "" && a.Name != "" && a.Name != access.CookieHolder:
		c.Name = a.Name
	case c.Name == "":
		c.Name = a.Key
	}
	if !p.read {
		return c, errLoginsUnread
	}
	if login.Key == "" && a.Name == "" && userKey.MatchString(a.Key) && p.servers().External {
		return c, errUnlisted
	}
	return c, nil
}

// identify reads the list of logins again before each command of a login. This node may have been
// paused or cut off while the login was revoked.
func (p *people) identify(ctx context.Context, asker service.Asker, command, leased bool) (access.Caller, error) {
	who, err := p.authorize(asker, time.Now())
	switch {
	case errors.Is(err, errUnlisted): // the login may be new
	case err != nil, !command, asker.Key == "":
		return who, err
	}
	if command && asker.Hidden {
		return who, errHidden
	}
	// Without a lease, the node may read from a leader that was replaced.
	if command && !leased {
		return who, errLoginsUnread
	}
	if _, err := p.refresh(ctx); err != nil {
		return who, service.Errorf(service.CodeUnavailable, "%v: %v", errLoginsUnread, err)
	}
	return p.authorize(asker, time.Now())
}

func (p *people) refresh(ctx context.Context) (access.Logins, error) {
	return p.change(ctx, func(all access.Logins) (access.Logins, error) { return all, nil })
}

// change replaces the list of logins by the result of next(). If the bucket's list is lost or old, the
// node adds its own entries. So a revoked login stays revoked.
func (p *people) change(ctx context.Context, next func(access.Logins) (access.Logins, error)) (access.Logins, error) {
	s, err := p.bucket()
	if err != nil {
		return nil, err
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	for {
		read, rev, err := s.ReadLogins(ctx)
		if err != nil {
			return nil, err
		}
		all := read
		if read == nil {
			all = p.logins
		}
		all = all.After(p.logins, p.servers(), time.Now())
		if err := p.adopt(all); err != nil {
			return nil, err
		}
		changed, err := next(all)
		if err != nil {
			return nil, &service.Error{Code: service.CodeRefused, Description: err.Error()}
		}
		if slices.Equal(read, changed) {
			return changed, nil
		}
		switch outcome, err := s.WriteLogins(ctx, changed, rev); outcome {
		case policy.OutcomeOK:
			return changed, p.adopt(changed)
		case policy.OutcomeUnknown:
			return nil, err
		}
	}
}

// adopt applies a list of logins, even if the disk can't store it. Only change() calls adopt.
func (p *people) adopt(all access.Logins) error {
	p.mu.Lock()
	p.logins, p.read = all, true
	p.mu.Unlock()
	if revoked := all.RevokedKeys(); p.server != nil && !slices.Equal(p.refused, revoked) {
		if err := p.server.Revoke(revoked); err != nil {
			p.log.Warn("the NATS server of this node may still let in revoked logins", "err", err)
			return err
		}
		p.refused = revoked
	}
	if slices.Equal(p.onDisk, all) {
		return nil
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = replaceFile(p.path, text)
	}
	if err != nil {
		p.log.Warn("can't write the list of logins: after a restart, this node lets in revoked logins until it has read the list from the cluster", "err", err)
		return nil
	}
	p.onDisk = all
	return nil
}

// loginsEvery is how often the node reads the list if it hears of no change.
const loginsEvery = time.Minute

func (p *people) wake() {
	select {
	case p.news <- struct{}{}:
	default:
	}
}

// follow reads the list after every change, until ctx ends.
func (p *people) follow(ctx context.Context, nc *nats.Conn, cluster string) {
	sub, err := nc.Subscribe("regent."+cluster+".kv."+kv.LoginsKey, func(*nats.Msg) { p.wake() })
	if err == nil {
		defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is gone
	}
	for {
		wait := loginsEvery
		if _, err := p.refresh(ctx); err != nil && ctx.Err() == nil {
			wait = time.Second
			p.log.Debug("list of logins", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-p.news:
		case <-time.After(wait):
		}
	}
}

// handle carries out the verb "login".
func (p *people) handle(ctx context.Context, r service.Request) (any, error) {
	all, err := p.change(ctx, func(all access.Logins) (access.Logins, error) {
		switch {
		case r.Add != nil:
			return all.Add(*r.Add, p.servers(), time.Now())
		case r.Revoke != "":
			return all.Revoke(r.Revoke)
		}
		return all, nil
	})
	if errors.Is(err, errNotOpen) || errors.Is(err, kv.ErrNoAnswer) || errors.Is(err, kv.ErrNoQuorum) {
		err = &service.Error{Code: service.CodeUnavailable, Description: err.Error()}
	}
	return service.LoginReply{Logins: all}, err
}
