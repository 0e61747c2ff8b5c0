//go:build linux

package external

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// tlsFiles holds the paths of TLS files that are not derived from the cookie.
type tlsFiles struct{ ca, cert, key string }

// newTLSFiles makes a CA, and one certificate for both server and client.
func newTLSFiles(t *testing.T, dir string) tlsFiles {
	t.Helper()
	return tlsFilesFor(t, dir, 365*24*time.Hour)
}

func tlsFilesFor(t *testing.T, dir string, valid time.Duration) tlsFiles {
	t.Helper()
	caKey, key := newECKey(t), newECKey(t)
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "their CA"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(valid),
		KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true,
	}
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "server"}, NotBefore: ca.NotBefore, NotAfter: ca.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return tlsFiles{
		ca:   writePEM(t, filepath.Join(dir, "their-ca.pem"), "CERTIFICATE", sign(t, ca, ca, caKey, caKey)),
		cert: writePEM(t, filepath.Join(dir, "their-cert.pem"), "CERTIFICATE", sign(t, leaf, ca, key, caKey)),
		key:  writePEM(t, filepath.Join(dir, "their-key.pem"), "PRIVATE KEY", der),
	}
}

// copyTo copies the certificate and key to other paths. It writes the given CAs
// to the destination's CA file.
func (f tlsFiles) copyTo(t *testing.T, to tlsFiles, cas ...string) {
	t.Helper()
	var all []byte
	for _, ca := range cas {
		all = append(all, read(t, ca)...)
	}
	for path, text := range map[string][]byte{to.ca: all, to.cert: read(t, f.cert), to.key: read(t, f.key)} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestCertificateRenewalStopsNoApp changes the CA and the certificates of servers and nodes in
// three steps. Each step only replaces files and restarts the server. No node restarts and no app
// stops, since each restart of the server is shorter than the lease.
func TestCertificateRenewalStopsNoApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	first, second, servers, nodes := newTLSFiles(t, t.TempDir()), newTLSFiles(t, t.TempDir()), newTLSFiles(t, t.TempDir()), newTLSFiles(t, w.Dir)
	first.copyTo(t, servers, first.ca)
	first.copyTo(t, nodes, first.ca)
	s := rig.StartServer(t, rig.JetStream+fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q, verify: true }\n", servers.cert, servers.key, servers.ca))
	login := []string{"--tlsca", nodes.ca, "--tlscert", nodes.cert, "--tlskey", nodes.key, "--server", s.URL("")}
	n := w.node("node1", login...)
	session := func(f tlsFiles, again bool) string {
		t.Helper()
		nc := natstest.Connect(t, s.URL(""), nats.RootCAs(f.ca), nats.ClientCert(f.cert, f.key))
		defer nc.Close()
		if again {
			wait.For(t, "the node is back", func() bool { return strings.Contains(subscriptions(t, s), ".api.node1=40lxw.status") })
		}
		doc := w.waitUp(nc, "node1")
		return string(doc.Nodes[0].Session)
	}
	before := session(first, false)
	w.must(append([]string{"start", app, "--on", "node1@lxw"}, login...)...)
	started := w.waitStart(1, []string{"node1"}, "normal")
	for i, step := range []struct {
		leaf tlsFiles
		cas  []string
	}{
		{first, []string{first.ca, second.ca}}, {second, []string{first.ca, second.ca}}, {second, []string{second.ca}},
	} {
		step.leaf.copyTo(t, servers, step.cas...)
		step.leaf.copyTo(t, nodes, step.cas...)
		s.Restart()
		rig.AwaitHealthy(s)
		if now := session(step.leaf, true); now != before {
			t.Errorf("session %s after step %d, before %s", now, i+1, before)
		}
	}
	if all := w.starts(); len(all) != 1 || !started.alive() {
		t.Errorf("starts of the app: %v", all)
	}
	first.copyTo(t, nodes, second.ca)
	if _, errOut, code := w.run(append([]string{"status"}, login...)...); code != 4 {
		t.Errorf("a certificate of the first CA ended with %d:\n%s", code, errOut)
	}
	if code := n.Terminate(); code != 0 {
		t.Errorf("node1 ended with %d after SIGTERM", code)
	}
}

// A command that has only the cookie trusts the operating system's CAs.
func TestCookieLoginTrustsSystemCAs(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, f := newWorld(t, "", "node1"), newTLSFiles(t, t.TempDir())
	s := rig.StartServer(t, rig.JetStream+fmt.Sprintf("tls { cert_file: %q, key_file: %q }\n", f.cert, f.key))
	w.node("node1", "--tlsca", f.ca, "--server", s.URL(""))
	w.waitUp(natstest.Connect(t, s.URL(""), nats.RootCAs(f.ca)), "node1")
	if _, errOut, code := w.run("status", "--server", s.URL("")); code != 4 || !strings.Contains(errOut, "--tlsca FILE") {
		t.Errorf("with an unknown CA it ended with %d:\n%s", code, errOut)
	}
	w.Env = append(w.Env, "SSL_CERT_FILE="+f.ca)
	w.must("status", "--server", s.URL(""))
}

func newECKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func sign(t *testing.T, cert, parent *x509.Certificate, key, by *ecdsa.PrivateKey) []byte {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, cert, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func writePEM(t *testing.T, path, kind string, der []byte) string {
	t.Helper()
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newUserKey(t *testing.T) (seed, key string) {
	t.Helper()
	kp := pair(t, nkeys.CreateUser)
	raw, err := kp.Seed()
	if err != nil {
		t.Fatal(err)
	}
	return string(raw), public(t, kp)
}

// monitored fetches the given path from a server's HTTP monitoring port.
func monitored(t *testing.T, s *rig.Server, path string) string {
	t.Helper()
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/%s", s.Monitor, path))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// subscriptions returns the subscriptions of all connections of a server.
func subscriptions(t *testing.T, s *rig.Server) string {
	t.Helper()
	return monitored(t, s, "connz?subs=1")
}

func jetStreamAt(t *testing.T, s *rig.Server) string {
	t.Helper()
	return monitored(t, s, "jsz?streams=1&accounts=1")
}
