package cred

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"sync"
	"time"
)

// clusterName is a made-up host name in every server certificate. regent's own connections verify this
// name, because real host names may differ between configuration, DNS and port forwarding. That is
// enough: a valid server certificate proves that the other end has the cookie. Other NATS clients verify
// the host that they dialed.
const clusterName = "cluster.regent.invalid"

const caName = "regent CA"

// ForeignCertificate reports whether err is a TLS error about a certificate that was not made from a
// cookie.
func ForeignCertificate(err error) bool {
	e, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok && len(e.UnverifiedCertificates) > 0 && e.UnverifiedCertificates[0].Issuer.CommonName != caName
}

// OtherCookie reports whether err is a TLS error about a certificate from another cookie or cluster.
func OtherCookie(err error) bool {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	e, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok && unknown && len(e.UnverifiedCertificates) > 0 && !ForeignCertificate(err)
}

// Certificates are checked as of a fixed day, so wrong clocks don't matter.
var (
	validFrom  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(2099, 12, 31, 23, 59, 59, 0, time.UTC)
	checkedAt  = time.Date(2050, 1, 1, 0, 0, 0, 0, time.UTC)
)

// newCA makes the CA certificate for key. The result must always be the same bytes. So the key id
// is set here: versions of crypto/x509 compute it differently.
func newCA(key ed25519.PrivateKey) *x509.Certificate {
	pub := key.Public().(ed25519.PublicKey)
	id := sha256.Sum256(pub)
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: caName},
		NotBefore:             validFrom,
		NotAfter:              validUntil,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
		SubjectKeyId:          id[:20],
	}
	der := must(x509.CreateCertificate(rand.Reader, template, template, pub, key))
	return must(x509.ParseCertificate(der))
}

// NewLeaf makes a certificate with a new key, for servers and clients. The certificate is valid for
// the given hosts (names or addresses), localhost and the loopback addresses.
func (a *Authority) NewLeaf(name string, hosts ...string) (tls.Certificate, error) {
	c := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, host := range append([]string{clusterName, "localhost", "127.0.0.1", "::1"}, hosts...) {
		switch ip := net.ParseIP(host); {
		case ip == nil && host != "" && !slices.Contains(c.DNSNames, host):
			c.DNSNames = append(c.DNSNames, host)
		case ip != nil && !slices.ContainsFunc(c.IPAddresses, ip.Equal):
			c.IPAddresses = append(c.IPAddresses, ip)
		}
	}
	return a.issue(name, c)
}

func (a *Authority) newClientLeaf(name string) (tls.Certificate, error) {
	return a.issue(name, &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

// issue completes the template c and signs it, for a new key.
func (a *Authority) issue(name string, c *x509.Certificate) (tls.Certificate, error) {
	c.Subject.CommonName, c.KeyUsage = name, x509.KeyUsageDigitalSignature
	c.NotBefore, c.NotAfter = validFrom, validUntil
	pub, key, _ := ed25519.GenerateKey(nil) // never fails
	der, err := x509.CreateCertificate(rand.Reader, c, a.ca, pub, a.keys().ca)
	if err == nil {
		c, err = x509.ParseCertificate(der)
	}
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make certificate of %s: %w", name, err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: c}, nil
}

// IsServer reports whether a verified certificate is valid for servers, like those from NewLeaf.
func IsServer(cert *x509.Certificate) bool {
	return slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
}

// HasAllRights reports whether the owner of a verified certificate has the same rights as a node.
func HasAllRights(cert *x509.Certificate) bool {
	return IsServer(cert) || cert.Subject.CommonName == AllRights
}

// TLSConfig returns the configuration for both ends of a connection: TLS 1.3, and each end must
// have a certificate of this CA. Session tickets are off, because a resumed session would not check
// certificates again.
func (a *Authority) TLSConfig(leaf tls.Certificate) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{leaf},
		RootCAs:                a.pool(),
		ClientCAs:              a.pool(),
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ServerName:             clusterName,
		SessionTicketsDisabled: true,
		Time:                   func() time.Time { return checkedAt },
	}
}

// CA returns the CA certificate in PEM, the same bytes in every process. The CAs of other accepted
// cookies follow.
func (a *Authority) CA() []byte {
	var text []byte
	for _, o := range a.all() {
		text = append(text, pemBlock("CERTIFICATE", o.ca.Raw)...)
	}
	return text
}

func pemBlock(blockType string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der})
}

func (a *Authority) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, accepted := range a.all() {
		pool.AddCert(accepted.ca)
	}
	return pool
}

// TLSConfig is like [Authority.TLSConfig], but uses the current authority at each handshake. leaf()
// makes the certificate of this end. admit(), if not nil, can refuse a verified certificate of the
// other end.
func (c *CurrentAuthority) TLSConfig(leaf func(*Authority) (tls.Certificate, error), admit func(tls.ConnectionState) error) *tls.Config {
	var mu sync.Mutex
	var issuer *Authority
	var cached *tls.Certificate // made by issuer
	current := func() (*Authority, *tls.Certificate, error) {
		mu.Lock()
		defer mu.Unlock()
		if a := c.Get(); a != issuer {
			own, err := leaf(a)
			if err != nil {
				return nil, nil, err
			}
			issuer, cached = a, &own
		}
		return issuer, cached, nil
	}
	config := clientConfig(current, admit)
	config.ClientAuth = tls.RequireAndVerifyClientCert
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		a, own, err := current()
		if err != nil {
			return nil, err
		}
		served := a.TLSConfig(*own)
		served.VerifyConnection = admit
		return served, nil
	}
	return config
}

// clientConfig returns a client's configuration that calls now() at every handshake. RootCAs of a
// tls.Config can't be changed later, so VerifyConnection checks the server's certificate.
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

// verifyServer checks the server's certificate as crypto/tls would. There are no intermediate
// certificates: the CA forbids them.
func (a *Authority) verifyServer(cs tls.ConnectionState) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("the server shows no certificate")
	}
	o := x509.VerifyOptions{Roots: a.pool(), CurrentTime: checkedAt, DNSName: clusterName}
	if _, err := cs.PeerCertificates[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: cs.PeerCertificates, Err: err}
	}
	return nil
}
