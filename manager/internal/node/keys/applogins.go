package keys

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/relay"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
)

// AppLogins makes a NATS login for each instance, and renews the logins when the cookie changes.
type AppLogins struct {
	URLs          func() []string // of all voters; this node's own server is first
	ContainerURLs func() []string // those that a container with its own network should use; may be empty
	Relay         string          // the URL of this node's relay
	Authority     *cred.CurrentAuthority

	// mu is held while a login is made, so that renew() misses no login. Never hold it during a write:
	// the disk may hang.
	mu      sync.Mutex
	running map[*cred.Login]func(*cred.Login) error // the function gives the renewed login to its instance
}

// route says how an instance reaches NATS.
type route struct {
	url  string // servers, separated by commas
	mark string // ends the name of the login
}

func (l *AppLogins) direct() route { return route{url: strings.Join(l.URLs(), ",")} }

// local is for an instance in the network of its node. With one voter, a relay would have no other server to offer.
func (l *AppLogins) local() route {
	if len(l.URLs()) <= 1 {
		return l.direct()
	}
	return route{url: l.Relay, mark: relay.Mark}
}

// anywhere is for a command or a unit. Nobody knows whether it passes the URL to a container, which can't reach the relay.
func (l *AppLogins) anywhere() route {
	via := l.local()
	if len(l.URLs()) > 1 {
		via.url = strings.Join(append([]string{via.url}, l.ContainerURLs()...), ",")
	}
	return via
}

// contained is for a Compose project. If all voters are on the loopback interface, only the host's network reaches them.
func (l *AppLogins) contained() route {
	if len(l.URLs()) <= 1 {
		return l.direct()
	}
	switch urls := l.ContainerURLs(); len(urls) {
	case 0:
		return l.local()
	case 1:
		return route{url: urls[0], mark: relay.Mark}
	default: // the client needs the news of other voters
		return route{url: strings.Join(urls, ",")}
	}
}

// create makes a NATS user in the app's account. The user is renewed until ctx ends.
func (l *AppLogins) create(ctx context.Context, s run.Start, via route, deliver func(*cred.Login) error) (*cred.Login, bus.AppRights, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rights := bus.Cluster(s.Cluster).AppRights(s.App)
	login, err := l.Authority.Get().NewLogin(cred.Grant{
		Name: fmt.Sprintf("app %s at %s%s", s.App, s.Node, via.mark), App: string(s.App), Deny: rights.Deny,
	})
	if err != nil {
		return nil, rights, fmt.Errorf("NATS login of the app: %w", err)
	}
	if l.running == nil {
		l.running = map[*cred.Login]func(*cred.Login) error{}
	}
	l.running[login] = deliver
	context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.running, login)
	})
	return login, rights, nil
}

// ForGo gives an app in Go its login.
func (l *AppLogins) ForGo(ctx context.Context, s *run.Start) error {
	l.give(ctx, s, l.local())
	return nil
}

// ForFunction gives its login to a function whose node runs in another process. The function's process knows only the URL.
func (l *AppLogins) ForFunction(ctx context.Context, s *run.Start, url string) {
	l.give(ctx, s, route{url: url, mark: relay.Mark})
}

func (l *AppLogins) give(ctx context.Context, s *run.Start, via route) {
	start, rights := *s, bus.Cluster(s.Cluster).AppRights(s.App)
	login := cred.LazyLogin(func() (*cred.Login, error) { // most apps never connect, and a login takes half a millisecond
		login, _, err := l.create(ctx, start, via, func(*cred.Login) error { return nil }) // the app shares the login's memory
		return login, err
	})
	s.NATS = &run.NATS{
		URL: via.url, Inbox: rights.Inbox, Store: rights.Store,
		Token: login.Token, Sign: login.Sign, TLS: login.TLS,
	}
}

// rewriteMax limits the wait for the files of a renewed login. All apps sync their files at the same time.
const rewriteMax = 20 * time.Second

// ForCommand writes a login into dir. A command reads the files again when it reconnects.
func (l *AppLogins) ForCommand(ctx context.Context, s run.Start, dir string, owner osproc.User) (osproc.NATS, error) {
	return l.write(ctx, s, l.anywhere(), dir, owner)
}

// ForContainers is like ForCommand, but for a Compose project.
func (l *AppLogins) ForContainers(ctx context.Context, s run.Start, dir string, owner osproc.User) (osproc.NATS, error) {
	return l.write(ctx, s, l.contained(), dir, owner)
}

func (l *AppLogins) write(ctx context.Context, s run.Start, via route, dir string, owner osproc.User) (osproc.NATS, error) {
	var writing sync.Mutex // one write at a time, so that the last write has the newest login
	writing.Lock()
	defer writing.Unlock()
	login, rights, err := l.create(ctx, s, via, func(login *cred.Login) error {
		err := samehost.AwaitDisk(rewriteMax, func() error {
			writing.Lock()
			defer writing.Unlock()
			if disk.Missing(dir) || ctx.Err() != nil {
				return nil // the files are removed, or soon will be
			}
			return errors.Join(login.Rewrite(dir), owner.Own(dir))
		})
		if err == nil || ctx.Err() != nil { // after the end of the instance, an error does not matter
			return nil
		}
		return fmt.Errorf("renew the NATS login of app %s: %w", s.App, err)
	})
	if err != nil {
		return osproc.NATS{}, err
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	return osproc.NATS{
		URL: via.url, Inbox: rights.Inbox,
		Creds: in(cred.FileCreds), CA: in(cred.FileCA), Cert: in(cred.FileCert), Key: in(cred.FileKey),
	}, login.Write(dir)
}

// renew renews the logins of all running instances. Set l.Authority first: later logins come from there.
// A write that hangs is an error, but continues in the background. Only one goroutine may call renew.
func (l *AppLogins) renew(a *cred.Authority) error {
	l.mu.Lock()
	running := maps.Clone(l.running)
	l.mu.Unlock()
	return errors.Join(async.Map(slices.Collect(maps.Keys(running)), func(login *cred.Login) error {
		return errors.Join(login.Renew(a), running[login](login))
	})...)
}
