package cred

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/testcookie"
)

func mustDerive(t *testing.T, cookie, cluster string) *Authority {
	t.Helper()
	a, err := Derive(mustCookie(t, cookie), cluster)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// These values are derived from the test cookie for the cluster "default".
const (
	pinnedRoot        = "6105a3c91c6d632c03f6acbcac14b1457619ef9fce9a9949d8d68a88d8f4e9ce"
	pinnedStretched   = "dad7696982882416e32aeacb4c339cdc37772d7a4ddab8326d4c92910a6b736c"
	pinnedFingerprint = "96410433bccf0645"
	pinnedIdentity    = "ABZOIOEISZ5SDTSYARMDZWTMV5XUTNCK4EMP446ZJI6H5P2RYM2PGITN.ABQ3UEY4LN4KCGLLAHH4Y34TW6SYVAHYAIG25O77PGO3JU7F5NWFHE5W"
	pinnedAppUser     = "UBZTEWARHSIWBKXNGOBQE6KWEETHJSLZCAN24SBY6XULS2RPZKXHYNGI"
	pinnedSysUser     = "UBXWCYQWE5SVZEGZ6APV2Y4UJKTHYH6ZOILIEPEKBB6DVQV65YSRHF2F"
	pinnedCA          = `-----BEGIN CERTIFICATE-----
MIIBHTCB0KADAgECAgEBMAUGAytlcDAUMRIwEAYDVQQDEwlyZWdlbnQgQ0EwIBcN
MDAwMTAxMDAwMDAwWhgPMjA5OTEyMzEyMzU5NTlaMBQxEjAQBgNVBAMTCXJlZ2Vu
dCBDQTAqMAUGAytlcAMhADEUpywdlcQebdm13OSB0xCXBaMgLsBS3W5jMVHgnRbb
o0UwQzAOBgNVHQ8BAf8EBAMCAoQwEgYDVR0TAQH/BAgwBgEB/wIBADAdBgNVHQ4E
FgQUidRQ2m9nRGxjQNTUxfVeOP47pAUwBQYDK2VwA0EAZ5Z8Sbt0vCaiUHNKEON2
2jLJIq8EVHbCuIGFz8/cWvSVa6yBnGdRIMttOD0NubEKQQAqIUy4NuKKrJ/esqdP
Aw==
-----END CERTIFICATE-----
`
)

// The derived keys must never change, or running clusters would refuse an upgraded node.
func TestDerivedKeysNeverChange(t *testing.T) {
	a := mustDerive(t, good, "default")
	stretched, err := NewCookie(human, true)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ what, got, want string }{
		{"root", hex.EncodeToString(mustCookie(t, good).root("default")), pinnedRoot},
		{"root of a stretched cookie", hex.EncodeToString(stretched.root("default")), pinnedStretched},
		{"fingerprint", a.Fingerprint(), pinnedFingerprint},
		{"identity", a.Identity().Cluster + "." + a.Identity().System, pinnedIdentity},
		{"app user", a.PublicKey(Cluster), pinnedAppUser},
		{"system user", a.PublicKey(System), pinnedSysUser},
		{"CA", string(a.CA()), pinnedCA},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: got %s", tc.what, tc.got)
		}
	}
}

func TestDerivedKeysDifferByCookieAndCluster(t *testing.T) {
	seen := map[string]string{}
	for _, a := range []*Authority{mustDerive(t, good, "a"), mustDerive(t, good, "b"), mustDerive(t, testcookie.Of("other"), "a")} {
		for what, key := range map[string]string{
			"operator": public(a.keys().operator), "app": public(a.keys().accounts[Cluster]), "system": public(a.keys().accounts[System]),
			"app user": a.PublicKey(Cluster), "system user": a.PublicKey(System), "ca": string(a.CA()),
		} {
			if before, ok := seen[key]; ok {
				t.Errorf("%s of %s is %s", what, a.Cluster(), before)
			}
			seen[key] = what + " of " + a.Cluster()
		}
	}
	if _, err := Derive(Cookie{}, "a"); !errors.Is(err, ErrCookieEmpty) {
		t.Errorf("no cookie: %v", err)
	}
	if _, err := Derive(mustCookie(t, good), ""); err == nil {
		t.Error("no cluster was accepted")
	}
}

func TestTokensNeverExpire(t *testing.T) {
	a := mustDerive(t, good, "default")
	op, err := a.OperatorJWT()
	if err != nil {
		t.Fatal(err)
	}
	operator, err := jwt.DecodeOperatorClaims(op)
	if err != nil {
		t.Fatal(err)
	}
	if operator.Expires != 0 || operator.NotBefore != 0 || operator.SystemAccount != a.Identity().System {
		t.Errorf("operator %+v", operator)
	}
	accounts := a.AccountJWTs(a, nil)
	for _, u := range []User{Cluster, System} {
		account, err := jwt.DecodeAccountClaims(accounts[a.Identity().account(u)])
		if err != nil {
			t.Fatal(err)
		}
		if !operator.DidSign(account) || account.Expires != 0 || account.NotBefore != 0 {
			t.Errorf("account %+v", account)
		}
		if account.Limits.IsJSEnabled() != (u == Cluster) {
			t.Errorf("JetStream of account %v: %v", u, account.Limits.IsJSEnabled())
		}
		token, err := a.UserJWT(u)
		if err != nil {
			t.Fatal(err)
		}
		user, err := jwt.DecodeUserClaims(token)
		if err != nil {
			t.Fatal(err)
		}
		if !account.DidSign(user) || user.Expires != 0 || user.NotBefore != 0 || user.Subject != a.PublicKey(u) {
			t.Errorf("user %+v", user)
		}
	}
}

