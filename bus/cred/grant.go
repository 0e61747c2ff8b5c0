package cred

import (
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/policy/access"
)

// Grant says what a user may do: everything in the account of an app, or what a role may do in the
// cluster.
type Grant struct {
	Name string // name of the user, as servers show it

	App  string   // the user is in the account of this app
	Deny []string // subjects that the user may not publish to

	Role    access.Role // set either App or Role
	Expires time.Time   // checked with the clocks of the servers; zero: never

	Cluster string // only set by ReadRole
}

// AllRights is the name in the certificate of a login with all rights. The servers don't filter the
// messages of such a login. No person and no app can have this name.
const AllRights = "regent client"

// Login is a key with its token and certificate, for somebody without the cookie. The certificate is
// valid only for clients. Several goroutines may use a Login.
type Login struct {
	secret
	get func() *login
	set func(*login)
}

type login struct {
	grant  Grant
	key    nkeys.KeyPair
	token  string
	leaf   tls.Certificate
	issuer *Authority
}

func newLogin(l *login) *Login {
	var now atomic.Pointer[login]
	now.Store(l)
	return &Login{get: now.Load, set: now.Store}
}

// LazyLogin returns a Login that calls create() at its first use. That only fails if the program is broken.
func LazyLogin(create func() (*Login, error)) *Login {
	made := sync.OnceValue(func() *Login { return must(create()) })
	return &Login{get: func() *login { return made().get() }, set: func(l *login) { made().set(l) }}
}

// LoginOf returns a Login for one of the built-in users, whose keys are derived from the cookie. Don't
// call Renew on this Login.
func (a *Authority) LoginOf(u User) (*Login, error) {
	leaf, err := a.newClientLeaf(AllRights)
	return newLogin(&login{key: a.keys().users[u], token: must(a.UserJWT(u)), leaf: leaf, issuer: a}), err
}

// NewLogin makes a user with a random key. Each app has its own NATS account, which separates it from
// the cluster and from other apps. Grant.Deny only prevents mistakes: an app can get around it, because
// a server sends an answer to any subject that a request names.
func (a *Authority) NewLogin(g Grant) (*Login, error) {
	l := newLogin(&login{grant: g, key: must(nkeys.CreateUser())})
	return l, l.Renew(a)
}

// Renew gets a new token and certificate from the authority. The key does not change.
func (l *Login) Renew(a *Authority) error {
	g, key := l.get().grant, l.get().key
	claims := jwt.NewUserClaims(public(key))
	claims.Name = g.Name
	if g.Role != "" {
		a.roleClaims(claims, g.Role)
	} else {
		claims.IssuerAccount = a.Identity().AppAccount(g.App)
		claims.Pub.Deny.Add(g.Deny...)
	}
	if !g.Expires.IsZero() {
		claims.Expires = g.Expires.Unix()
	}
	leaf, err := a.newClientLeaf(g.Name)
	if err == nil {
		l.set(&login{grant: g, key: key, token: must(claims.Encode(a.keys().accounts[Cluster])), leaf: leaf, issuer: a})
	}
	return err
}

// Key returns the public key of the user.
func (l *Login) Key() string { return public(l.get().key) }

// Token returns the token of the user.
func (l *Login) Token() (string, error) { return l.get().token, nil }

// Sign signs a server's nonce.
func (l *Login) Sign(nonce []byte) ([]byte, error) { return l.get().key.Sign(nonce) }

// TLS returns the TLS configuration for all connections of this login. Each handshake uses the
// latest certificate from Renew.
func (l *Login) TLS() *tls.Config {
	return clientConfig(func() (*Authority, *tls.Certificate, error) {
		now := l.get()
		return now.issuer, &now.leaf, nil
	}, nil)
}
