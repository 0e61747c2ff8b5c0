package manager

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
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/machine"
)

// Errors about replacing the cookie. The first three are RefusalKinds, so that clients can recognize
// them in a reply.
var (
	ErrNoCookie      error = machine.RefusalKind("this node has no such cookie")                                 // from ChangeCookies
	ErrCookieStep    error = machine.RefusalKind("this change of cookies is more than one step")                 // from ChangeCookies: a step was skipped
	ErrCookieKey     error = machine.RefusalKind("an external NATS server does not accept the new cookie's key") // from ChangeCookies
	ErrCookieDropped       = errors.New("the cookie was replaced by another one")                                // the node was started with an old cookie
)

// CookieState has the fingerprints of the cookies that a node uses and accepts.
type CookieState = access.Cookies

// cookies knows which cookies a node uses and accepts, and replaces them while the node runs.
type cookies struct {
	cluster   string
	path      string                   // where the cookieFile is saved
	readFiles func() ([]Cookie, error) // may be nil
	log       *slog.Logger
	authority *cred.CurrentAuthority

	mu     sync.Mutex // one change at a time
	state  CookieState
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

// openCookies derives the keys from the node's cookies. If the node was replacing its cookie before a
// restart, it continues after the last step that it has saved.
func openCookies(o *Options, dataDir string, log *slog.Logger) (*cookies, error) {
	if o.Cookie.IsZero() {
		return nil, fmt.Errorf("%w: %w", ErrOptions, cred.ErrCookieEmpty)
	}
	c := &cookies{
		cluster: o.Cluster, path: filepath.Join(dataDir, cookieFileName), readFiles: o.Cookies, log: log,
		known: map[string]*cred.Authority{},
	}
	if err := c.load(); err != nil {
		return nil, fmt.Errorf("%s can't be used: %w. If you remove this file, the node uses only its cookie files", c.path, err)
	}
	defer c.forgetUnused()
	given := CookieState{Use: c.learn(o.Cookie), Also: c.learn(o.Also)}
	if c.memory.Use != "" && !slices.Contains(given.Accepted(), c.memory.Use) { // perhaps the first release has written the file
		for first, present := range firstFingerprints(o) {
			c.memory = c.memory.Renamed(first, present)
		}
	}
	var ok bool
	if c.state, ok = c.memory.Resume(given); !ok {
		return nil, fmt.Errorf("%w: this node was started with %s, but the new cookie is %s", ErrCookieDropped, given.Use, c.memory.Use)
	}
	if cred.HasFirstForm(o.Cookie) && c.state.Use == given.Use {
		log.Warn("the cookie has the form of the first release, so regent can't tell whether it is random", "hint", "replace it. Run: regent cookie rotate")
	}
	if c.state.Also != "" {
		log.Info("two cookies are accepted", "own", c.state.Use, "also", c.state.Also)
	}
	c.authority = cred.NewCurrentAuthority(c.authorityFor(c.state))
	return c, nil
}

// firstFingerprints maps the first release's fingerprints of the node's cookies to the present ones. It is slow.
func firstFingerprints(o *Options) map[string]string {
	defer debug.FreeOSMemory()
	all := map[string]string{}
	for _, cookie := range []Cookie{o.Cookie, o.Also} {
		if !cookie.IsZero() {
			all[cookie.FirstFingerprint()] = cookie.Fingerprint(o.Cluster)
		}
	}
	return all
}

func (c *cookies) current() CookieState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

func (c *cookies) load() error {
	var f cookieFile
	if found, err := readJSON(c.path, &f); !found || err != nil {
		return err
	}
	if f.Version != cookieFileVersion {
		return fmt.Errorf("version %d, expected %d", f.Version, cookieFileVersion)
	}
	c.memory = f.CookieMemory
	return nil
}

func (c *cookies) save(m access.CookieMemory) error {
	text, _ := json.Marshal(cookieFile{cookieFileVersion, m}) // strings always encode
	if err := replaceFile(c.path, append(text, '\n')); err != nil {
		return fmt.Errorf("write cookies: %w", err)
	}
	c.memory = m
	return nil
}

// learn derives the keys of a cookie and returns its fingerprint, or "" for the zero Cookie.
func (c *cookies) learn(cookie Cookie) string {
	a, err := cred.Derive(cookie, c.cluster)
	if err != nil {
		return ""
	}
	debug.FreeOSMemory() // deriving from a cookie that is not random needs 64 MiB
	c.known[a.Fingerprint()] = a
	return a.Fingerprint()
}

// forgetUnused deletes the keys of unused cookies. To accept such a cookie again, the node must find
// it in a cookie file.
func (c *cookies) forgetUnused() {
	maps.DeleteFunc(c.known, func(fingerprint string, _ *cred.Authority) bool {
		return !slices.Contains(c.state.Accepted(), fingerprint)
	})
}

// find reads the cookie files if the node does not know this cookie yet.
func (c *cookies) find(fingerprint string) error {
	var inFiles []string
	if c.known[fingerprint] == nil && c.readFiles != nil {
		all, err := c.readFiles()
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

func (c *cookies) authorityFor(s CookieState) *cred.Authority {
	if s.Also == "" {
		return c.known[s.Use]
	}
	return c.known[s.Use].Accepting(c.known[s.Also])
}

// cookieUsers are the parts of a node that must learn of new cookies.
type cookieUsers struct {
	conn        *connections
	server      func() *embedded.Server // the result is nil if the node is not a voter
	store       *store
	apps        *appLogins
	renewWarden func(login json.RawMessage)
	outageMax   time.Duration // how long the lease survives without the store
}

func (c *cookies) change(ctx context.Context, want CookieState, u cookieUsers) (CookieState, error) {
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
	if u.conn.access.Embedded {
		step = c.stepEmbedded
	}
	if err := step(ctx, want, u); err != nil {
		return c.state, err
	}
	c.state = want
	c.log.Info("this node has changed its cookies", "uses", want.Use, "accepts", want.Accepted())
	return want, nil
}

const (
	redialMax     = 10 * time.Second
	cookieStepMax = 5 * time.Second // for trying a new key, and for writing a new fingerprint to the store
)

// stepEmbedded gives the new cookies to the server, the warden, the apps and the connections.
func (c *cookies) stepEmbedded(ctx context.Context, want CookieState, u cookieUsers) error {
	a := c.authorityFor(want)
	if err := c.save(c.memory.After(c.state, want)); err != nil {
		return err
	}
	server := u.server()
	if server != nil {
		if err := server.ChangeCookie(a); err != nil {
			return err
		}
	}
	c.authority.Set(a)
	if server != nil && want.Also == "" { // remove streams only after the server refuses the old cookie
		if err := u.store.removeForeignStreams(ctx, u.store.opened.Load()); err != nil {
			return err
		}
	}
	u.renewWarden(u.conn.wardenLogin())
	if err := u.apps.renew(a); err != nil || want.Use == c.state.Use {
		return err
	}
	return u.conn.redialAll(ctx, redialMax)
}

// stepExternal changes the cookies on an external NATS. It first updates the accepted fingerprints in
// the store. A failure after that does no harm, because the store lists both cookies while any node uses
// the old one.
func (c *cookies) stepExternal(ctx context.Context, want CookieState, u cookieUsers) error {
	a := c.authorityFor(want)
	bucket, err := u.store.bucket()
	if err != nil {
		return err
	}
	newKey := want.Use != c.state.Use && u.conn.access.UsesCookieKey() && !u.conn.opts.Keyless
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
	c.authority.Set(a)
	if !newKey {
		return nil
	}
	limit := u.outageMax / 2 // leave time to reconnect with the old key
	if err := u.conn.redialAll(ctx, limit); err != nil {
		c.authority.Set(c.authorityFor(c.state))
		if err := errors.Join(c.save(before), u.conn.redialAll(context.WithoutCancel(ctx), limit)); err != nil {
			c.log.Error("the node could not return to the old cookie", "err", err)
		}
		return err
	}
	u.renewWarden(u.conn.wardenLogin())
	return nil
}

// tryKey tests a new cookie's key before the node switches to it, by writing to the store through every
// server. A server may refuse the key, put it into another account, or give it no rights. A node that
// switched to such a key would lose its lease.
func (u cookieUsers) tryKey(ctx context.Context, a *cred.Authority, ours policy.Identity) error {
	ctx, cancel := context.WithTimeout(ctx, cookieStepMax)
	defer cancel()
	servers := u.conn.NATS().Servers()
	errs := make([]error, len(servers))
	var trying sync.WaitGroup
	for i, addr := range servers {
		trying.Go(func() { errs[i] = u.tryKeyAt(ctx, a, ours, addr) })
	}
	trying.Wait()
	// Ignore unreachable servers, unless all are unreachable. A server may be down, or may announce an
	// address that works only from another network.
	answers := slices.DeleteFunc(slices.Clone(errs), func(err error) bool { return errors.Is(err, bus.ErrUnreachable) })
	if len(answers) == 0 {
		return cmp.Or(errs...)
	}
	return cmp.Or(answers...)
}

func (u cookieUsers) tryKeyAt(ctx context.Context, a *cred.Authority, ours policy.Identity, addr string) error {
	login, self := u.conn.access.At(addr).WithCookie(cred.NewCurrentAuthority(a), cred.Cluster), u.conn.opts.Name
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
