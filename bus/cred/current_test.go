package cred

import (
	"crypto/tls"
	"slices"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/tests/kit/testcookie"
)

// endConfig returns the TLS configuration for one side of a connection.
func endConfig(r *CurrentAuthority) *tls.Config {
	return r.TLSConfig(func(a *Authority) (tls.Certificate, error) { return a.NewLeaf("n1@h") }, nil)
}

// After Set, client and server use the new cookie at the next handshake.
func TestNextHandshakeUsesTheNewCookie(t *testing.T) {
	old, other := mustDerive(t, good, "default"), mustDerive(t, testcookie.Of("other"), "default")
	server, client := NewCurrentAuthority(old), NewCurrentAuthority(old)
	serves, dials := endConfig(server), endConfig(client)
	meet := func(want bool, when string) {
		t.Helper()
		if _, cerr, serr := handshake(t, dials, serves); (cerr == nil && serr == nil) != want {
			t.Errorf("%s: they meet should be %v: %v, %v", when, want, cerr, serr)
		}
	}
	meet(true, "both with the old one")
	server.Set(old.Accepting(other))
	meet(true, "the server accepts the new one too")
	client.Set(other.Accepting(old))
	meet(true, "the client shows the new one")
	server.Set(other)
	client.Set(other)
	meet(true, "both with the new one")
	client.Set(old)
	meet(false, "a client with the old one")
	client.Set(old.Accepting(other))
	meet(false, "a client that shows the old one")
	server.Set(old)
	client.Set(other)
	meet(false, "a server with the old one")
	client.Set(old)
	meet(true, "both back")
}

// A renewed login keeps its key. Its old tls.Config works with the new cookie.
func TestLoginIsRenewed(t *testing.T) {
	old := mustDerive(t, good, "default")
	other := mustDerive(t, testcookie.Of("other"), "default")
	login := mustLogin(t, old)
	dir := t.TempDir()
	if err := login.Write(dir); err != nil {
		t.Fatal(err)
	}
	config := login.TLS()
	before, err := login.Token()
	if err != nil {
		t.Fatal(err)
	}
	if err := login.Renew(other); err != nil {
		t.Fatal(err)
	}
	if err := login.Rewrite(dir); err != nil {
		t.Fatal(err)
	}
	after, err := login.Token()
	if err != nil {
		t.Fatal(err)
	}
	was, err1 := jwt.DecodeUserClaims(before)
	is, err2 := jwt.DecodeUserClaims(after)
	if err1 != nil || err2 != nil || was.Subject != is.Subject || was.Issuer == is.Issuer || is.IssuerAccount != old.Identity().AppAccount("x") {
		t.Errorf("claims %+v and %+v (%v, %v)", was, is, err1, err2)
	}
	leaf, err := other.NewLeaf("n1@h")
	if err != nil {
		t.Fatal(err)
	}
	if _, cerr, serr := handshake(t, config, other.TLSConfig(leaf)); cerr != nil || serr != nil {
		t.Errorf("as a client of the new cookie: %v, %v", cerr, serr)
	}
}

// The warden gets the same servers and the same cookies as its node.
func TestExportAndImport(t *testing.T) {
	derive := func(name string) *Authority { return must(Derive(must(NewCookie(testcookie.Of(name), false)), "c")) }
	both := derive("first").Accepting(derive("second"))
	for _, want := range []Access{both.Access(Cluster).At("tls://a", "tls://b"), {Server: "nats://h", User: "u", Password: "p"}} {
		got, err := Import(want.Export(), "c")
		if want.cookie != nil && slices.Equal(got.cookie.Get().Fingerprints(), both.Fingerprints()) {
			got.cookie = want.cookie
		}
		if err != nil || got != want {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
	}
}
