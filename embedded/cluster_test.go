//go:build !windows

package embedded_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// beatsAStockElection checks that a majority of nine outages is shorter than an election with nats-server's own timers
// can be: 4 s after the last heartbeat, which comes every second. Our timers and a hand-over need about 0.5 s. A
// few long outages prove nothing, because a busy machine can cause them.
func beatsAStockElection(t *testing.T, outage func() time.Duration) {
	t.Helper()
	const majority = 5
	for quick, slow := 0, 0; quick < majority; {
		gap := outage()
		if t.Logf("no write for %v", gap); gap < 3*time.Second {
			quick++
		} else if slow++; slow == majority {
			t.Fatalf("%d of %d outages were as long as an election with the stock timers", slow, slow+quick)
		}
	}
}

// peerLog records the calls of the OnPeer callback.
type peerLog struct {
	mu sync.Mutex
	up []string // names of the connected peers, in the order they connected
}

func (l *peerLog) onPeer(name string, up bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if up {
		l.up = append(l.up, name)
	} else {
		l.up = slices.DeleteFunc(l.up, func(n string) bool { return n == name })
	}
}

func (l *peerLog) sorted() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(slices.Values(l.up))
}

// voterOptions returns the options to run voter i in this process.
func voterOptions(t *testing.T, voters []embedded.Peer, i int) embedded.Options {
	t.Helper()
	o := embeddedtest.Options(t, voters[i].Name)
	o.Voters, o.ClusterListen = voters, voters[i].ClusterAddr
	return o
}

// allOptions returns voterOptions for every voter.
func allOptions(t *testing.T, voters []embedded.Peer) (options []embedded.Options) {
	t.Helper()
	for i := range voters {
		options = append(options, voterOptions(t, voters, i))
	}
	return options
}

// startVoters runs all voters in this process and waits until each is ready.
func startVoters(t *testing.T, options []embedded.Options) []*embedded.Server {
	t.Helper()
	var servers []*embedded.Server
	for _, o := range options {
		servers = append(servers, embeddedtest.StartWith(t, o))
	}
	for _, s := range servers {
		embeddedtest.WaitReady(t, s)
	}
	return servers
}

func TestThreeVotersInOneProcess(t *testing.T) {
	voters := embeddedtest.Voters(t, 3)
	var seen peerLog
	options := allOptions(t, voters)
	options[0].OnPeer = seen.onPeer
	servers := startVoters(t, options)

	others := []string{"n2@test", "n3@test"}
	wait.For(t, "both peers are reported", func() bool { return slices.Equal(seen.sorted(), others) })
	if s := servers[0]; !slices.Equal(s.Peers(), others) || len(s.Missing()) != 0 {
		t.Errorf("peers %v, missing %v", s.Peers(), s.Missing())
	}
	kv := bucket(t, embeddedtest.Connect(t, servers[1].Authority(), servers[1].ClientURL()), 3)
	put(t, kv, "value")

	embeddedtest.Stop(t, servers[2])
	wait.For(t, "the stopped peer is gone", func() bool { return slices.Equal(seen.sorted(), others[:1]) })
	if missing := servers[0].Missing(); !slices.Equal(missing, others[1:]) {
		t.Errorf("missing %v", missing)
	}
	servers[2].Close()
}

// A voter that finds no account, or one without JetStream, rejects a new stream. The leader then deletes that
// stream, even if the other voters have acknowledged messages.
func TestNewAccountHasJetStreamAtOnce(t *testing.T) {
	servers := startVoters(t, allOptions(t, embeddedtest.Voters(t, 3)))
	for app := 0; app < 60 && !t.Failed(); app++ {
		name := servers[0].Authority().Identity().AppAccount(fmt.Sprint("app", app))
		var lookups sync.WaitGroup
		for i := range 12 {
			lookups.Go(func() {
				time.Sleep(rand.N(2 * time.Millisecond)) // meet each step of the loading
				if account, err := servers[i%3].NATS().LookupAccount(name); err != nil {
					t.Errorf("app %d: %v", app, err)
				} else if !account.JetStreamEnabled() {
					t.Errorf("the account of app %d has no JetStream", app)
				}
			})
		}
		lookups.Wait()
	}
}

