package link

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(t *testing.T, a cred.Access) *Connections {
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	c := &Connections{Conn: must(bus.Dial(ctx, a, bus.Options{})), Access: a, cluster: "default"}
	c.followExternal()
	t.Cleanup(c.Close)
	return c
}

func wantEnough(t *testing.T, c *Connections, want bool) {
	t.Helper()
	limit := redialEvery
	if want {
		limit = wait.Patience
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if got := c.EnoughAnswer(ctx); got != want {
		t.Errorf("enough of %v answer: %v", c.knownServers(), got)
	}
}

// newCluster returns a function that starts the next server.
func newCluster(t *testing.T, size int, config *tls.Config) func() *server.Server {
	ports := port.Free(t, size)
	var routes []string
	for _, p := range ports {
		routes = append(routes, fmt.Sprint("nats://127.0.0.1:", p))
	}
	return func() *server.Server {
		own := ports[0]
		ports = ports[1:]
		return natstest.Start(t, &server.Options{
			ServerName: fmt.Sprint("s", own), JetStream: true, TLSConfig: config,
			Cluster: server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: own}, Routes: server.RoutesFromStr(strings.Join(routes, ",")),
		})
	}
}

func byName(s *server.Server) string {
	return strings.Replace(s.ClientURL(), "127.0.0.1", "localhost", 1)
}

func TestServersThatJoinLaterCount(t *testing.T) {
	t.Parallel()
	start := newCluster(t, 5, nil)
	c := connect(t, cred.Access{Server: byName(start())}) // so the first server has two addresses
	later := []*server.Server{start(), start(), start(), start()}
	wait.For(t, "the node knows five servers", func() bool {
		_, size := c.external.known()
		return size == 5
	})
	natstest.Stop(later[0])
	natstest.Stop(later[1])
	wantEnough(t, c, true)
	natstest.Stop(later[2])
	wantEnough(t, c, false)
}

func TestBehindALeafNodeTheHubMustAnswer(t *testing.T) {
	t.Parallel()
	for name, leaf := range map[string]*server.Options{
		"plain":          {},
		"with JetStream": {JetStream: true},
		"with a name":    {JetStream: true, JetStreamDomain: "site", ServerName: "leaf"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listen := server.LeafNodeOpts{Host: "127.0.0.1", Port: port.Free(t, 1)[0]}
			hub := natstest.Start(t, &server.Options{JetStream: true, JetStreamDomain: "hub", LeafNode: listen})
			leaf.LeafNode.Remotes = []*server.RemoteLeafOpts{{URLs: server.RoutesFromStr(fmt.Sprint("nats://127.0.0.1:", listen.Port))}}
			url := natstest.Start(t, leaf).ClientURL()
			c := connect(t, cred.Access{Server: url, JetStream: "$JS.hub.API"})
			if c.AllOnThisMachine() {
				t.Error("the hub counts as local")
			}
			wantEnough(t, c, true)
			natstest.Stop(hub)
			wantEnough(t, c, false)
			wantEnough(t, connect(t, cred.Access{Server: url}), leaf.JetStream) // the site has its own store
		})
	}
}

func TestWhichServersAreOnThisMachine(t *testing.T) {
	t.Parallel()
	proxy := port.Serve(t, func(conn net.Conn) {
		fmt.Fprint(conn, `INFO {"jetstream":true,"client_ip":"192.0.2.1"}`, "\r\nPONG\r\n")
		_, _ = io.Copy(io.Discard, conn)
	})
	for name, c := range map[string]struct {
		url   string
		local bool
	}{
		"a single server":        {natstest.Start(t, &server.Options{JetStream: true}).ClientURL(), true},
		"the first of a cluster": {newCluster(t, 2, nil)().ClientURL(), false},
		"behind a proxy":         {proxy, false},
	} {
		if got := connect(t, cred.Access{Server: c.url}).AllOnThisMachine(); got != c.local {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAFullAccountIsAnAnswer(t *testing.T) {
	t.Parallel()
	var o server.Options
	if err := o.ProcessConfigString(`jetstream: true, accounts {a {limits {max_connections: 1}, users: [{user: u, password: p}]}}`); err != nil {
		t.Fatal(err)
	}
	wantEnough(t, connect(t, cred.Access{Server: natstest.Start(t, &o).ClientURL(), User: "u", Password: "p"}), true)
}

func TestCertificatesNeedNoAddresses(t *testing.T) {
	t.Parallel()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour)}
	cert := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600); err != nil {
		t.Fatal(err)
	}
	start := newCluster(t, 2, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}})
	c := connect(t, cred.Access{Server: byName(start()), CA: ca})
	start()
	wantEnough(t, c, true)
}
