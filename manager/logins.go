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
)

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
	logins access.Logins // written only while changing is locked too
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

// change replaces the list by what next returns. If the bucket has lost the list or has an old one,
// the node adds what it knows. So a revoked login stays revoked.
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

// adopt applies a list, even if the disk can't store it. Only change calls it.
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
