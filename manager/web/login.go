package web

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
)

// How does a person log in? "regent ui" proves to the cluster who the person is, and makes a link with a token. The browser
// trades that token for a cookie, once. The page keeps only hashes of both, and only in memory.

const (
	tokenMax   = 10 * time.Minute
	sessionMax = 30 * 24 * time.Hour
	passesMax  = 20 // tokens, and also sessions, of one person
)

// Visitor is a person who may use the page.
type Visitor struct {
	Name    string
	Role    func() (access.Role, error) // an error means that the login is no longer valid
	Watcher *remote.Watcher             // all visitors may share one

	// For is set if the Watcher's connection has more rights than the person. User names a person who has the cookie.
	For  *service.Asker
	User string
}

// client sends requests in the person's name.
func (v *Visitor) client(r *http.Request) remote.Client {
	c := v.Watcher.Client
	c.User = v.User
	if v.For != nil {
		asker := *v.For
		asker.From = hostOf(r.RemoteAddr) + " through the page of " + asker.From
		c.Service.For = &asker
	}
	return c
}

// NewToken returns a token for Link, and its hash for Page.Admit.
func NewToken() (token, hash string) {
	token = rand.Text()
	return token, hashOf(token)
}

func hashOf(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret))) }

// Link returns the URL that logs a browser in.
func Link(page, token string) string { return page + "/login?token=" + token }

// Admit lets the first browser in that brings the token with this hash.
func (p *Page) Admit(hash string, v Visitor) { p.tokens.add(hash, &v, tokenMax) }

// passes has the valid tokens or sessions, the oldest first.
type passes struct {
	mu  sync.Mutex
	all []pass
}

type pass struct {
	hash    string
	visitor *Visitor
	ends    time.Time
}

// add drops the person's oldest pass if there are too many. So nobody can fill the memory, or log other people out.
func (ps *passes) add(hash string, v *Visitor, valid time.Duration) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	own := 0
	for i, p := range slices.Backward(ps.all) {
		if p.visitor.Name == v.Name {
			own++
		}
		if p.visitor.Name == v.Name && own >= passesMax || time.Now().After(p.ends) {
			ps.all = slices.Delete(ps.all, i, i+1)
		}
	}
	ps.all = append(ps.all, pass{hash, v, time.Now().Add(valid).Round(0)}) // by the wall clock, which also runs while a laptop sleeps
}

// find returns the owner of a secret, or nil. If remove is true, the secret is no longer valid afterwards.
func (ps *passes) find(secret string, remove bool) *Visitor {
	hash := hashOf(secret)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	i := slices.IndexFunc(ps.all, func(p pass) bool { return p.hash == hash && time.Now().Before(p.ends) })
	if i < 0 {
		return nil
	}
	v := ps.all[i].visitor
	if remove {
		ps.all = slices.Delete(ps.all, i, i+1)
	}
	return v
}

// cookieFor returns the cookie without a value. Browsers share cookies between ports, so the name has the port.
func cookieFor(r *http.Request) *http.Cookie {
	c := &http.Cookie{Name: "regent-" + (&url.URL{Host: r.Host}).Port(), Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode}
	if c.Secure = r.TLS != nil || !isLoopback(hostOf(r.Host)); c.Secure { // without TLS, such a name is that of a proxy
		c.Name = "__Host-" + c.Name
	}
	return c
}

func sessionOf(r *http.Request) string {
	if c, err := r.Cookie(cookieFor(r).Name); err == nil {
		return c.Value
	}
	return ""
}

// login redirects at once, so that the token leaves the address bar.
func (p *Page) login(w http.ResponseWriter, r *http.Request) {
	if v := p.tokens.find(r.URL.Query().Get("token"), r.Method == http.MethodGet); v != nil && r.Method == http.MethodGet {
		c := cookieFor(r)
		c.Value, c.MaxAge = rand.Text(), int(sessionMax.Seconds())
		p.sessions.add(hashOf(c.Value), v, sessionMax)
		http.SetCookie(w, c)
	} else if v == nil && p.sessions.find(sessionOf(r), false) == nil {
		p.askForLogin(w, "This link was used already, or it is more than ten minutes old.")
		return
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

func (p *Page) logout(w http.ResponseWriter, r *http.Request) {
	p.sessions.find(sessionOf(r), true)
	c := cookieFor(r)
	c.MaxAge = -1
	http.SetCookie(w, c)
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// visit is one request of a person who is logged in.
type visit struct {
	*Visitor
	role    access.Role
	request *http.Request
}

// may reports whether the role allows a request. The nodes check that again.
func (v *visit) may(verb string) bool { return slices.Contains(v.role.Verbs(), verb) }

// mayAct reports whether the role allows actions and logs.
func (v *visit) mayAct() bool { return v.may(service.VerbTakeover) }

// identify returns an error with a sentence for the person.
func (p *Page) identify(r *http.Request) (*visit, error) {
	v := p.sessions.find(sessionOf(r), false)
	if v == nil {
		return nil, errNoSession
	}
	role, err := v.Role()
	if err != nil {
		p.sessions.find(sessionOf(r), true)
	}
	return &visit{v, role, r}, err
}

var errNoSession = errors.New("this browser is not logged in")

// withLogin answers only people who are logged in.
func (p *Page) withLogin(handle func(http.ResponseWriter, *visit)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch v, err := p.identify(r); {
		case err == nil && wantsUpdates(r):
			p.streams.serve(w, v, handle)
		case err == nil:
			p.loads.serve(w, v, handle)
		case r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Site") == "cross-site" && r.Header.Get("Sec-Fetch-Dest") == "document":
			// A link in a chat or a mail comes without the cookie. If the page loads itself again, the browser sends it.
			writeNotice(w, notice{Title: "One moment", Reload: true})
		default:
			p.askForLogin(w, sentence(err.Error()))
		}
	}
}

// quota limits the requests that one person has running, so that nobody can lock the others out.
type quota struct {
	mu      sync.Mutex
	running map[string]int
}

const requestsMax = 12

func (q *quota) add(name string, n int) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running == nil {
		q.running = map[string]int{}
	}
	q.running[name] += n
	return q.running[name]
}

func (q *quota) serve(w http.ResponseWriter, v *visit, handle func(http.ResponseWriter, *visit)) {
	defer q.add(v.Name, -1)
	if q.add(v.Name, 1) > requestsMax {
		http.Error(w, "This login has too many pages open. Close some, and try again.", http.StatusTooManyRequests)
		return
	}
	handle(w, v)
}

func (p *Page) askForLogin(w http.ResponseWriter, why string) {
	writeNotice(w, notice{Title: "Log in", Lines: []string{why, p.loginHelp}})
}
