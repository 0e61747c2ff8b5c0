package cred

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// CurrentAuthority holds an authority that can be replaced. Its connections use the current one at
// every handshake. So a new cookie needs no new process and no new listener. Several goroutines may
// use it.
type CurrentAuthority struct{ now atomic.Pointer[Authority] }

// NewCurrentAuthority returns a CurrentAuthority that holds a.
func NewCurrentAuthority(a *Authority) *CurrentAuthority {
	c := &CurrentAuthority{}
	c.Set(a)
	return c
}

// Get returns the current authority.
func (c *CurrentAuthority) Get() *Authority { return c.now.Load() }

// Set replaces the authority for all later handshakes. Existing connections stay.
func (c *CurrentAuthority) Set(a *Authority) { c.now.Store(a) }

// NKey returns the current public key of u and a function that signs with it. It is for external
// servers, see [Authority.NKeyOption].
func (c *CurrentAuthority) NKey(u User) (string, nats.SignatureHandler) {
	a := c.Get()
	return a.PublicKey(u), func(nonce []byte) ([]byte, error) { return a.Sign(u, nonce) }
}

// leaves caches the certificate of one end of a connection. A new authority needs a new
// certificate.
type leaves struct {
	authority *CurrentAuthority
	make      func(*Authority) (tls.Certificate, error)

	mu  sync.Mutex
	of  *Authority
	own tls.Certificate
}

// get returns the current authority and this end's certificate for it.
func (l *leaves) get() (*Authority, *tls.Certificate, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.authority.Get()
	if l.of != a {
		own, err := l.make(a)
		if err != nil {
			return nil, nil, err
		}
		l.of, l.own = a, own
	}
	own := l.own
	return a, &own, nil
}

// TLSConfig is like [Authority.TLSConfig], but uses the current authority at each handshake. leaf
// makes the certificate of this end. admit, if not nil, can refuse a verified certificate of the
// other end.
func (c *CurrentAuthority) TLSConfig(leaf func(*Authority) (tls.Certificate, error), admit func(tls.ConnectionState) error) *tls.Config {
	l := &leaves{authority: c, make: leaf}
	config := clientConfig(l.get, admit)
	config.ClientAuth = tls.RequireAndVerifyClientCert
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		a, own, err := l.get()
		if err != nil {
			return nil, err
		}
		served := a.TLSConfig(*own)
		served.VerifyConnection = admit
		return served, nil
	}
	return config
}

// clientConfig returns a client's configuration that calls now at every handshake. RootCAs of a
// tls.Config can't be changed later. So VerifyConnection does the check that crypto/tls would do
// with them.
func clientConfig(now func() (*Authority, *tls.Certificate, error), admit func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		ServerName:             clusterName,
		SessionTicketsDisabled: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			_, own, err := now()
			return own, err
		},
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			a, _, err := now()
			if err != nil {
				return err
			}
			if err := a.verifyServer(cs); err != nil || admit == nil {
				return err
			}
			return admit(cs)
		},
	}
}

var errNoCertificate = errors.New("the server shows no certificate")

// verifyServer does the same check as crypto/tls with the RootCAs and ServerName of
// [Authority.TLSConfig].
func (a *Authority) verifyServer(cs tls.ConnectionState) error {
	if len(cs.PeerCertificates) == 0 {
		return errNoCertificate
	}
	o := x509.VerifyOptions{Roots: a.pool, CurrentTime: judgedAt, DNSName: clusterName, Intermediates: x509.NewCertPool()}
	for _, c := range cs.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	if _, err := cs.PeerCertificates[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: cs.PeerCertificates, Err: err}
	}
	return nil
}

// ConnOptions is like [Authority.ConnOptions], but uses the current authority for each connection.
func (c *CurrentAuthority) ConnOptions(u User, name string) ([]nats.Option, error) {
	leaf := func(a *Authority) (tls.Certificate, error) { return a.NewLeaf(name) }
	if _, err := leaf(c.Get()); err != nil {
		return nil, err
	}
	token := func() (string, error) { return c.Get().UserJWT(u) }
	sign := func(nonce []byte) ([]byte, error) { return c.Get().Sign(u, nonce) }
	return []nats.Option{nats.Name(name), nats.Secure(c.TLSConfig(leaf, nil)), nats.UserJWT(token, sign)}, nil
}

// ConnOptions returns the options with which a NATS client connects as u, with mutual TLS. name is
// the name of the client. Use the options for one connection only.
func (a *Authority) ConnOptions(u User, name string) ([]nats.Option, error) {
	return NewCurrentAuthority(a).ConnOptions(u, name)
}
