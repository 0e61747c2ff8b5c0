package natsd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// loopback resolves every name.
type loopback struct{}

func (loopback) LookupHost(context.Context, string) ([]string, error) {
	return []string{"127.0.0.1"}, nil
}

// startPair starts two servers that can form a cluster only if SetResolver, StopAccepting and AcceptRoute work.
// Their clients arrive through SetClientListener.
func startPair(t *testing.T) (servers []*server.Server, files []Files, clientURL string) {
	scope.System(t)
	var fronts []net.Listener
	var routes []*url.URL
	for range 2 {
		l := listen(t)
		fronts = append(fronts, l)
		routes = append(routes, &url.URL{Scheme: "nats-route", Host: fmt.Sprint("voter.invalid:", l.Addr().(*net.TCPAddr).Port)})
	}
	for i, name := range []string{"a", "b"} {
		f := Files{t.TempDir(), cred.Identity{Cluster: server.DEFAULT_GLOBAL_ACCOUNT, System: server.DEFAULT_SYSTEM_ACCOUNT}}
		if err := f.SeedMeta([]string{PeerID("a"), PeerID("b")}); err != nil {
			t.Fatal(err)
		}
		clients := listen(t)
		ns, err := natstest.Serve(&server.Options{
			ServerName: name, Port: server.RANDOM_PORT, JetStream: true, StoreDir: f.DataDir,
			Cluster: server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: server.RANDOM_PORT, PoolSize: -1},
			Routes:  slices.Repeat(routes[1-i:2-i], 3), // without SeedMeta, the group would wait for a third server
		}, func(ns *server.Server) {
			SetResolver(ns, loopback{})
			SetClientListener(ns, clients)
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { natstest.Stop(ns) })
		if theirs, err := StopAccepting(ns, ClusterPort); err != nil || theirs.Addr().String() != ns.ClusterAddr().String() {
			t.Fatalf("%v, expected the listener at %v: %v", theirs, ns.ClusterAddr(), err)
		}
		go func() {
			for conn, err := fronts[i].Accept(); err == nil; conn, err = fronts[i].Accept() {
				go AcceptRoute(ns, conn)
			}
		}()
		servers, files, clientURL = append(servers, ns), append(files, f), "nats://"+clients.Addr().String()
	}
	return servers, files, clientURL
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", port.Addrs(t, 1)[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestAssumptionsHoldOnRealServers(t *testing.T) {
	servers, files, clientURL := startPair(t)
	nc, err := nats.Connect(clientURL, nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, _ := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Second))
	wait.For(t, "a stream with a consumer and a message", func() bool {
		_, noStream := js.CreateOrUpdateStream(t.Context(), jetstream.StreamConfig{Name: "s", Replicas: 2})
		if noStream != nil {
			return false
		}
		_, noConsumer := js.CreateOrUpdateConsumer(t.Context(), "s", jetstream.ConsumerConfig{Durable: "d"})
		_, noMessage := js.Publish(t.Context(), "s", []byte("body"))
		return noConsumer == nil && noMessage == nil
	})
	ids := slices.Sorted(slices.Values([]string{servers[0].NodeName(), servers[1].NodeName()}))
	i := slices.IndexFunc(servers, (*server.Server).JetStreamIsLeader)
	leader, follower, f := servers[i], servers[1-i], files[1-i]

	t.Run("ids", func(t *testing.T) {
		if got := slices.Sorted(slices.Values(Meta(follower).PeerNames())); !slices.Equal(got, ids) || PeerID("a") != servers[0].NodeName() {
			t.Errorf("%v and %s, expected %v", got, PeerID("a"), ids)
		}
	})
	t.Run("every server's copy can be read", func(t *testing.T) {
		for i, ns := range servers {
			wait.For(t, "the message is there", func() bool {
				m, err := Store(ns, f.Accounts.Cluster, "s").LoadMsg(1, nil)
				return err == nil && string(Body(m)) == "body" && files[i].HasMessages("s")
			})
			if Store(ns, f.Accounts.Cluster, "other") != nil || files[i].HasMessages("other") || Group(ns, "other") != nil {
				t.Error("a missing stream was found")
			}
		}
	})
	t.Run("assignments", func(t *testing.T) {
		all, err := Assignments(leader)
		if err != nil || len(all) != 1 || len(all[0].Consumers) != 1 {
			t.Fatalf("%+v, %v", all, err)
		}
		s, c := all[0], all[0].Consumers[0]
		if s.Client.Account != f.Accounts.Cluster || s.Stream.Name != "s" || !slices.Equal(slices.Sorted(slices.Values(s.Group.Peers)), ids) ||
			c.Name != "d" || c.Consumer.Durable != "d" || len(c.Group.Peers) != 2 {
			t.Errorf("%+v", s)
		}
	})
	t.Run("Refill forgets evacuated servers", func(t *testing.T) {
		js := reflect.NewAt(inside(typeAt("Server.js")), jetStreamOf(leader))
		excluded := func(set ...string) (before int) {
			mu := field(js, "mu").Addr().Interface().(*sync.RWMutex)
			mu.Lock()
			defer mu.Unlock()
			stream := field(field(js, "cluster"), "streams").MapIndex(reflect.ValueOf(f.Accounts.Cluster)).MapIndex(reflect.ValueOf("s"))
			list := field(field(stream, "Group"), "Excluded")
			defer list.Set(reflect.ValueOf(set))
			return list.Len()
		}
		excluded(PeerID("gone"))
		if err := Refill(leader); err != nil || excluded() != 0 || !errors.Is(Refill(follower), ErrJetStreamOff) {
			t.Errorf("not forgotten, or a follower took part: %v", err)
		}
	})
	t.Run("CancelCatchup", func(t *testing.T) {
		member := Meta(follower)
		catchup := field(reflect.ValueOf(member), "catchup")
		member.(sync.Locker).Lock()
		catchup.Set(reflect.New(catchup.Type().Elem()))
		member.(sync.Locker).Unlock()
		CancelCatchup(member)
		if (*follower.Raftz(&server.RaftzOptions{}))[f.Accounts.System][MetaGroup].CatchingUp {
			t.Error("the catch-up goes on")
		}
	})
	t.Run("a follower that is behind makes no snapshot", func(t *testing.T) {
		change := func(text string) {
			_, _ = js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: "s", Replicas: 2, Description: text}) // a paused server does not answer
		}
		wait.For(t, "the follower has applied an entry after its last snapshot", func() bool {
			change(time.Now().String())
			entries, _ := Meta(follower).Size()
			return entries > 1 && Meta(follower).Current()
		})
		if err := Meta(follower).PauseApply(); err != nil {
			t.Fatal(err)
		}
		defer Meta(follower).ResumeApply()
		wait.For(t, "the follower is behind", func() bool { change(time.Now().String()); return !Meta(follower).Current() })
		if err := CompactMeta(follower); !errors.Is(err, errMetaBusy) {
			t.Errorf("got %v", err)
		}
	})
	t.Run("a follower makes a snapshot", func(t *testing.T) {
		wait.For(t, "the log is empty", func() bool {
			entries, _ := Meta(follower).Size()
			return CompactMeta(follower) == nil && entries == 0
		})
		_, data, err := Meta(follower).LoadLastSnapshot()
		if text, _ := s2.Decode(nil, data); err != nil || !bytes.Contains(text, []byte(`"durable_name":"d"`)) {
			t.Errorf("%q, %v", text, err)
		}
	})
	follower.Shutdown()
	follower.WaitForShutdown()
	t.Run("files", func(t *testing.T) { checkFiles(t, f, ids) })
}

