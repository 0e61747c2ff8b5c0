package keys

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
)

// Logins is this node's copy of the logins that have a role. The original is in the store. Each
// node also keeps the list on its disk, because its NATS server must refuse revoked logins before
// there is a quorum.
type Logins struct {
	path    string
	log     *slog.Logger
	bucket  func() (*kv.Store, error) // fails until the store is open
	Servers func() access.Servers
	news    chan struct{} // has a value if the list may have changed

	changing sync.Mutex // held during change(), so that an older list never replaces a newer one
	onDisk   access.Logins
	server   *embedded.Server // nil: this node has no server
	refused  []string         // public keys that the server refuses

	mu      sync.Mutex
	entries access.Logins // writers must also hold the mutex "changing"
	read    bool          // true once this process has read the list from the bucket
}

const loginsFile = "logins.json"

// OpenLogins reads the list from the disk.
func OpenLogins(dir string, log *slog.Logger, bucket func() (*kv.Store, error), servers func() access.Servers) (*Logins, error) {
	l := &Logins{path: filepath.Join(dir, loginsFile), log: log, bucket: bucket, Servers: servers, news: make(chan struct{}, 1)}
	if _, err := disk.ReadJSON(l.path, &l.entries); err != nil {
		return nil, fmt.Errorf("%s can't be read, and without it the node might let in somebody whose login was revoked: %w. Copy this file from another node", l.path, err)
	}
	l.onDisk, l.refused = l.entries, l.entries.RevokedKeys()
	return l, nil
}

// Errors of Authorize and Identify.
var (
	ErrLoginsUnread = service.Errorf(service.CodeUnavailable, "this node can't read the list of logins now")
	ErrUnlisted     = service.Errorf(service.CodeForbidden, "%v", access.ErrUnlisted)
	errSenderHidden = service.Errorf(service.CodeForbidden, "the headers of the request hide its sender; send the request without headers of your own")
)

var userKey = lazy.Compile(`^U[A-Z2-7]{55}$`)

// Authorize finds out who sends a request, and refuses an invalid login. The voters' NATS servers refuse
// such a login too, but an external NATS does not know the list. If an external NATS reports only a key
// and no user name, the login counts as made by "regent cookie creds", and must be in the list.
func (l *Logins) Authorize(a service.Asker, now time.Time) (access.Caller, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	login, err := l.entries.Lookup(a.Key, l.Servers(), now)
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
	if !l.read {
		return c, ErrLoginsUnread
	}
	if login.Key == "" && a.Name == "" && userKey.MatchString(a.Key) && l.Servers().External {
		return c, ErrUnlisted
	}
	return c, nil
}

// Identify is like Authorize, but reads the list from the store again before it allows a command. This
// node may have been paused or cut off while the login was revoked.
func (l *Logins) Identify(ctx context.Context, asker service.Asker, isCommand, hasLease bool) (access.Caller, error) {
	who, err := l.Authorize(asker, time.Now())
	switch {
	case errors.Is(err, ErrUnlisted): // the login may be new
	case err != nil, !isCommand, asker.Key == "":
		return who, err
	}
	if isCommand && asker.Hidden {
		return who, errSenderHidden
	}
	// A node without a lease may be cut off, and could read an outdated list from a former leader of the
	// store.
	if isCommand && !hasLease {
		return who, ErrLoginsUnread
	}
	if _, err := l.refresh(ctx); err != nil {
		return who, service.Errorf(service.CodeUnavailable, "%v: %v", ErrLoginsUnread, err)
	}
	return l.Authorize(asker, time.Now())
}

// Ending returns status.Document.EndingLogins.
func (l *Logins) Ending(now time.Time) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return access.ExpiringLogins(now, l.entries, l.Servers())
}

func (l *Logins) refresh(ctx context.Context) (access.Logins, error) {
	return l.change(ctx, func(all access.Logins) (access.Logins, error) { return all, nil })
}

// change replaces the list of logins by the result of next(). If the bucket's list is lost or old, the
// node adds its own entries. So a revoked login stays revoked.
func (l *Logins) change(ctx context.Context, next func(access.Logins) (access.Logins, error)) (access.Logins, error) {
	s, err := l.bucket()
	if err != nil {
		return nil, err
	}
	l.changing.Lock()
	defer l.changing.Unlock()
	for {
		read, rev, err := s.ReadLogins(ctx)
		if err != nil {
			return nil, err
		}
		all := read
		if read == nil {
			all = l.entries
		}
		all = all.After(l.entries, l.Servers(), time.Now())
		if err := l.adopt(all); err != nil {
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
			return changed, l.adopt(changed)
		case policy.OutcomeUnknown:
			return nil, err
		}
	}
}

// adopt applies a list of logins, even if the disk can't store it. Only change() calls adopt.
func (l *Logins) adopt(all access.Logins) error {
	l.mu.Lock()
	l.entries, l.read = all, true
	l.mu.Unlock()
	if revoked := all.RevokedKeys(); l.server != nil && !slices.Equal(l.refused, revoked) {
		if err := l.server.Revoke(revoked); err != nil {
			l.log.Warn("the NATS server of this node may still let in revoked logins", "err", err)
			return err
		}
		l.refused = revoked
	}
	if slices.Equal(l.onDisk, all) {
		return nil
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = disk.Replace(l.path, text)
	}
	if err != nil {
		l.log.Warn("can't write the list of logins: after a restart, this node lets in revoked logins until it has read the list from the cluster", "err", err)
		return nil
	}
	l.onDisk = all
	return nil
}

// StartServer calls start() with the revoked keys. The new server then gets all later revocations.
func (l *Logins) StartServer(start func(revoked []string) (*embedded.Server, error)) (err error) {
	l.changing.Lock()
	defer l.changing.Unlock()
	l.refused = l.entries.RevokedKeys()
	l.server, err = start(l.refused)
	return err
}

func (l *Logins) ForgetServer() {
	l.changing.Lock()
	defer l.changing.Unlock()
	l.server = nil
}

// loginsEvery is how often the node reads the list if it hears of no change.
const loginsEvery = time.Minute

func (l *Logins) Wake() { async.Offer(l.news, struct{}{}) }

// Follow reads the list after every change, until ctx ends.
func (l *Logins) Follow(ctx context.Context, nc *nats.Conn, cluster string) {
	sub, err := nc.Subscribe("regent."+cluster+".kv."+kv.LoginsKey, func(*nats.Msg) { l.Wake() })
	if err == nil {
		defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is gone
	}
	for ctx.Err() == nil {
		wait := loginsEvery
		if _, err := l.refresh(ctx); err != nil && ctx.Err() == nil {
			wait = time.Second
			l.log.Debug("can't refresh the list of logins", "err", err)
		}
		async.ReceiveWithin(ctx, l.news, wait)
	}
}

// Handle carries out the verb "login".
func (l *Logins) Handle(ctx context.Context, r service.Request) (any, error) {
	all, err := l.change(ctx, func(all access.Logins) (access.Logins, error) {
		switch {
		case r.Add != nil:
			return all.Add(*r.Add, l.Servers(), time.Now())
		case r.Revoke != "":
			return all.Revoke(r.Revoke)
		}
		return all, nil
	})
	if errors.Is(err, kv.ErrNoAnswer) || errors.Is(err, kv.ErrNoQuorum) {
		err = &service.Error{Code: service.CodeUnavailable, Description: err.Error()}
	}
	return service.LoginReply{Logins: all}, err
}
