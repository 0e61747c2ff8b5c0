// Package keys knows who may log in: the node's cookies, the logins with a role, and the logins of apps.
package keys

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/machine"
)

// Errors about replacing the cookie.
var (
	ErrNoCookie      error = machine.RefusalKind("this node has no such cookie")
	ErrCookieStep    error = machine.RefusalKind("this change of cookies is more than one step")
	ErrCookieKey     error = machine.RefusalKind("an external NATS server does not accept the new cookie's key")
	ErrCookieDropped       = errors.New("the cookie was replaced by another one")
)

// CookieSettings are what Cookies need.
type CookieSettings struct {
	Cluster, Dir string
	Cookie, Also cred.Cookie                   // as the node was started
	ReadFiles    func() ([]cred.Cookie, error) // may be nil
	Log          *slog.Logger
}

// Cookies knows which cookies a node uses and accepts, and replaces them while the node runs.
type Cookies struct {
	CookieSettings
	Authority *cred.CurrentAuthority
	path      string // where the cookieFile is saved

	mu     sync.Mutex // one change at a time
	state  access.Cookies
	known  map[string]*cred.Authority // by fingerprint; between changes, only the cookies that are used or accepted
	memory access.CookieMemory
}

// cookieFile is the format in which a node saves its rotation state. It has no secrets.
type cookieFile struct {
	Version int `json:"v"`
	access.CookieMemory
}

const (
	cookieFileName    = "cookie.json"
	cookieFileVersion = 1
)

// OpenCookies derives the keys from the node's cookies. If the node was replacing its cookie before a
// restart, it continues after the last step that it has saved.
func OpenCookies(s CookieSettings) (*Cookies, error) {
	c := &Cookies{CookieSettings: s, path: filepath.Join(s.Dir, cookieFileName), known: map[string]*cred.Authority{}}
	if err := c.load(); err != nil {
		return nil, fmt.Errorf("%s can't be used: %w. If you remove this file, the node uses only its cookie files", c.path, err)
	}
	defer c.forgetUnused()
	given := access.Cookies{Use: c.learn(c.Cookie), Also: c.learn(c.Also)}
	c.renameFirstFingerprints(given)
	var ok bool
	if c.state, ok = c.memory.Resume(given); !ok {
		return nil, fmt.Errorf("%w: this node was started with %s, but the new cookie is %s", ErrCookieDropped, given.Use, c.memory.Use)
	}
	c.warnOfFirstForm(given)
	if c.state.Also != "" {
		c.Log.Info("two cookies are accepted", "own", c.state.Use, "also", c.state.Also)
	}
	c.Authority = cred.NewCurrentAuthority(c.authorityFor(c.state))
	return c, nil
}

func (c *Cookies) Current() access.Cookies {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// Hold calls f() with the present keys. The cookies don't change meanwhile.
func (c *Cookies) Hold(f func(*cred.Authority) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f(c.Authority.Get())
}

func (c *Cookies) load() error {
	var f cookieFile
	if found, err := disk.ReadJSON(c.path, &f); !found || err != nil {
		return err
	}
	if f.Version != cookieFileVersion {
		return fmt.Errorf("version %d, expected %d", f.Version, cookieFileVersion)
	}
	c.memory = f.CookieMemory
	return nil
}

func (c *Cookies) save(m access.CookieMemory) error {
	text, _ := json.Marshal(cookieFile{cookieFileVersion, m}) // strings always encode
	if err := disk.Replace(c.path, append(text, '\n')); err != nil {
		return fmt.Errorf("write cookies: %w", err)
	}
	c.memory = m
	return nil
}

// learn derives the keys of a cookie and returns its fingerprint, or "" for the zero Cookie.
func (c *Cookies) learn(cookie cred.Cookie) string {
	a, err := cred.Derive(cookie, c.Cluster)
	if err != nil {
		return ""
	}
	debug.FreeOSMemory() // deriving from a cookie that is not random needs 64 MiB
	c.known[a.Fingerprint()] = a
	return a.Fingerprint()
}

// forgetUnused deletes the keys of unused cookies. To accept such a cookie again, the node must find
// it in a cookie file.
func (c *Cookies) forgetUnused() {
	maps.DeleteFunc(c.known, func(fingerprint string, _ *cred.Authority) bool {
		return !slices.Contains(c.state.Accepted(), fingerprint)
	})
}

// find reads the cookie files if the node does not know this cookie yet.
func (c *Cookies) find(fingerprint string) error {
	var inFiles []string
	if c.known[fingerprint] == nil && c.ReadFiles != nil {
		all, err := c.ReadFiles()
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrNoCookie, fingerprint, err)
		}
		for _, cookie := range all {
			inFiles = append(inFiles, c.learn(cookie))
		}
	}
	if c.known[fingerprint] == nil {
		return fmt.Errorf("%w: %s; its files have %v", ErrNoCookie, fingerprint, inFiles)
	}
	return nil
}

func (c *Cookies) authorityFor(s access.Cookies) *cred.Authority {
	if s.Also == "" {
		return c.known[s.Use]
	}
	return c.known[s.Use].Accepting(c.known[s.Also])
}

// Users are the parts of a node that must learn of new cookies.
type Users struct {
	Conn        *link.Connections
	Server      func() *embedded.Server // the result is nil if the node is not a voter
	Store       *link.Store
	Apps        *AppLogins
	RenewWarden func(login json.RawMessage)
	OutageMax   time.Duration // how long the lease survives without the store
}

