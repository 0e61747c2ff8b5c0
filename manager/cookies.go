package manager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/machine"
)

// Errors of ChangeCookies, besides ErrNotRunning. Clients recognise a RefusalKind in a reply.
var (
	// ErrNoCookie: this machine has no cookie with that fingerprint.
	ErrNoCookie error = machine.RefusalKind("no such cookie here")
	// ErrCookieStep: the change is more than one step. It would cut this node off from nodes that
	// have not made it yet.
	ErrCookieStep error = machine.RefusalKind("not a step from the cookies of now")
	// ErrCookieKey: with the key of the new cookie, a server of an external NATS refuses this node,
	// or does not let it use the bucket.
	ErrCookieKey error = machine.RefusalKind("an external NATS server does not serve the new cookie's key")
	// ErrCookieDropped is wrapped if a node starts with a cookie that the cluster has dropped.
	ErrCookieDropped = errors.New("the cookie was replaced by another one")
)

// CookieState has the fingerprints of the cookies that a node uses and accepts.
type CookieState struct {
	Use  string // the node shows this one to others
	Also string // the node accepts this one too; empty: none
}

func (c CookieState) accepts() []string {
	if c.Also == "" {
		return []string{c.Use}
	}
	return []string{c.Use, c.Also}
}

// isStepTo reports whether a node in state c can still talk to a node in state next. It can if next
// accepts one cookie more or one less, or uses the other one of the same two.
func (c CookieState) isStepTo(next CookieState) bool {
	switch {
	case c.Use == next.Use:
		return c.Also == "" || next.Also == "" || c.Also == next.Also
	case c.Also == next.Use:
		return next.Also == c.Use
	}
	return false
}

type cookies struct {
	changing sync.Mutex // one change at a time; guards the fields below
	cluster  string
	own      Cookie
	also     Cookie // zero: none
	file     cookieFile
}

func (c *cookies) state() CookieState {
	s := CookieState{Use: c.own.Fingerprint(c.cluster)}
	if !c.also.IsZero() {
		s.Also = c.also.Fingerprint(c.cluster)
	}
	return s
}

// cookieFile is what a node remembers about its cookies over restarts: which of two it used last,
// and which were dropped. It has fingerprints, no secrets.
type cookieFile struct {
	Version int      `json:"v"`
	Use     string   `json:"use"`
	Also    string   `json:"also,omitempty"`
	Dropped []string `json:"dropped,omitempty"`
}

const (
	cookieFileName    = "cookie.json"
	cookieFileVersion = 1
	droppedMax        = 16 // the file keeps only the newest
)

func loadCookieFile(dir string) (cookieFile, error) {
	path := filepath.Join(dir, cookieFileName)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return cookieFile{}, nil
	}
	var f cookieFile
	if err == nil {
		err = json.Unmarshal(raw, &f)
	}
	if err == nil && f.Version != cookieFileVersion {
		err = fmt.Errorf("version %d, expected %d", f.Version, cookieFileVersion)
	}
	if err != nil {
		return cookieFile{}, fmt.Errorf("%s can't be used: %w; without it the node goes by its cookie files alone", path, err)
	}
	return f, nil
}

func (f cookieFile) save(dir string) error {
	f.Version = cookieFileVersion
	raw, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if err := replaceFile(filepath.Join(dir, cookieFileName), append(raw, '\n')); err != nil {
		return fmt.Errorf("write cookies: %w", err)
	}
	return nil
}

func (f cookieFile) after(before, now CookieState) cookieFile {
	next := cookieFile{Use: now.Use, Also: now.Also, Dropped: slices.Clone(f.Dropped)}
	for _, fp := range before.accepts() {
		if !slices.Contains(now.accepts(), fp) {
			next.Dropped = append(next.Dropped, fp)
		}
	}
	next.Dropped = slices.DeleteFunc(next.Dropped, func(fp string) bool { return slices.Contains(now.accepts(), fp) })
	next.Dropped = next.Dropped[max(0, len(next.Dropped)-droppedMax):]
	return next
}

// firstCookies returns the keys of the cookies in Options, after the last change that the node
// remembers.
func (n *Node) firstCookies(dir string) (*cred.Authority, error) {
	c := &n.cookies
	c.changing.Lock()
	defer c.changing.Unlock()
	c.cluster, c.own, c.also = n.opts.Cluster, n.opts.Cookie, n.opts.Also
	if c.own.IsZero() {
		return nil, fmt.Errorf("%w: %w", ErrOptions, cred.ErrCookieEmpty)
	}
	if c.also.Equal(c.own) {
		c.also = Cookie{}
	}
	if err := c.applyFile(dir); err != nil {
		return nil, err
	}
	a, err := n.authorityOf(c.own, c.also)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if !c.also.IsZero() {
		n.log.Info("two cookies are accepted", "own", a.Fingerprint(), "also", c.also.Fingerprint(c.cluster))
	}
	return a, nil
}

// applyFile reads the cookie file, and removes cookies that were dropped. If Options has the two
// cookies of the last run in the other order, it swaps them.
func (c *cookies) applyFile(dir string) (err error) {
	if c.file, err = loadCookieFile(dir); err != nil || c.file.Use == "" {
		return err
	}
	dropped := func(k Cookie) bool { return !k.IsZero() && slices.Contains(c.file.Dropped, k.Fingerprint(c.cluster)) }
	if dropped(c.also) {
		c.also = Cookie{}
	}
	if !c.also.IsZero() && (dropped(c.own) || c.state() == CookieState{Use: c.file.Also, Also: c.file.Use}) {
		c.own, c.also = c.also, c.own
	}
	if dropped(c.also) {
		c.also = Cookie{}
	}
	if dropped(c.own) {
		return fmt.Errorf("%w: this node was given %s, and goes by %s since", ErrCookieDropped, c.own.Fingerprint(c.cluster), c.file.Use)
	}
	return nil
}