func TestNewCookieSignsForTheSameAccounts(t *testing.T) {
	first, later := mustDerive(t, good, "default"), mustDerive(t, testcookie.Of("other"), "default")
	if later.Identity() != first.Identity() {
		t.Error("the accounts depend on the cookie")
	}
}

// handshake connects client and server over a pipe and returns both errors.
func handshake(t *testing.T, client, server *tls.Config) (state tls.ConnectionState, clientErr, serverErr error) {
	t.Helper()
	near, far := net.Pipe()
	done := make(chan error, 1)
	go func() {
		conn := tls.Server(far, server)
		_, err := conn.Write([]byte("x"))
		_ = far.Close()
		done <- err
	}()
	conn := tls.Client(near, client)
	clientErr = conn.HandshakeContext(t.Context())
	if clientErr == nil {
		_, clientErr = io.ReadFull(conn, make([]byte, 1))
	}
	_ = near.Close()
	return conn.ConnectionState(), clientErr, <-done
}

func TestMutualTLS(t *testing.T) {
	a, other := mustDerive(t, good, "default"), mustDerive(t, testcookie.Of("other"), "default")
	config := func(a *Authority, hosts ...string) *tls.Config {
		leaf, err := a.NewLeaf("n1@h", hosts...)
		if err != nil {
			t.Fatal(err)
		}
		return a.TLSConfig(leaf)
	}
	state, cerr, serr := handshake(t, config(a), config(a))
	if cerr != nil || serr != nil || state.Version != tls.VersionTLS13 {
		t.Fatalf("same cookie: %v, %v, version %x", cerr, serr, state.Version)
	}

	_, cerr, serr = handshake(t, config(a), config(other))
	if _, ok := errors.AsType[x509.UnknownAuthorityError](cerr); !ok || serr == nil {
		t.Errorf("other cookie: %v, %v", cerr, serr)
	}
	trusting := config(other)
	trusting.InsecureSkipVerify = true // as an attacker would
	if _, cerr, serr = handshake(t, trusting, config(a)); cerr == nil || serr == nil {
		t.Errorf("a certificate of another cookie was accepted: %v, %v", cerr, serr)
	}
	bare := config(a)
	bare.Certificates = nil
	if _, cerr, serr = handshake(t, bare, config(a)); cerr == nil || serr == nil {
		t.Errorf("no certificate was accepted: %v, %v", cerr, serr)
	}
	old := config(a)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if _, cerr, serr = handshake(t, old, config(a)); cerr == nil || serr == nil {
		t.Errorf("TLS 1.2 was accepted: %v, %v", cerr, serr)
	}
	for _, host := range []string{"a.example", "10.1.2.3", "localhost", "127.0.0.1", "::1"} {
		foreign := config(a)
		foreign.ServerName = host
		if _, cerr, serr = handshake(t, foreign, config(a, "a.example", "10.1.2.3", "a.example", "")); cerr != nil || serr != nil {
			t.Errorf("a client that dialed %s: %v, %v", host, cerr, serr)
		}
	}
}

func TestWriteCreds(t *testing.T) {
	a := mustDerive(t, good, "default")
	dir := filepath.Join(t.TempDir(), "creds")
	l, err := a.NewLogin(Grant{Name: "alice", Role: access.Viewer})
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Save(dir, Access{Server: "nats://127.0.0.1:4222", CA: "authority_test.go"}); err != nil {
		t.Fatal(err)
	}
	if g, _, ok := ReadRole(Access{NKey: filepath.Join(dir, FileNKey)}); !ok || g.Name != "alice" || g.Role != access.Viewer {
		t.Errorf("the login is that of %+v", g)
	}
	for range 2 { // the second write replaces the first
		if err := must(a.LoginOf(System)).Save(dir, Access{Server: "tls://127.0.0.1:4222", Embedded: true}); err != nil {
			t.Fatal(err)
		}
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 5 {
		t.Fatalf("%v, %v", files, err)
	}
	for _, f := range files {
		if info, err := f.Info(); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", f.Name(), info.Mode(), err)
		}
	}
	data, err := os.ReadFile(filepath.Join(dir, FileCreds))
	if err != nil {
		t.Fatal(err)
	}
	kp, err := jwt.ParseDecoratedUserNKey(data)
	if err != nil {
		t.Fatal(err)
	}
	if public(kp) != a.PublicKey(System) {
		t.Error("wrong user")
	}
	if _, err := tls.LoadX509KeyPair(filepath.Join(dir, FileCert), filepath.Join(dir, FileKey)); err != nil {
		t.Error(err)
	}
	if ca, err := os.ReadFile(filepath.Join(dir, FileCA)); err != nil || !bytes.Equal(ca, a.CA()) {
		t.Errorf("ca: %v", err)
	}
}

func TestSignatureMatchesThePublicKey(t *testing.T) {
	a := mustDerive(t, good, "default")
	sig, err := a.Sign(Cluster, []byte("nonce"))
	if err != nil {
		t.Fatal(err)
	}
	kp, err := nkeys.FromPublicKey(a.PublicKey(Cluster))
	if err != nil {
		t.Fatal(err)
	}
	if err := kp.Verify([]byte("nonce"), sig); err != nil {
		t.Error(err)
	}
	opts, err := a.Access(Cluster).Options("x")
	if err != nil {
		t.Fatal(err)
	}
	o := nats.GetDefaultOptions()
	for _, opt := range opts {
		if err := opt(&o); err != nil {
			t.Error(err)
		}
	}
}