func TestOnlyTheLeaderKnowsWhoCanTakeACopy(t *testing.T) {
	servers := startVoters(t, allOptions(t, embeddedtest.Voters(t, 3)))
	wait.For(t, "the leader has all reports, and the others have none", func() bool {
		var joining []int
		for _, s := range servers {
			joining = append(joining, len(s.Joining()))
		}
		slices.Sort(joining)
		return slices.Equal(joining, []int{0, 3, 3})
	})
	if joining := embeddedtest.StartWith(t, embeddedtest.Options(t, "alone@test")).Joining(); len(joining) != 0 {
		t.Errorf("a standalone server waits for %v", joining)
	}
}

func TestWritesResumeSoonAfterLeaderIsKilled(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := embeddedtest.StartCluster(t, 3)
	nc := c.Client()
	kv := bucket(t, nc, 3)
	putSoon(t, nc, "before")
	c.WaitCurrent("KV_b")
	beatsAStockElection(t, func() time.Duration {
		leader := c.StreamLeader("KV_b")
		c.Kill(leader)
		gap := putSoon(t, nc, "after")
		c.Restart(leader)
		waitFor(t, kv, "after")
		c.WaitCurrent("KV_b")
		return gap
	})
}

func TestDataSurvivesKillOfAllVoters(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := embeddedtest.StartCluster(t, 3)
	nc := c.Client()
	kv := bucket(t, nc, 3)
	putSoon(t, nc, "kept")
	c.WaitCurrent("KV_b")
	for i := range 3 {
		c.Kill(i)
	}
	for i := range 2 { // after the first boot a majority is enough
		c.Restart(i)
	}
	c.WaitReady()
	waitFor(t, kv, "kept")
}

// Two voters restart: one has the data, the other has an empty replica. They must wait for the third
// voter, because the empty replica might have lost acknowledged writes.
func TestEmptyReplicaNeedsAllVoters(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := embeddedtest.StartCluster(t, 3)
	// The test needs a voter with an empty bucket but an intact list of streams. So first create
	// another stream, and wait until all voters have it.
	namedBucket(t, c.Client(), "earlier", 3)
	c.WaitCurrent("KV_earlier")
	full := c.MetaLeader() // this voter must not be paused, because it creates the stream
	empty, third := (full+1)%3, (full+2)%3
	nc := c.Conn(full)
	c.Pause(empty)
	kv := bucket(t, nc, 3)
	putSoon(t, nc, "kept")
	// nats-server may count an empty vote for a stream whose creation is still in the log of the meta group. Voters
	// replace that log with a snapshot within seconds. Each other stream makes sure that one more snapshot comes.
	snapshots := func() []string {
		all, _ := filepath.Glob(filepath.Join(c.Options(full).DataDir, "jetstream", "*", "_js_", "_meta_", "snapshots", "snap.*[0-9]"))
		return all
	}
	for _, other := range []string{"later", "last"} { // the first snapshot may have begun before the bucket was made
		before := snapshots()
		namedBucket(t, nc, other, 3)
		wait.For(t, "there is a new snapshot", func() bool {
			return slices.ContainsFunc(snapshots(), func(name string) bool { return !slices.Contains(before, name) })
		})
	}
	for _, i := range []int{empty, full, third} { // begin with the paused voter, so that it cannot catch up
		c.Kill(i)
	}
	c.Restart(full)
	c.Restart(empty)
	c.WaitReady()
	if rev, err := kv.PutString(t.Context(), "key", "kept"); err == nil {
		t.Errorf("one replica and an empty one elected a leader, which wrote %d", rev)
	}
	c.Restart(third)
	waitFor(t, kv, "kept")
}

