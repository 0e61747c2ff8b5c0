package cred

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/argon2"
)

// Cost of argon2id: 0.1 to 1.3 s for each cookie that is not random. The salt is the cluster's
// name, because the processes share nothing else but the cookie.
const (
	argonPasses  = 2
	argonKiB     = 64 << 10
	argonThreads = 1
	rootSalt     = "regent cookie 1\x00"
	keyBytes     = 32
)

// Labels of the derived keys. Never change the meaning of a label: all clusters would lose their
// data.
const (
	labelFingerprint    = "fingerprint"
	labelOperator       = "operator"
	labelClusterAccount = "account app"
	labelSysAccount     = "account system"
	labelClusterUser    = "user app"
	labelSysUser        = "user system"
	labelHolder         = "user holder"
	labelCA             = "ca"
)

// User is a NATS user that every process with the cookie has.
type User int

// The users of a cluster.
const (
	Cluster User = iota // in the cluster's account; may do everything except use NATS's own system subjects
	System              // in the system account: server events, raft of the meta group
	Holder              // an admin, for commands; the servers tell the nodes where this user is
)

// Authority holds everything that is derived from one cookie for one cluster. It never changes.
// Several goroutines may use it.
type Authority struct {
	cluster     string
	fingerprint string
	identity    Identity
	ca          *x509.Certificate
	pool        *x509.CertPool // CA certificates of this authority and of accepted
	keys        func() *keys   // see Cookie for why this is a function
	accepted    []*Authority   // further authorities, see Accepting
}

type keys struct {
	operator nkeys.KeyPair
	accounts [2]nkeys.KeyPair // by User
	users    [3]nkeys.KeyPair // by User
	ca       ed25519.PrivateKey
}

// Derive derives the authority of a cluster from c. The first call is slow if the cookie is not
// random.
func Derive(c Cookie, cluster string) (*Authority, error) {
	if c.IsZero() {
		return nil, ErrCookieEmpty
	}
	if cluster == "" {
		return nil, errors.New("derive credentials: no cluster name")
	}
	return newAuthority(c.root(cluster), cluster)
}

// root returns the secret from which all keys of a cluster are derived. Each cluster has another
// root, so an attacker must guess for each cluster separately. Only cookies that are not random
// need the slow argon2id. Concurrent callers wait for one derivation.
func (c Cookie) root(cluster string) []byte {
	s := c.open()
	s.mu.Lock()
	defer s.mu.Unlock()
	if root := s.roots[cluster]; root != nil {
		return root
	}
	secret, salt := []byte(s.value), []byte(rootSalt+cluster)
	var root []byte
	if random(s.value) {
		mac := hmac.New(sha256.New, salt)
		mac.Write(secret)
		root = mac.Sum(nil)
	} else {
		root = argon2.IDKey(secret, salt, argonPasses, argonKiB, argonThreads, keyBytes)
	}
	if s.roots == nil {
		s.roots = map[string][]byte{}
	}
	s.roots[cluster] = root
	return root
}

// Derived returns the root, for another process of the same user. It is as secret as the cookie:
// its owner has all rights in this cluster.
func (c Cookie) Derived(cluster string) string {
	return base64.RawStdEncoding.EncodeToString(c.root(cluster))
}

// FromDerived is like Derive, for a result of Derived.
func FromDerived(derived, cluster string) (*Authority, error) {
	root, err := base64.RawStdEncoding.DecodeString(derived)
	if err != nil || len(root) != keyBytes {
		return nil, errors.New("derive credentials: not what a cookie was derived to")
	}
	return newAuthority(root, cluster)
}

