package cred_test

import (
	"crypto/tls"
	"net"
	"slices"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/testcookie"
)

func authorityOf(t *testing.T, cookie string) *cred.Authority {
	t.Helper()
	c, err := cred.NewCookie(cookie, false)
	if err != nil {
		t.Fatal(err)
	}
	a, err := cred.Derive(c, "default")
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// handshake runs a TLS handshake. Each side uses a certificate from its own authority.
func handshake(t *testing.T, server, client *cred.Authority) error {
	t.Helper()
	conns := [2]net.Conn{}
	conns[0], conns[1] = net.Pipe()
	defer func() { _, _ = conns[0].Close(), conns[1].Close() }()
	var configs [2]*tls.Config
	for i, a := range []*cred.Authority{server, client} {
		leaf, err := a.NewLeaf("test")
		if err != nil {
			t.Fatal(err)
		}
		configs[i] = a.TLSConfig(leaf)
	}
	done := make(chan error, 1)
	go func() {
		s := tls.Server(conns[0], configs[0])
		err := s.Handshake()
		if err == nil {
			_, err = s.Write([]byte{1}) // the client reads this byte to learn that the server accepted it
		}
		_ = conns[0].Close()
		done <- err
	}()
	c := tls.Client(conns[1], configs[1])
	err := c.Handshake()
	if err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	_ = conns[1].Close()
	if served := <-done; err == nil {
		err = served
	}
	return err
}

// A process that accepts two cookies can connect to a process that has either cookie. Two processes
// without a common cookie refuse each other.
func TestTwoCookiesAreAccepted(t *testing.T) {
	a, b := authorityOf(t, testcookie.Of("first")), authorityOf(t, testcookie.Of("other"))
	ab, ba := a.Accepting(b), b.Accepting(a)
	for _, pair := range [][2]*cred.Authority{{ab, ab}, {ab, ba}, {ba, ab}, {ab, a}, {a, ab}, {ba, b}} {
		if err := handshake(t, pair[0], pair[1]); err != nil {
			t.Errorf("%s with %s: %v", pair[0].Fingerprints(), pair[1].Fingerprints(), err)
		}
	}
	for _, pair := range [][2]*cred.Authority{{a, b}, {b, a}, {ab, b}, {ba, a}} {
		if err := handshake(t, pair[0], pair[1]); err == nil {
			t.Errorf("%s let in %s", pair[0].Fingerprints(), pair[1].Fingerprints())
		}
	}
	if !slices.Equal(ab.Fingerprints(), []string{a.Fingerprint(), b.Fingerprint()}) || ab.Fingerprint() != a.Fingerprint() {
		t.Errorf("fingerprints %v", ab.Fingerprints())
	}
	// The account's JWT must list the signing keys of both cookies.
	tokens := ba.AccountJWTs(ba, nil)
	claims, err := jwt.DecodeAccountClaims(tokens[a.Identity().Cluster])
	if err != nil {
		t.Fatal(err)
	}
	if len(claims.SigningKeys) != 2 || !claims.SigningKeys.Contains(a.Signers()[0]) || !claims.SigningKeys.Contains(b.Signers()[0]) {
		t.Errorf("account %s, signed for by %v", claims.Subject, claims.SigningKeys.Keys())
	}
}
