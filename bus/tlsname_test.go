package bus

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// The user lists one server by its name. The other one announces its IP address.
func TestDiscoveredServerMayHaveTheNameOrItsAddress(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.cert.Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func(name string, cert x509.Certificate, routes string) *server.Server {
		cert.NotAfter = time.Now().Add(time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, &cert, ca.cert, &ca.key.PublicKey, ca.key)
		if err != nil {
			t.Fatal(err)
		}
		o := &server.Options{ServerName: name, TLS: true, TLSTimeout: 60, Cluster: server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: -1}}
		o.TLSConfig = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: ca.key}}}
		if routes != "" {
			o.Routes = server.RoutesFromStr(routes)
		}
		return natstest.Start(t, o)
	}
	named := x509.Certificate{DNSNames: []string{"localhost"}}
	for _, cert := range []x509.Certificate{named, {IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}} {
		first := start("first", named, "")
		start("second", cert, "nats://"+first.ClusterAddr().String())
		var c *Conn
		wait.For(t, "the first server names the second", func() bool {
			var err error
			c, err = Dial(t.Context(), cred.Access{Server: fmt.Sprint("nats://localhost:", first.Addr().(*net.TCPAddr).Port), CA: caFile}, Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(c.Close)
			return len(c.NATS().Servers()) == 3
		})
		wait.For(t, "there is an alternate", func() bool { return c.Alternate() != nil })
		natstest.Stop(first)
		wait.For(t, "the connection has moved", func() bool { return c.NATS().ConnectedServerName() == "second" })
	}
}