func newAuthority(root []byte, cluster string) (*Authority, error) {
	k := deriveKeys(root, cluster)
	ca, err := newCA(k.ca)
	if err != nil {
		return nil, fmt.Errorf("derive credentials: %w", err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(ca)
	return &Authority{
		cluster:     cluster,
		fingerprint: fingerprint(root),
		identity:    newIdentity(cluster),
		ca:          ca,
		pool:        pool,
		keys:        func() *keys { return k },
	}, nil
}

func deriveKeys(root []byte, cluster string) *keys {
	return &keys{
		operator: nkey(root, nkeys.PrefixByteOperator, labelOperator, cluster),
		accounts: [2]nkeys.KeyPair{
			Cluster: nkey(root, nkeys.PrefixByteAccount, labelClusterAccount, cluster),
			System:  nkey(root, nkeys.PrefixByteAccount, labelSysAccount, cluster),
		},
		users: [3]nkeys.KeyPair{
			Cluster: nkey(root, nkeys.PrefixByteUser, labelClusterUser, cluster),
			System:  nkey(root, nkeys.PrefixByteUser, labelSysUser, cluster),
			Holder:  nkey(root, nkeys.PrefixByteUser, labelHolder, cluster),
		},
		ca: ed25519.NewKeyFromSeed(expand(root, labelCA, cluster)),
	}
}

// expand derives one key. The label contains the cluster's name, so clusters with the same cookie
// have different keys.
func expand(root []byte, label, cluster string) []byte {
	key, err := hkdf.Expand(sha256.New, root, "regent/1/"+label+"\x00"+cluster, keyBytes)
	if err != nil {
		panic(fmt.Sprintf("cred: expand %s: %v", label, err)) // only for lengths above 8160
	}
	return key
}

func fingerprint(root []byte) string {
	return hex.EncodeToString(expand(root, labelFingerprint, "")[:8])
}

func nkey(root []byte, prefix nkeys.PrefixByte, label, cluster string) nkeys.KeyPair {
	kp, err := nkeys.FromRawSeed(prefix, expand(root, label, cluster))
	if err != nil {
		panic(fmt.Sprintf("cred: nkey %s: %v", label, err)) // only for wrong lengths and prefixes
	}
	return kp
}

func public(kp nkeys.KeyPair) string {
	s, err := kp.PublicKey()
	if err != nil {
		panic(fmt.Sprintf("cred: public key: %v", err)) // only after Wipe
	}
	return s
}

// Accepting returns a copy of a that also accepts nodes and clients with the cookie of other. It is
// used while one cookie replaces the other. The copy still presents its own certificates.
func (a *Authority) Accepting(other *Authority) *Authority {
	b := *a
	b.accepted = append(slices.Clone(a.accepted), other)
	b.pool = x509.NewCertPool()
	for _, o := range b.all() {
		b.pool.AddCert(o.ca)
	}
	return &b
}

// all returns a and the other accepted authorities.
func (a *Authority) all() []*Authority { return append([]*Authority{a}, a.accepted...) }

// Fingerprints returns the fingerprints of all accepted cookies, its own first.
func (a *Authority) Fingerprints() []string {
	var list []string
	for _, o := range a.all() {
		list = append(list, o.fingerprint)
	}
	return list
}

// Cluster returns the name of the cluster.
func (a *Authority) Cluster() string { return a.cluster }

// Fingerprint returns the fingerprint of the cookie.
func (a *Authority) Fingerprint() string { return a.fingerprint }

// PublicKey returns the public nkey of u. An external server needs only this key in its
// configuration.
func (a *Authority) PublicKey(u User) string { return public(a.keys().users[u]) }

// IsHolder reports whether key is the key of the user Holder, for a's cookie or another accepted
// one.
func (a *Authority) IsHolder(key string) bool {
	return slices.ContainsFunc(a.all(), func(a *Authority) bool { return a.PublicKey(Holder) == key })
}

// Sign signs a server's nonce as u.
func (a *Authority) Sign(u User, nonce []byte) ([]byte, error) { return a.keys().users[u].Sign(nonce) }

// String returns [redacted].
func (a *Authority) String() string { return redacted }

// Format prints [redacted], whatever the verb.
func (a *Authority) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue returns the public parts.
func (a *Authority) LogValue() slog.Value {
	return slog.GroupValue(slog.String("cluster", a.cluster), slog.String("fingerprint", a.fingerprint))
}
