// Package cred (not for users) makes and reads all credentials. [Access] says how to reach NATS and log in.
//
// Only the names in the API of package manager are meant for users.
//
// # How a cookie becomes a login
//
// Every process derives the same keys from the cookie and the cluster's name. So the cookie never
// crosses the network:
//
//	cookie, cluster ─▶ root ─▶ operator key   signs the tokens of the NATS accounts
//	                           account keys   sign the tokens of users
//	                           user keys      sign a server's nonce
//	                           CA key         signs TLS certificates
//	                           fingerprint    the cookie's public name
//
// At a voter's server, a client shows a certificate of the CA and a user's token, and signs the
// nonce. An external NATS has the user's public key in its configuration, so the signature is enough.
// Apps and people without the cookie get a [Login] with a random key instead of a derived one.
//
// Whoever has the cookie has all rights in the cluster. The separate users only prevent mistakes.
package cred

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/argon2"

	"github.com/regent/regent/policy/access"
)

// Never change these constants, or a label that is passed to expand(): running clusters would refuse the new version.
const (
	argonPasses  = 2
	argonKiB     = 64 << 10
	argonThreads = 1
	rootSalt     = "regent cookie 1\x00"
	keyBytes     = 32
)

// User selects one of the built-in NATS users. Any process with the cookie can log in as each of them.
type User int

// The users of a cluster.
const (
	Cluster User = iota // in the cluster's account; nodes log in as this user
	System              // in the system account of NATS
	Holder              // the regent CLI, when it has the cookie; the servers tell the nodes where this user connects from
)

// Authority holds everything that is derived from one cookie for one cluster. It never changes.
type Authority struct {
	secret
	cluster     string
	fingerprint string
	identity    Identity
	keys        func() *keys
	ca          *x509.Certificate
	accepted    []*Authority // see Accepting
}

type keys struct {
	root     []byte
	operator nkeys.KeyPair
	accounts [2]nkeys.KeyPair // indexed by User
	users    [3]nkeys.KeyPair // indexed by User
	ca       ed25519.PrivateKey
}

// Derive derives the authority of a cluster from c.
func Derive(c Cookie, cluster string) (*Authority, error) {
	if c.IsZero() {
		return nil, ErrCookieEmpty
	}
	if cluster == "" {
		return nil, errors.New("derive credentials: no cluster name")
	}
	return newAuthority(c.root(cluster), cluster), nil
}

// root returns the secret from which all keys of a cluster are derived.
//
// Servers show their certificate to everybody, so a stranger can test guessed cookies offline. For a
// cookie that is not random, argon2id makes each guess take 0.1 to 1.3 s. The salt makes the stranger
// start again for each cluster name.
func (c Cookie) root(cluster string) []byte {
	value, salt := []byte(c.value()), []byte(rootSalt+cluster)
	if looksRandom(c.value()) {
		return must(hkdf.Extract(sha256.New, value, salt))
	}
	return argon2.IDKey(value, salt, argonPasses, argonKiB, argonThreads, keyBytes)
}

func newAuthority(root []byte, cluster string) *Authority {
	nkey := func(prefix nkeys.PrefixByte, label string) nkeys.KeyPair {
		return must(nkeys.FromRawSeed(prefix, expand(root, label, cluster)))
	}
	k := &keys{
		root:     root,
		operator: nkey(nkeys.PrefixByteOperator, "operator"),
		accounts: [2]nkeys.KeyPair{
			Cluster: nkey(nkeys.PrefixByteAccount, "account app"),
			System:  nkey(nkeys.PrefixByteAccount, "account system"),
		},
		users: [3]nkeys.KeyPair{
			Cluster: nkey(nkeys.PrefixByteUser, "user app"),
			System:  nkey(nkeys.PrefixByteUser, "user system"),
			Holder:  nkey(nkeys.PrefixByteUser, "user holder"),
		},
		ca: ed25519.NewKeyFromSeed(expand(root, "ca", cluster)),
	}
	return &Authority{
		cluster: cluster, fingerprint: fingerprint(root), identity: newIdentity(cluster),
		keys: func() *keys { return k }, ca: newCA(k.ca),
	}
}

func expand(root []byte, label, cluster string) []byte {
	return must(hkdf.Expand(sha256.New, root, "regent/1/"+label+"\x00"+cluster, keyBytes))
}

func fingerprint(root []byte) string { return hex.EncodeToString(expand(root, "fingerprint", "")[:8]) }

