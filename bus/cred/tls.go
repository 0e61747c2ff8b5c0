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
	"time"
)

// clusterName is in every leaf certificate, and our own connections check only this name. A
// certificate of this CA already proves that the other end has the cookie. Real host names may
// differ between configuration, DNS and port forwarding. Other NATS clients check the host that
// they dialed.
const clusterName = "cluster.regent.invalid"

const caName = "regent CA"

// ForeignCertificate reports whether err refuses a certificate that was not made from any cookie.
func ForeignCertificate(err error) bool {
	e, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok && len(e.UnverifiedCertificates) > 0 && e.UnverifiedCertificates[0].Issuer.CommonName != caName
}

var (
	validFrom  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(2099, 12, 31, 23, 59, 59, 0, time.UTC)
	judgedAt   = time.Date(2050, 1, 1, 0, 0, 0, 0, time.UTC)
)

// newCA makes the CA certificate for key. The result must always be the same bytes. So the key id
// is set here: versions of crypto/x509 compute it differently.
func newCA(key ed25519.PrivateKey) (*x509.Certificate, error) {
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
	der, err := x509.CreateCertificate(rand.Reader, template, template, pub, key)
	if err != nil {
		return nil, fmt.Errorf("make CA certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// NewLeaf makes a certificate with a new key, for servers and clients. name is the name of a node
// or a client. The certificate is valid for hosts (names or addresses), localhost and the loopback
// addresses.
func (a *Authority) NewLeaf(name string, hosts ...string) (tls.Certificate, error) {
	template := leafTemplate(name, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	template.DNSNames, template.IPAddresses = subjectNames(hosts)
	return a.sign(template)
}

// newClientLeaf makes a certificate that is only valid for a client.
func (a *Authority) newClientLeaf(name string) (tls.Certificate, error) {
	return a.sign(leafTemplate(name, x509.ExtKeyUsageClientAuth))
}

func leafTemplate(name string, usage ...x509.ExtKeyUsage) *x509.Certificate {
	return &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotBefore:   validFrom,
		NotAfter:    validUntil,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: usage,
	}
}

// sign makes a new key and a certificate for it.
func (a *Authority) sign(template *x509.Certificate) (tls.Certificate, error) {
	name := template.Subject.CommonName
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make key of %s: %w", name, err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.ca, pub, a.keys().ca)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make certificate of %s: %w", name, err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make certificate of %s: %w", name, err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

// IsServer reports whether a verified certificate is valid for servers. All certificates of NewLeaf
// are.
func IsServer(cert *x509.Certificate) bool {
	return slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
}

// HasAllRights reports whether a verified certificate is as secret as the cookie.
func HasAllRights(cert *x509.Certificate) bool {
	return IsServer(cert) || cert.Subject.CommonName == AllRights
}

func subjectNames(hosts []string) (names []string, ips []net.IP) {
	names = []string{clusterName, "localhost"}
	ips = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, h := range hosts {
		ip := net.ParseIP(h)
		switch {
		case ip == nil && h != "" && !slices.Contains(names, h):
			names = append(names, h)
		case ip != nil && !slices.ContainsFunc(ips, ip.Equal):
			ips = append(ips, ip)
		}
	}
	return names, ips
}

// TLSConfig returns the configuration for both ends of a connection: TLS 1.3, and each end must
// have a certificate of this CA. Session tickets are off, because a resumed session would not check
// certificates again.
func (a *Authority) TLSConfig(leaf tls.Certificate) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{leaf},
		RootCAs:                a.pool,
		ClientCAs:              a.pool,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ServerName:             clusterName,
		SessionTicketsDisabled: true,
		Time:                   func() time.Time { return judgedAt },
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

func pemBlock(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
