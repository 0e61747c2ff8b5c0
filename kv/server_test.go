package kv_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.uber.org/goleak"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// patience is the timeout of these tests. An election with the default timers takes up to 9 s.
const patience = 30 * time.Second

// attemptAt returns the timeout of one request. The default is too short for a busy machine, and many tests
// don't retry. Only a cluster leaves requests unanswered, while it has no leader.
func attemptAt(nc *nats.Conn) time.Duration {
	if nc.ConnectedClusterName() != "" {
		return 2 * time.Second
	}
	return patience / 3
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startServer runs one server with JetStream until the end of the test.
func startServer(t *testing.T, change ...func(*server.Options)) *server.Server {
	t.Helper()
	return natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}, change...)
}

// startCluster runs n servers as one cluster until the end of the test. It waits until a leader knows
// all of them.
func startCluster(t *testing.T, n int) []*server.Server {
	t.Helper()
	servers := startPartOfCluster(t, n, n)
	wait.For(t, "a leader that knows all servers", func() bool {
		return slices.ContainsFunc(servers, func(s *server.Server) bool { return len(s.JetStreamClusterPeers()) == n })
	})
	return servers
}

// startPartOfCluster configures a cluster of n servers, but starts only the given number of them.
func startPartOfCluster(t *testing.T, running, n int) []*server.Server {
	t.Helper()
	scope.System(t)
	ports := port.Free(t, n)
	var routes []*url.URL
	for _, p := range ports {
		routes = append(routes, &url.URL{Scheme: "nats", Host: fmt.Sprintf("127.0.0.1:%d", p)})
	}
	var servers []*server.Server
	for i, p := range ports[:running] {
		servers = append(servers, startServer(t, func(o *server.Options) {
			o.ServerName = fmt.Sprintf("s%d", i+1)
			o.Cluster = server.ClusterOpts{Name: "test", Host: "127.0.0.1", Port: p}
			o.Routes = routes
		}))
	}
	return servers
}

// connect connects to servers[0]. The other servers are fallbacks for reconnecting.
func connect(t *testing.T, servers []*server.Server, opts ...nats.Option) *nats.Conn {
	t.Helper()
	var urls []string
	for _, s := range servers {
		urls = append(urls, s.ClientURL())
	}
	opts = append([]nats.Option{
		nats.MaxReconnects(-1), nats.ReconnectWait(50 * time.Millisecond),
		nats.Timeout(patience), nats.DontRandomize(), nats.ReconnectJitter(0, 0),
	}, opts...)
	nc, err := nats.Connect(strings.Join(urls, ","), opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// open opens the bucket of cluster "test". The store's Watch polls the stream leader at short
// intervals.
func open(t *testing.T, nc *nats.Conn, change ...func(*kv.Options)) *kv.Store {
	t.Helper()
	opts := kv.Options{Cluster: "test", Node: "n1@h", WaitFor: patience, Attempt: attemptAt(nc), Check: 200 * time.Millisecond}
	for _, c := range change {
		c(&opts)
	}
	s, err := kv.Open(t.Context(), nc, opts)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// awaitThreeCopies waits until three servers have the stream. If a server stops earlier, the other
// two may never elect a leader.
func awaitThreeCopies(t *testing.T, nc *nats.Conn, name string) {
	t.Helper()
	js := jetStream(t, nc)
	lacksCopy := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Active == 0 || p.Lag > 0 }
	wait.For(t, "the third copy of "+name, func() bool {
		stream, err := js.Stream(t.Context(), name)
		if err != nil {
			return false
		}
		followers := stream.CachedInfo().Cluster.Replicas
		return len(followers) == 2 && !slices.ContainsFunc(followers, lacksCopy)
	})
}