// checkFiles gets the files of a server that has stopped in good order.
func checkFiles(t *testing.T, f Files, ids []string) {
	if bad, votes := f.DamagedSnapshots(), f.ImpossibleVotes(); len(bad)+len(votes) > 0 {
		t.Fatalf("healthy files count as damaged: %v, %v", bad, votes)
	}
	peers, _ := os.ReadFile(f.metaPeers())
	if !bytes.Equal(peers, encodePeers(2, ids)) && !bytes.Equal(peers, encodePeers(2, []string{ids[1], ids[0]})) {
		t.Errorf("the server has written the peers %q", peers)
	}
	vote := filepath.Join(f.LogDir(MetaGroup), "tav.idx")
	if data, err := os.ReadFile(vote); err != nil || len(data) < 8 || len(data) > voteSize || binary.LittleEndian.Uint64(data) == 0 {
		t.Errorf("the server has written the vote %q: %v", data, err)
	}
	snapshots, _ := filepath.Glob(filepath.Join(f.LogDir(MetaGroup), "snapshots", "*"))
	if len(snapshots) == 0 {
		t.Fatal("no snapshot")
	}
	data, err := os.ReadFile(snapshots[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := errors.Join(os.WriteFile(snapshots[0], data, 0o600), os.WriteFile(vote, bytes.Repeat([]byte{0xff}, voteSize), 0o600)); err != nil {
		t.Fatal(err)
	}
	if bad, votes := f.DamagedSnapshots(), f.ImpossibleVotes(); !maps.Equal(bad, map[string]string{snapshots[0]: MetaGroup}) || !slices.Equal(votes, []string{vote}) {
		t.Errorf("damaged: %v, %v", bad, votes)
	}
	if err := f.RemoveLogs(MetaGroup); err != nil {
		t.Fatal(err)
	}
	dirs, _ := filepath.Glob(filepath.Join(f.LogDir(MetaGroup), "*", "*"))
	if _, err := os.Stat(vote); err != nil || len(dirs) > 0 || !f.HasMessages("s") {
		t.Errorf("left of the log: %v; the vote: %v; messages: %v", dirs, err, f.HasMessages("s"))
	}
}