func waitFor(t *testing.T, kv jetstream.KeyValue, want string) {
	t.Helper()
	var got string
	var err error
	if wait.Within(wait.Patience, func() bool {
		var e jetstream.KeyValueEntry
		if e, err = kv.Get(t.Context(), "key"); err == nil {
			got = string(e.Value())
		}
		return err == nil && got == want
	}) {
		return
	}
	if err == nil || errors.Is(err, jetstream.ErrKeyNotFound) {
		promise.Broken(t, "the bucket has lost the acknowledged value %q", want)
	}
	t.Fatalf("the bucket has %q, want %q: %v", got, want, err)
}

// With this long lease an election takes 4 to 9 s. So a fast recovery proves that the leader handed
// over.
func TestGracefulStopHandsOverLeadership(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := embeddedtest.StartCluster(t, 3, embeddedtest.LongLease)
	kv := bucket(t, c.Client(), 3)
	put(t, kv, "value")
	beatsAStockElection(t, func() (longest time.Duration) {
		c.WaitCurrent("KV_b")
		leader := c.StreamLeader("KV_b")
		nc := c.Conn((leader + 1) % 3)
		defer nc.Close()
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			c.Stop(leader)
		}()
		for done := false; !done; {
			select {
			case <-stopped:
				done = true
			default:
			}
			longest = max(longest, putSoon(t, nc, "during"))
		}
		if now := c.StreamLeader("KV_b"); now == leader {
			t.Errorf("%s leads and is stopped", c.Name(now))
		}
		c.Restart(leader)
		return longest
	})
}

func TestDeathOfAPeerIsReported(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := embeddedtest.NewCluster(t, 3)
	var seen peerLog
	o := c.Options(0)
	o.OnPeer = seen.onPeer
	s := embeddedtest.StartWith(t, o)
	c.Restart(1)
	c.Restart(2)
	embeddedtest.WaitReady(t, s)
	wait.For(t, "both are up", func() bool { return len(seen.sorted()) == 2 })

	began := time.Now()
	c.Kill(1)
	wait.For(t, "the killed one is gone", func() bool { return slices.Equal(seen.sorted(), []string{c.Name(2)}) })
	t.Logf("killed: reported after %v", time.Since(began))
	began = time.Now()
	c.Pause(2)
	wait.For(t, "the paused one is gone", func() bool { return len(seen.sorted()) == 0 })
	t.Logf("paused: reported after %v", time.Since(began))
	c.Resume(2)
	wait.For(t, "the resumed one is back", func() bool { return slices.Equal(seen.sorted(), []string{c.Name(2)}) })
}

func TestVoterOfAnotherCookieNeverJoins(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	voters := embeddedtest.Voters(t, 3)
	var log [3]lines
	var servers []*embedded.Server
	for i := range voters {
		o := voterOptions(t, voters, i)
		o.Logger = log[i].logger()
		if i == 2 {
			o.Authority = embeddedtest.OtherAuthority(t)
		}
		servers = append(servers, embeddedtest.StartWith(t, o))
	}
	for i, s := range servers {
		wait.For(t, s.ClientURL()+" logs the refusal with the address", func() bool {
			text := log[i].String()
			stranger := "from=server peer=n3@test addr=" + voters[2].ClusterAddr
			if i == 2 {
				stranger = "from=server peer=n1@test addr=" + voters[0].ClusterAddr
			}
			return strings.Contains(text, "other cookie or other cluster") && strings.Contains(text, stranger)
		})
	}
	wait.For(t, "the other two are connected", func() bool { return len(servers[0].Peers()) == 1 })
	for _, want := range []struct {
		from, to int
		err      error
	}{{0, 1, nil}, {0, 2, embedded.ErrOtherCookie}, {2, 0, embedded.ErrOtherCookie}} {
		if _, err := embedded.ProbePeer(t.Context(), servers[want.from].Authority(), voters[want.to].ClusterAddr); !errors.Is(err, want.err) {
			t.Errorf("%d asks %d: %v", want.from, want.to, err)
		}
	}
	if missing := servers[0].Missing(); !slices.Equal(missing, []string{"n3@test"}) || len(servers[2].Peers()) != 0 {
		t.Errorf("missing %v, the stranger has routes to %v", missing, servers[2].Peers())
	}
	if servers[0].Ready() || servers[2].Ready() {
		t.Error("a first boot without all voters got a leader")
	}
}

