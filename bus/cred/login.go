package cred

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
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

	Role    access.Role // instead of App
	Expires time.Time   // checked with the clocks of the servers; zero: never

	Cluster string // only set by ReadRole
}

// AllRights is the name of a login that is as secret as the cookie. The servers don't filter its
// messages. No person and no app can have this name.
const AllRights = "regent client"

// Login is a user with its own random key, which exists nowhere else. Several goroutines may use
// it.
type Login struct { // see Cookie for why these are functions
	open func() *login
	put  func(*login)
}

type login struct {
	grant Grant
	token string
	key   nkeys.KeyPair
	leaf  tls.Certificate
	a     *Authority
}

// NewLogin makes a user. The account separates an app from the cluster and from other apps.
// Grant.Deny only prevents mistakes: an app can get around it, because a server sends an answer to
// any subject that a request names. Logins of apps don't expire, so they don't depend on clocks.
//
// The certificate is only valid for clients. Nobody accepts it as a server's certificate.
func (a *Authority) NewLogin(g Grant) (*Login, error) {
	key, err := nkeys.CreateUser()
	if err != nil {
		return nil, fmt.Errorf("make key of %s: %w", g.Name, err)
	}
	made, err := a.login(key, g)
	if err != nil {
		return nil, err
	}
	var now atomic.Pointer[login]
	now.Store(made)
	return &Login{now.Load, now.Store}, nil
}

// Renew makes a new token and certificate that a accepts. The key stays. Later handshakes use them.
func (l *Login) Renew(a *Authority) error {
	made, err := a.login(l.open().key, l.open().grant)
	if err != nil {
		return err
	}
	l.put(made)
	return nil
}

// login makes the token and the certificate for a key.
func (a *Authority) login(key nkeys.KeyPair, g Grant) (*login, error) {
	claims := jwt.NewUserClaims(public(key))
	claims.Name = g.Name
	if g.Role != "" {
		a.roleClaims(claims, g.Role)
	} else {
		claims.IssuerAccount = a.identity.AppAccount(g.App)
		claims.Pub.Deny.Add(g.Deny...)
	}
	if !g.Expires.IsZero() {
		claims.Expires = g.Expires.Unix()
	}
	token, err := claims.Encode(a.keys().accounts[Cluster])
	if err != nil {
		return nil, fmt.Errorf("user token of %s: %w", g.Name, err)
	}
	leaf, err := a.newClientLeaf(g.Name)
	if err != nil {
		return nil, err
	}
	return &login{grant: g, token: token, key: key, leaf: leaf, a: a}, nil
}

// Key returns the public key of the user.
func (l *Login) Key() string { return public(l.open().key) }

// Token returns the token of the user.
func (l *Login) Token() (string, error) { return l.open().token, nil }

// Sign signs a server's nonce.
func (l *Login) Sign(nonce []byte) ([]byte, error) { return l.open().key.Sign(nonce) }

// TLS returns the TLS configuration for all connections of this login. Each handshake uses the
// latest certificate from Renew.
func (l *Login) TLS() *tls.Config {
	return clientConfig(func() (*Authority, *tls.Certificate, error) {
		now := l.open()
		return now.a, &now.leaf, nil
	}, nil)
}

// Rewrite replaces the files that Write has written into dir, one after the other.
func (l *Login) Rewrite(dir string) error { return l.writeEach(dir, writeSecret) }

// Write writes the files creds, ca, cert and key with mode 0600 into dir. dir must exist, and the
// files must not. There is no fsync, because the files are only needed while the process runs.
func (l *Login) Write(dir string) error { return l.writeEach(dir, createSecret) }

func (l *Login) writeEach(dir string, write func(path string, data []byte) error) error {
	files, err := l.open().files()
	if err != nil {
		return fmt.Errorf("write credentials to %s: %w", dir, err)
	}
	for _, f := range files {
		if err := write(filepath.Join(dir, f.name), f.data); err != nil {
			return fmt.Errorf("write credentials to %s: %s: %w", dir, f.name, err)
		}
	}
	return nil
}

func (l *login) files() ([]file, error) {
	seed, err := l.key.Seed()
	if err != nil {
		return nil, fmt.Errorf("user seed: %w", err)
	}
	creds, err := jwt.FormatUserConfig(l.token, seed)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(l.leaf.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return []file{
		{FileCreds, creds},
		{FileCA, l.a.CA()},
		{FileCert, pemBlock("CERTIFICATE", l.leaf.Certificate[0])},
		{FileKey, pemBlock("PRIVATE KEY", key)},
	}, nil
}

// createSecret fails if the file exists.
func createSecret(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return bare(err)
	}
	_, err = f.Write(data)
	if closed := f.Close(); err == nil {
		err = closed
	}
	return bare(err)
}

// String returns [redacted].
func (l Login) String() string { return redacted }

// Format prints [redacted], whatever the verb.
func (l Login) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue returns [redacted].
func (l Login) LogValue() slog.Value { return slog.StringValue(redacted) }