// UserJWT returns the token of u.
func (a *Authority) UserJWT(u User) (string, error) {
	claims := jwt.NewUserClaims(public(a.keys().users[u]))
	claims.Name = "regent"
	switch u {
	case Cluster:
		// Only the servers may publish changes of the bucket. Otherwise a client could report a
		// change that was never stored, by mistake. On purpose it still can, through a digest.
		claims.Pub.Deny.Add(changeSubjects("*"))
	case Holder:
		claims.Name = access.CookieHolder
		a.roleClaims(claims, access.Holder)
		return claims.Encode(a.keys().accounts[Cluster])
	}
	claims.IssuerAccount = a.Identity().account(u)
	return claims.Encode(a.keys().accounts[u])
}

// login returns the options with which a client logs in to the voters' servers as u.
func (c *CurrentAuthority) login(u User, name string) []nats.Option {
	leaf := func(a *Authority) (tls.Certificate, error) { return a.NewLeaf(name) }
	token := func() (string, error) { return c.Get().UserJWT(u) }
	sign := func(nonce []byte) ([]byte, error) { return c.Get().Sign(u, nonce) }
	useToken := func(o *nats.Options) error { o.UserJWT, o.SignatureCB = token, sign; return nil } // nats.UserJWT would sign one more, as a test
	return []nats.Option{nats.Secure(c.TLSConfig(leaf, nil)), useToken}
}

// CookieKey returns the current public key for an external NATS, and the function that signs with it.
// Call it only if UsesCookieKey returns true.
func (a Access) CookieKey() (string, nats.SignatureHandler) {
	key := a.cookie.Get().keys().users[a.as]
	return public(key), key.Sign
}

// Sign signs a server's nonce as u.
func (a *Authority) Sign(u User, nonce []byte) ([]byte, error) { return a.keys().users[u].Sign(nonce) }

// PublicKey returns the public nkey of u. An external server needs only this key in its
// configuration.
func (a *Authority) PublicKey(u User) string { return public(a.keys().users[u]) }

// Cluster returns the name of the cluster.
func (a *Authority) Cluster() string { return a.cluster }

// Fingerprint returns the fingerprint of the cookie.
func (a *Authority) Fingerprint() string { return a.fingerprint }

// Hasher returns a hash function whose key comes from the cookie. Without the cookie, nobody can test a guess against a hash.
func (a *Authority) Hasher() func(string) string {
	key := expand(a.keys().root, "settings", a.cluster)
	return func(text string) string {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		return hex.EncodeToString(mac.Sum(nil)[:8])
	}
}

// Accepting returns a copy that also accepts the other authority's cookie, for a cookie change. The copy
// still logs in with its own cookie.
func (a *Authority) Accepting(other *Authority) *Authority {
	b := *a
	b.accepted = append(slices.Clone(a.accepted), other)
	return &b
}

// all returns all accepted authorities, this one first.
func (a *Authority) all() []*Authority { return append([]*Authority{a}, a.accepted...) }

// Fingerprints returns the fingerprints of all accepted cookies, its own first.
func (a *Authority) Fingerprints() []string {
	var list []string
	for _, o := range a.all() {
		list = append(list, o.fingerprint)
	}
	return list
}

// IsHolder reports whether the public key belongs to the built-in user Holder, which commands use when
// they log in with the cookie. It checks all accepted cookies.
func (a *Authority) IsHolder(key string) bool {
	return slices.ContainsFunc(a.all(), func(a *Authority) bool { return a.PublicKey(Holder) == key })
}

// FingerprintOfHolder returns the fingerprint of the cookie whose user Holder has this key. For other keys it returns Fingerprint.
func (a *Authority) FingerprintOfHolder(key string) string {
	for _, o := range a.all() {
		if o.PublicKey(Holder) == key {
			return o.fingerprint
		}
	}
	return a.fingerprint
}

// CurrentAuthority lets a running process replace its cookie. Each handshake uses the latest one.
type CurrentAuthority struct{ now atomic.Pointer[Authority] }

// NewCurrentAuthority returns a CurrentAuthority with its first value.
func NewCurrentAuthority(a *Authority) *CurrentAuthority {
	c := &CurrentAuthority{}
	c.Set(a)
	return c
}

// Get returns the current authority.
func (c *CurrentAuthority) Get() *Authority { return c.now.Load() }

// Set replaces the authority for all later handshakes. Existing connections stay open.
func (c *CurrentAuthority) Set(a *Authority) { c.now.Store(a) }

func public(key nkeys.KeyPair) string { return must(key.PublicKey()) }

// must panics on an error. Use it for calls that only a bug in this package can make fail.
func must[T any](v T, err error) T {
	if err != nil {
		panic("cred: " + err.Error())
	}
	return v
}
