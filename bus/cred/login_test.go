package cred

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/tests/kit/testcookie"
)

func mustLogin(t *testing.T, a *Authority) *Login {
	t.Helper()
	l, err := a.NewLogin(Grant{Name: "app x", App: "x", Deny: []string{"no"}})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestAppLoginBelongsToTheAppAccount(t *testing.T) {
	a := mustDerive(t, good, "default")
	later := mustDerive(t, testcookie.Of("other"), "default")
	for _, a := range []*Authority{a, later} {
		token, err := mustLogin(t, a).Token()
		if err != nil {
			t.Fatal(err)
		}
		claims, err := jwt.DecodeUserClaims(token)
		if err != nil {
			t.Fatal(err)
		}
		if claims.Expires != 0 || claims.NotBefore != 0 || claims.Name != "app x" {
			t.Errorf("claims %+v", claims.ClaimsData)
		}
		if !slices.Equal(claims.Pub.Deny, []string{"no"}) {
			t.Errorf("rights %+v", claims.Permissions)
		}
		if claims.IssuerAccount != a.Identity().AppAccount("x") {
			t.Errorf("account %q", claims.IssuerAccount)
		}
		if claims.Subject == a.PublicKey(Cluster) {
			t.Error("it is the cluster's own user")
		}
	}
}

// The server must recognize the account of an app of this cluster from the name alone. The name is
// untrusted input.
func TestAppAccountIsRecognizedByName(t *testing.T) {
	a, other := mustDerive(t, good, "default").Identity(), mustDerive(t, good, "other").Identity()
	x := a.AppAccount("x")
	if !a.IsAppAccount(x) || !nkeys.IsValidPublicAccountKey(x) {
		t.Errorf("%s is no account of an app", x)
	}
	random, err := nkeys.CreateAccount()
	if err != nil {
		t.Fatal(err)
	}
	for what, name := range map[string]string{
		"the cluster's": a.Cluster, "the system's": a.System, "somebody's": public(random), "another cluster's": other.AppAccount("x"), "none": "",
	} {
		if a.IsAppAccount(name) {
			t.Errorf("the account %s passes for one of an app", what)
		}
	}
	if x == a.AppAccount("y") || x != a.AppAccount("x") {
		t.Error("apps and accounts don't correspond")
	}
}

func TestEachLoginHasItsOwnKey(t *testing.T) {
	a := mustDerive(t, good, "default")
	x, y := mustLogin(t, a), mustLogin(t, a)
	s, err := x.Sign([]byte("nonce"))
	if err != nil {
		t.Fatal(err)
	}
	if other, err := y.Sign([]byte("nonce")); err != nil || bytes.Equal(s, other) {
		t.Errorf("two logins sign alike (%v)", err)
	}
}

func TestLoginCertificateIsOnlyForClients(t *testing.T) {
	a := mustDerive(t, good, "default")
	leaf, err := a.NewLeaf("n1@h")
	if err != nil {
		t.Fatal(err)
	}
	login := mustLogin(t, a).TLS()
	if _, cerr, serr := handshake(t, login, a.TLSConfig(leaf)); cerr != nil || serr != nil {
		t.Errorf("as a client: %v, %v", cerr, serr)
	}
	shown, err := login.GetClientCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	cert := shown.Leaf
	as := func(usage x509.ExtKeyUsage) error {
		_, err := cert.Verify(x509.VerifyOptions{Roots: a.pool(), CurrentTime: checkedAt, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}
	if err := as(x509.ExtKeyUsageClientAuth); err != nil {
		t.Errorf("as a client: %v", err)
	}
	if as(x509.ExtKeyUsageServerAuth) == nil {
		t.Error("clients would believe that it is a server")
	}
	if IsServer(cert) || !IsServer(leaf.Leaf) {
		t.Errorf("certificate with usage %v, %v", cert.ExtKeyUsage, cert.URIs)
	}
}

func TestCredsHaveTheFormatOfNATS(t *testing.T) {
	l := mustLogin(t, mustDerive(t, good, "default")).get()
	want, err := jwt.FormatUserConfig(l.token, must(l.key.Seed()))
	if got := l.files()[FileCreds]; err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file is\n%s\nwant\n%s\n%v", got, want, err)
	}
}

func TestLoginFiles(t *testing.T) {
	a := mustDerive(t, good, "default")
	l, dir := mustLogin(t, a), t.TempDir()
	if err := l.Write(dir); err != nil {
		t.Fatal(err)
	}
	if err := l.Write(dir); err == nil {
		t.Error("files of another start were overwritten")
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 4 {
		t.Fatalf("%v, %v", entries, err)
	}
	for _, e := range entries {
		if info, err := e.Info(); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", e.Name(), info.Mode(), err)
		}
	}
	data, err := os.ReadFile(filepath.Join(dir, FileCreds))
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.ParseDecoratedJWT(data)
	if want, _ := l.Token(); err != nil || token != want {
		t.Errorf("token %q, %v", token, err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, FileCert), filepath.Join(dir, FileKey))
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	if ca, err := os.ReadFile(filepath.Join(dir, FileCA)); err != nil || !pool.AppendCertsFromPEM(ca) {
		t.Fatalf("ca: %v", err)
	}
	// Verify like an ordinary client: with the dialed host name and the current time.
	leaf, err := a.NewLeaf("n1@h")
	if err != nil {
		t.Fatal(err)
	}
	stock := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: pool, ServerName: "localhost"}
	if _, cerr, serr := handshake(t, stock, a.TLSConfig(leaf)); cerr != nil || serr != nil {
		t.Errorf("with the files: %v, %v", cerr, serr)
	}
}

func TestPrintedLoginIsRedacted(t *testing.T) {
	l := mustLogin(t, mustDerive(t, good, "default"))
	seed, err := l.get().key.Seed()
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "login", l)
	for _, text := range []string{fmt.Sprint(l), fmt.Sprintf("%+v %#v %s %x", l, l, *l, l), fmt.Sprintf("%+v", struct{ L *Login }{l}), log.String()} {
		if strings.Contains(text, string(seed)) || strings.Contains(text, "eyJ") {
			t.Errorf("printed %q", text)
		}
	}
}

// Kubernetes mounts each file of a secret as a symbolic link, here with mode 0440.
func TestLoginInAMountedSecret(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "..data")
	if err := mustLogin(t, mustDerive(t, good, "default")).Save(data, Access{Server: "tls://a:4222", Embedded: true}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{FileURL, FileCreds, FileCA, FileCert, FileKey} {
		if err := errors.Join(os.Chmod(filepath.Join(data, name), 0o440), os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name))); err != nil {
			t.Fatal(err)
		}
	}
	a, err := Access{Creds: dir}.WithDir()
	if _, invalid := a.Checked(); err != nil || invalid != nil || !a.Embedded {
		t.Errorf("embedded %v, errors %v, %v", a.Embedded, err, invalid)
	}
}
