package security

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/wait"
)

// startVoter starts one server of a three-server cluster. It also returns the
// address to which other servers connect.
func startVoter(t *testing.T, change func(*embedded.Options)) (s *embedded.Server, route string) {
	t.Helper()
	o := embeddedtest.Options(t, "n1@test")
	o.Voters = embeddedtest.Voters(t, 3)
	o.ClusterListen = o.Voters[0].ClusterAddr
	if change != nil {
		change(&o)
	}
	return embeddedtest.StartWith(t, o), o.ClusterListen
}

// fromFiles returns the TLS settings for files from "regent cookie creds --dir".
func fromFiles(t *testing.T, dir string) *tls.Config {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, cred.FileCert), filepath.Join(dir, cred.FileKey))
	if err != nil {
		t.Fatal(err)
	}
	ca, err := os.ReadFile(filepath.Join(dir, cred.FileCA))
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: pool, ServerName: "localhost"}
}

// TestClientCanNotPoseAsServer: somebody with the certificate of a client
// pretends to be a server, first to the other servers and then to a client.
// This must fail, because servers fully trust each other, even in the system
// account.
func TestClientCanNotPoseAsServer(t *testing.T) {
	s, route := startVoter(t, nil)
	a, dir := s.Authority(), t.TempDir()
	given := func(l *cred.Login, err error) func(dir string) error {
		if err != nil {
			t.Fatal(err)
		}
		return func(dir string) error { return l.Save(dir, cred.Access{Server: "x", Embedded: true}) }
	}
	for name, write := range map[string]func(dir string) error{
		"client": given(a.LoginOf(cred.Cluster)),
		"system": given(a.LoginOf(cred.System)),
		"app":    given(a.NewLogin(cred.Grant{Name: "regent", App: "myapp"})),
		"admin":  given(a.NewLogin(cred.Grant{Name: "carol", Role: access.Admin})),
	} {
		if err := write(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	node, err := a.NewLeaf("n2@test")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name   string
		config *tls.Config
		server bool
	}{
		{"a client", fromFiles(t, filepath.Join(dir, "client")), false},
		{"a client of the system account", fromFiles(t, filepath.Join(dir, "system")), false},
		{"a client of an app's account", fromFiles(t, filepath.Join(dir, "app")), false},
		{"an admin", fromFiles(t, filepath.Join(dir, "admin")), false},
		{"a node", a.TLSConfig(node), true},
	} {
		if got := joins(t, route, tc.config); got != tc.server {
			t.Errorf("%s is taken for a server by servers: %v", tc.name, got)
		}
		if got := deceives(t, a.TLSConfig(node), tc.config.Certificates[0]); got != tc.server {
			t.Errorf("%s is taken for a server by clients: %v", tc.name, got)
		}
	}
}

// joins reports whether a server accepts this certificate at the port for other servers.
func joins(t *testing.T, addr string, config *tls.Config) bool {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(wait.Patience)); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(tls.Client(conn, config)).ReadString('\n')
	return strings.HasPrefix(line, "INFO ")
}

// deceives reports whether a client accepts a server with this certificate.
func deceives(t *testing.T, client *tls.Config, shown tls.Certificate) bool {
	t.Helper()
	here, there := net.Pipe()
	defer func() { _ = here.Close() }()
	go func() {
		_ = tls.Server(there, &tls.Config{Certificates: []tls.Certificate{shown}}).Handshake()
		_ = there.Close()
	}()
	return tls.Client(here, client).Handshake() == nil
}