func TestProbePeer(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	voters := embeddedtest.Voters(t, 3)
	s := embeddedtest.StartWith(t, voterOptions(t, voters, 0))
	a := embeddedtest.Authority(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // a port that accepts connections but never replies
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	clientPort := strings.TrimPrefix(s.ClientURL(), "tls://")
	for _, tc := range []struct {
		name, addr, want string
		a                *cred.Authority
		otherCookie      bool
	}{
		{"the voter", voters[0].ClusterAddr, "n1@test", a, false},
		{"another cookie", voters[0].ClusterAddr, "", embeddedtest.OtherAuthority(t), true},
		{"nobody", voters[1].ClusterAddr, "", a, false},
		{"silence", silent.Addr().String(), "", a, false},
		{"a client port", clientPort, "", a, false},
	} {
		name, err := embedded.ProbePeer(t.Context(), tc.a, tc.addr)
		if name != tc.want || (err == nil) != (name != "") || errors.Is(err, embedded.ErrOtherCookie) != tc.otherCookie {
			t.Errorf("%s: got %q, %v", tc.name, name, err)
		}
	}
}

// Anybody who can reach the server's ports can send arbitrary bytes, with or without TLS.
func TestHostileBytesDoNotEndTheServer(t *testing.T) {
	voters := embeddedtest.Voters(t, 3)
	s := embeddedtest.StartWith(t, voterOptions(t, voters, 0))
	a := s.Authority()
	leaf, err := a.NewLeaf("hostile")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	noise := make([]byte, 512)
	for i := range noise {
		noise[i] = byte(random.Uint32())
	}
	payloads := []string{
		string(noise),
		"\x16\x03\x01\x02\x00" + string(noise),
		"INFO {\r\n", "INFO null\r\n", `INFO {"server_id":"x","port":-1,"connect_urls":["::::"]}` + "\r\n",
		"CONNECT {}\r\nRS+ a b c d e f\r\n", "CONNECT []\r\n",
		"PUB a 99999999999999999999\r\n", "HPUB a 10 5\r\n", "RMSG \r\n", "LMSG a b\r\n",
		strings.Repeat("A", 1<<16),
	}
	clientPort := strings.TrimPrefix(s.ClientURL(), "tls://")
	for _, p := range payloads {
		for _, addr := range []string{clientPort, voters[0].ClusterAddr} {
			shout(t, addr, p, nil)
		}
		shout(t, voters[0].ClusterAddr, p, a.TLSConfig(leaf)) // imitate a broken peer server that knows the cookie
	}
	embeddedtest.Connect(t, a, s.ClientURL())
	if name, err := embedded.ProbePeer(t.Context(), a, voters[0].ClusterAddr); name != "n1@test" {
		t.Errorf("the probe got %q, %v", name, err)
	}
}

// shout sends text and reads until the server hangs up or is silent.
func shout(t *testing.T, addr, text string, config *tls.Config) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if config != nil {
		conn = tls.Client(conn, config)
	}
	_ = conn.SetDeadline(time.Now().Add(100 * time.Millisecond))
	_, _ = conn.Write([]byte(text)) // the server may have hung up already
	for buf := make([]byte, 4096); err == nil; {
		_, err = conn.Read(buf)
	}
}