func (n *Node) authorityOf(own, also Cookie) (*cred.Authority, error) {
	a, err := cred.Derive(own, n.opts.Cluster)
	if err != nil || also.IsZero() {
		return a, err
	}
	other, err := cred.Derive(also, n.opts.Cluster)
	if err != nil {
		return nil, err
	}
	return a.Accepting(other), nil
}

// CookieState returns which cookies the node uses and accepts.
func (n *Node) CookieState() (CookieState, error) {
	if n.running() == nil {
		return CookieState{}, ErrNotRunning
	}
	n.cookies.changing.Lock()
	defer n.cookies.changing.Unlock()
	return n.cookies.state(), nil
}

// ChangeCookies changes the cookies of the running node, without stopping anything. It makes one
// step: accept a new cookie, use it, or drop the old one. To replace the cookie of a cluster, make
// each step on all nodes before the next step. "regent cookie rotate" does this.
//
// ChangeCookies finds cookies by their fingerprints in Options.Cookies. The node remembers the step
// over restarts.
//
// If an external NATS accepts the key that is derived from the cookie, ChangeCookies first tries
// the new key with separate connections. If a server refuses it, nothing changes.
//
// Errors: ErrNoCookie, ErrCookieStep, ErrCookieKey, ErrNotRunning, and those of the disk and of an
// external NATS.
func (n *Node) ChangeCookies(ctx context.Context, want CookieState) (CookieState, error) {
	p := n.running()
	if p == nil {
		return CookieState{}, ErrNotRunning
	}
	c := &n.cookies
	c.changing.Lock()
	defer c.changing.Unlock()
	now := c.state()
	if !now.isStepTo(want) {
		return now, fmt.Errorf("%w: it uses %s and accepts %v; accept, use and drop are three steps", ErrCookieStep, now.Use, now.accepts())
	}
	own, err := n.findCookie(want.Use)
	if err != nil {
		return now, err
	}
	also := Cookie{}
	if want.Also != "" {
		if also, err = n.findCookie(want.Also); err != nil {
			return now, err
		}
	}
	change := p.changeCookies
	if n.plan.external {
		change = p.changeCookiesExternal
	}
	if err := change(ctx, cookieStep{own: own, also: also, reconnect: now.Use != want.Use, file: c.file.after(now, want)}); err != nil {
		return now, err
	}
	c.own, c.also = own, also
	n.log.Info("cookies", "uses", want.Use, "accepts", want.accepts())
	return want, nil
}

// findCookie finds the cookie with a fingerprint, among those in use or in the cookie files.
func (n *Node) findCookie(fingerprint string) (Cookie, error) {
	known := []Cookie{n.cookies.own, n.cookies.also}
	for _, c := range known {
		if !c.IsZero() && c.Fingerprint(n.opts.Cluster) == fingerprint {
			return c, nil
		}
	}
	if n.opts.Cookies == nil {
		return Cookie{}, fmt.Errorf("%w: %s", ErrNoCookie, fingerprint)
	}
	files, err := n.opts.Cookies()
	if err != nil {
		return Cookie{}, fmt.Errorf("%w: %s: %w", ErrNoCookie, fingerprint, err)
	}
	defer debug.FreeOSMemory() // a fingerprint of a cookie that is not random needs 64 MiB
	var have []string
	for _, c := range files {
		if c.Fingerprint(n.opts.Cluster) == fingerprint {
			return c, nil
		}
		have = append(have, c.Fingerprint(n.opts.Cluster))
	}
	return Cookie{}, fmt.Errorf("%w: %s; its files have %v", ErrNoCookie, fingerprint, have)
}

// cookieStep is one step of ChangeCookies.
type cookieStep struct {
	own, also Cookie
	reconnect bool       // the node uses another cookie than before
	file      cookieFile // what the node remembers after the step
}

func (p *parts) saveCookies(f cookieFile) error {
	if err := f.save(p.dir); err != nil {
		return err
	}
	p.node.cookies.file = f
	return nil
}

// changeCookies gives the new cookies to the server, the warden, the apps and the connections. If
// the node uses another cookie than before, its connections reconnect one after the other.
func (p *parts) changeCookies(ctx context.Context, t cookieStep) error {
	a, err := p.node.authorityOf(t.own, t.also)
	if err != nil {
		return err
	}
	login, err := p.newWardenLogin(t.own, t.also)
	if err != nil {
		return err
	}
	if err := p.saveCookies(t.file); err != nil {
		return err
	}
	if p.server != nil {
		if err := p.server.ChangeCookie(a); err != nil {
			return err
		}
	}
	p.node.authority.Set(a)
	if p.server != nil && t.also.IsZero() { // sweep only after the server refuses the old cookie
		if err := p.store.sweep(ctx); err != nil {
			return err
		}
	}
	p.guard.warden.Renew(login)
	if err := p.logins.renew(a); err != nil {
		return err
	}
	if !t.reconnect {
		return nil
	}
	return p.redial(ctx, redialMax)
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
	return service.CookieReply(state), err
}