// Change makes one step of a rotation.
func (c *Cookies) Change(ctx context.Context, want access.Cookies, u Users) (access.Cookies, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.forgetUnused()
	if !c.state.IsStepTo(want) {
		return c.state, fmt.Errorf("%w: the node uses %s and accepts %v; first accept the new cookie, then use it, then drop the old one", ErrCookieStep, c.state.Use, c.state.Accepted())
	}
	for _, fingerprint := range want.Accepted() {
		if err := c.find(fingerprint); err != nil {
			return c.state, err
		}
	}
	step := c.stepExternal
	if u.Conn.Access.Embedded {
		step = c.stepEmbedded
	}
	if err := step(ctx, want, u); err != nil {
		return c.state, err
	}
	c.state = want
	c.Log.Info("this node has changed its cookies", "uses", want.Use, "accepts", want.Accepted())
	return want, nil
}

const (
	redialMax     = 10 * time.Second
	cookieStepMax = 5 * time.Second // for trying a new key, and for writing a new fingerprint to the store
)

// stepEmbedded gives the new cookies to the server, the warden, the apps and the connections.
func (c *Cookies) stepEmbedded(ctx context.Context, want access.Cookies, u Users) error {
	a := c.authorityFor(want)
	if err := c.save(c.memory.After(c.state, want)); err != nil {
		return err
	}
	server := u.Server()
	if server != nil {
		if err := server.ChangeCookie(a); err != nil {
			return err
		}
	}
	c.Authority.Set(a)
	if server != nil && want.Also == "" { // remove streams only after the server refuses the old cookie
		if err := u.Store.RemoveForeignStreams(ctx, u.Store.Opened()); err != nil {
			return err
		}
	}
	u.RenewWarden(u.Conn.WardenLogin())
	if err := u.Apps.renew(a); err != nil || want.Use == c.state.Use {
		return err
	}
	return u.Conn.RedialAll(ctx, redialMax)
}

// stepExternal changes the cookies on an external NATS. It first updates the accepted fingerprints in
// the store. A failure after that does no harm, because the store lists both cookies while any node uses
// the old one.
func (c *Cookies) stepExternal(ctx context.Context, want access.Cookies, u Users) error {
	a := c.authorityFor(want)
	bucket, err := u.Store.Bucket()
	if err != nil {
		return err
	}
	newKey := want.Use != c.state.Use && u.Conn.Access.UsesCookieKey() && !u.Conn.Opts.Keyless
	if newKey {
		if err := u.tryKey(ctx, a, bucket.Identity()); err != nil {
			return fmt.Errorf("%w: %w", ErrCookieKey, err)
		}
	}
	write, cancel := context.WithTimeout(ctx, cookieStepMax)
	defer cancel()
	if err := bucket.ChangeCookies(write, want.Use, want.Accepted()); err != nil {
		return err
	}
	before := c.memory
	if err := c.save(before.After(c.state, want)); err != nil {
		return err
	}
	c.Authority.Set(a)
	if !newKey {
		return nil
	}
	limit := u.OutageMax / 2 // leave time to reconnect with the old key
	if err := u.Conn.RedialAll(ctx, limit); err != nil {
		c.Authority.Set(c.authorityFor(c.state))
		if err := errors.Join(c.save(before), u.Conn.RedialAll(context.WithoutCancel(ctx), limit)); err != nil {
			c.Log.Error("the node could not return to the old cookie", "err", err)
		}
		return err
	}
	u.RenewWarden(u.Conn.WardenLogin())
	return nil
}

// tryKey tests a new cookie's key before the node switches to it, by writing to the store through every
// server. A server may refuse the key, put it into another account, or give it no rights. A node that
// switched to such a key would lose its lease.
func (u Users) tryKey(ctx context.Context, a *cred.Authority, ours policy.Identity) error {
	ctx, cancel := context.WithTimeout(ctx, cookieStepMax)
	defer cancel()
	errs := async.Map(u.Conn.NATS().Servers(), func(addr string) error { return u.tryKeyAt(ctx, a, ours, addr) })
	// Ignore unreachable servers, unless all are unreachable. A server may be down, or may announce an
	// address that works only from another network.
	answers := slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return errors.Is(err, bus.ErrUnreachable) })
	if len(answers) == 0 {
		return cmp.Or(errs...)
	}
	return cmp.Or(answers...)
}

func (u Users) tryKeyAt(ctx context.Context, a *cred.Authority, ours policy.Identity, addr string) error {
	login, self := u.Conn.Access.At(addr).WithCookie(cred.NewCurrentAuthority(a), cred.Cluster), u.Conn.Opts.Name
	conn, err := bus.Dial(ctx, login, bus.Options{Name: self + " (another cookie)", Once: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	bucket, err := kv.Bind(ctx, conn.NATS(), kv.Options{Cluster: a.Cluster(), Node: self, APIPrefix: login.JetStream, AttemptMax: kv.SlowLink})
	if err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	if !bucket.Identity().Same(ours) {
		return fmt.Errorf("%s: logging in with the key opens bucket %s instead of this cluster's bucket %s", addr, bucket.Identity(), ours)
	}
	if _, err := bucket.Probe(ctx); err != nil {
		return fmt.Errorf("%s: nothing can be written with the key: %w", addr, err)
	}
	return nil
}
