package cred

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

// Access is a login for an external NATS, with its certificates. The zero value has no login. It is
// secret.
type Access struct {
	Creds    string `json:"creds,omitempty"` // file with token and key of a user
	NKey     string `json:"nkey,omitempty"`  // file with the seed of a user's key
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`

	CA       string `json:"ca,omitempty"`   // file with the CA of the server's certificate; empty: the CAs of the system
	Cert     string `json:"cert,omitempty"` // file with our own certificate
	Key      string `json:"key,omitempty"`  // file with its key
	TLSFirst bool   `json:"tls_first,omitempty"`

	Nodes bool `json:"nodes,omitempty"` // the servers are those of the nodes; their certificates are valid at any address
}

// ErrAccess is wrapped by every error of Check.
var ErrAccess = errors.New("invalid credentials")

// Shows reports whether l has a login other than a certificate.
func (l Access) Shows() bool {
	return l.Creds != "" || l.NKey != "" || l.User != "" || l.Token != ""
}

// WithUserinfo returns l with the login in a URL: USER:PASSWORD@ or TOKEN@.
func (l Access) WithUserinfo(u *url.Userinfo) Access {
	if u == nil {
		return l
	}
	if password, ok := u.Password(); ok {
		l.User, l.Password = u.Username(), password
	} else {
		l.Token = u.Username()
	}
	return l
}

// Check finds invalid credentials before a connection is tried. The error contains no secret.
func (l Access) Check() error {
	shown := 0
	for _, s := range []string{l.Creds, l.NKey, l.User, l.Token} {
		if s != "" {
			shown++
		}
	}
	if shown > 1 {
		return fmt.Errorf("%w: give one of a credentials file, an nkey, user and password, or a token", ErrAccess)
	}
	for _, check := range []func() error{l.checkCreds, l.checkNKey, l.checkTLS} {
		if err := check(); err != nil {
			return fmt.Errorf("%w: %w", ErrAccess, err)
		}
	}
	return nil
}

func (l Access) checkCreds() error {
	if l.Creds == "" {
		return nil
	}
	raw, err := os.ReadFile(l.Creds)
	if err != nil {
		return fmt.Errorf("credentials file %s: %w", l.Creds, bare(err))
	}
	if _, err := jwt.ParseDecoratedJWT(raw); err != nil {
		return fmt.Errorf("credentials file %s: no user token in it: %w", l.Creds, err)
	}
	if _, err := jwt.ParseDecoratedUserNKey(raw); err != nil {
		return fmt.Errorf("credentials file %s: no user key in it: %w", l.Creds, err)
	}
	return nil
}

func (l Access) checkNKey() error {
	if l.NKey == "" {
		return nil
	}
	raw, err := os.ReadFile(l.NKey)
	if err != nil {
		return fmt.Errorf("nkey file %s: %w", l.NKey, bare(err))
	}
	kp, err := nkeys.ParseDecoratedNKey(raw)
	if err != nil {
		return fmt.Errorf("nkey file %s: no seed in it", l.NKey) // the parser's error may contain part of the seed
	}
	defer kp.Wipe()
	if key, err := kp.PublicKey(); err != nil || !nkeys.IsValidPublicUserKey(key) {
		return fmt.Errorf("nkey file %s: not the seed of a user", l.NKey)
	}
	return nil
}

func (l Access) checkTLS() error {
	if (l.Cert == "") != (l.Key == "") {
		return errors.New("a certificate needs its key, and a key its certificate")
	}
	if l.Cert != "" {
		if _, err := tls.LoadX509KeyPair(l.Cert, l.Key); err != nil {
			return fmt.Errorf("certificate %s with key %s: %w", l.Cert, l.Key, err)
		}
	}
	if l.CA == "" {
		return nil
	}
	raw, err := os.ReadFile(l.CA)
	if err != nil {
		return fmt.Errorf("CA file %s: %w", l.CA, bare(err))
	}
	if !x509.NewCertPool().AppendCertsFromPEM(raw) {
		return fmt.Errorf("CA file %s: no certificate in it", l.CA)
	}
	return nil
}

// Options returns the options for a connection. Each connection reads the files again, so renewed
// files work without a restart.
func (l Access) Options() ([]nats.Option, error) {
	var opts []nats.Option
	switch {
	case l.Creds != "":
		opts = append(opts, nats.UserCredentials(l.Creds))
	case l.NKey != "":
		o, err := nats.NkeyOptionFromSeed(l.NKey)
		if err != nil {
			return nil, fmt.Errorf("%w: nkey file %s: %w", ErrAccess, l.NKey, err)
		}
		opts = append(opts, o)
	case l.User != "":
		opts = append(opts, nats.UserInfo(l.User, l.Password))
	case l.Token != "":
		opts = append(opts, nats.Token(l.Token))
	}
	if l.Cert != "" {
		opts = append(opts, nats.ClientCert(l.Cert, l.Key))
	}
	if l.CA != "" {
		opts = append(opts, nats.RootCAs(l.CA))
	}
	if l.Nodes { // must be first, because the other options add to it
		opts = append([]nats.Option{nats.Secure(&tls.Config{MinVersion: tls.VersionTLS13, ServerName: clusterName})}, opts...)
	}
	if l.TLSFirst {
		opts = append(opts, nats.TLSHandshakeFirst())
	}
	return opts, nil
}

// NKeyOption logs in to an external server with the key of u. The server knows only the public key,
// see Stanza.
func (a *Authority) NKeyOption(u User) nats.Option {
	return nats.Nkey(a.PublicKey(u), func(nonce []byte) ([]byte, error) { return a.Sign(u, nonce) })
}

// WriteNKey writes the files that any NATS client needs to connect as u to an external server: url
// and nkey, and ca if it is not empty. The server must know the key of u.
func (a *Authority) WriteNKey(dir string, u User, url string, ca []byte) error {
	return writeNKey(dir, url, ca, a.keys().users[u])
}

// WriteNKey is like Authority.WriteNKey, for this login. The extra file login has the token, from
// which commands read the name and the role.
func (l *Login) WriteNKey(dir, url string, ca []byte) error {
	now := l.open()
	return writeNKey(dir, url, ca, now.key, file{FileLogin, []byte(now.token + "\n")})
}

func writeNKey(dir, url string, ca []byte, key nkeys.KeyPair, more ...file) error {
	seed, err := key.Seed()
	if err != nil {
		return fmt.Errorf("write credentials to %s: %w", dir, err)
	}
	if len(ca) > 0 {
		more = append(more, file{FileCA, ca})
	}
	return writeDir(dir, append(more, file{FileURL, []byte(url + "\n")}, file{FileNKey, append(seed, '\n')}))
}
