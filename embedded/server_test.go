package embedded_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/output"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// bucket creates a bucket named "b" with the given number of replicas. JetStream must be ready.
func bucket(t *testing.T, nc *nats.Conn, replicas int) jetstream.KeyValue {
	t.Helper()
	return namedBucket(t, nc, "b", replicas)
}

func namedBucket(t *testing.T, nc *nats.Conn, name string, replicas int) jetstream.KeyValue {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(500*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	var kv jetstream.KeyValue
	wait.For(t, "the bucket is there", func() bool {
		kv, err = js.CreateOrUpdateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: name, Replicas: replicas})
		return err == nil
	})
	return kv
}

// putSoon retries a write until it is acknowledged, and returns how long that took.
func putSoon(t *testing.T, nc *nats.Conn, value string) time.Duration {
	t.Helper()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	wait.For(t, "a write is acknowledged", func() bool {
		// A write without a leader gets no answer, so the first attempts are short. A slow disk needs longer ones.
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond+time.Since(began)/4)
		defer cancel()
		_, err := js.Publish(ctx, "$KV.b.key", []byte(value))
		return err == nil
	})
	return time.Since(began)
}

// put writes a value. It retries, because requests have a short timeout and may fail during a leader
// election.
func put(t *testing.T, kv jetstream.KeyValue, value string) {
	t.Helper()
	wait.For(t, "a write is acknowledged", func() bool {
		_, err := kv.PutString(t.Context(), "key", value)
		return err == nil
	})
}

func get(t *testing.T, kv jetstream.KeyValue) string {
	t.Helper()
	var e jetstream.KeyValueEntry
	var err error
	wait.For(t, "a read is answered", func() bool {
		e, err = kv.Get(t.Context(), "key")
		return !errors.Is(err, context.DeadlineExceeded)
	})
	if err != nil {
		t.Fatal(err)
	}
	return string(e.Value())
}

func TestStandaloneServerKeepsDataOverRestart(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	s := embeddedtest.StartWith(t, o)
	if s.Leader() != "n1@test" || len(s.Peers()) != 0 || len(s.Missing()) != 0 {
		t.Errorf("leader %q, peers %v, missing %v", s.Leader(), s.Peers(), s.Missing())
	}
	kv := bucket(t, embeddedtest.Connect(t, s.Authority(), s.ClientURL()), 1)
	put(t, kv, "value")
	embeddedtest.Stop(t, s)
	s.Close() // closing a stopped server does nothing

	again := embeddedtest.StartWith(t, o)
	inside, err := again.Access(cred.Cluster).Options("inside")
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect("", append(inside, nats.Timeout(time.Minute))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	if nc.ConnectedServerName() != "n1@test" || get(t, bucket(t, nc, 1)) != "value" {
		t.Error("the data did not survive a restart")
	}
}

func TestShutdownWithCanceledContextStillStops(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	s := embeddedtest.StartWith(t, o)
	ctx, cancel := context.WithCancelCause(t.Context())
	hurry := errors.New("hurry")
	cancel(hurry)
	if err := s.Shutdown(ctx); err != nil && !errors.Is(err, hurry) {
		t.Errorf("got %v", err)
	}
	s.Close() // waits until the shutdown is complete
	embeddedtest.StartWith(t, o)
}

func system(t *testing.T, s *embedded.Server) *nats.Conn {
	t.Helper()
	opts, err := s.Access(cred.System).Options("system")
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect("", append(opts, nats.Timeout(time.Minute))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// An acknowledged write must be on the disk. All guarantees depend on that.
func TestEachWriteIsSynced(t *testing.T) {
	answer, err := system(t, embeddedtest.Start(t)).Request("$SYS.REQ.SERVER.PING.JSZ", []byte(`{"config":true}`), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	var said struct{ Data server.JSInfo }
	if err := json.Unmarshal(answer.Data, &said); err != nil || !said.Data.Config.SyncAlways {
		t.Errorf("%s, %v", answer.Data, err)
	}
}

func TestSystemUserSeesTheServer(t *testing.T) {
	s := embeddedtest.Start(t)
	nc := system(t, s)
	if _, err := nc.Request("$SYS.REQ.SERVER.PING", nil, time.Minute); err != nil {
		t.Error(err)
	}
	app := embeddedtest.Connect(t, s.Authority(), s.ClientURL())
	if _, err := app.Request("$SYS.REQ.SERVER.PING", nil, time.Minute); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("the application user reached the system account: %v", err)
	}
}

// lines collects log output.
type lines struct{ output.Buffer }

func (l *lines) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func TestClientsWithoutTheCookieAreRefused(t *testing.T) {
	var log lines
	o := embeddedtest.Options(t, "n1@test")
	o.Logger = log.logger()
	s := embeddedtest.StartWith(t, o)
	ours, theirs := embeddedtest.Authority(t), embeddedtest.OtherAuthority(t)

	options := func(a *cred.Authority) []nats.Option {
		opts, err := a.Access(cred.Cluster).Options("client")
		if err != nil {
			t.Fatal(err)
		}
		return opts
	}
	leaf, err := ours.NewLeaf("client")
	if err != nil {
		t.Fatal(err)
	}
	noCert := ours.TLSConfig(leaf)
	noCert.Certificates = nil
	for _, tc := range []struct {
		name string
		opts []nats.Option
	}{
		{"other cookie", options(theirs)},
		{"no credentials at all", nil},
		{"right user, no certificate", append(options(ours), nats.Secure(noCert))},
		{"right certificate, no user", []nats.Option{nats.Secure(ours.TLSConfig(leaf))}},
		{"right certificate, other user", append(options(theirs), nats.Secure(ours.TLSConfig(leaf)))},
	} {
		if nc, err := nats.Connect(s.ClientURL(), tc.opts...); err == nil {
			nc.Close()
			t.Errorf("%s: connected", tc.name)
		} else {
			t.Logf("%s: %v", tc.name, err)
		}
	}
	wait.For(t, "the refusal is logged with the address", func() bool {
		return strings.Contains(log.String(), `from=client peer="" addr=127.0.0.1:`)
	})
	embeddedtest.Connect(t, ours, s.ClientURL())
}

func TestOneServerPerDataDir(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	embeddedtest.StartWith(t, o)
	_, err := embedded.Start(t.Context(), o)
	if !errors.Is(err, embedded.ErrDataDirInUse) || !strings.Contains(err.Error(), o.DataDir) {
		t.Errorf("got %v", err)
	}
}

func TestStartFailsIfPortIsInUse(t *testing.T) {
	first := embeddedtest.Options(t, "n1@test")
	first.ClientListen = port.Addrs(t, 1)[0]
	embeddedtest.StartWith(t, first)

	client := embeddedtest.Options(t, "n2@test")
	client.ClientListen = first.ClientListen
	route := embeddedtest.Options(t, "n1@test")
	route.Voters = embeddedtest.Voters(t, 3)
	route.ClusterListen = first.ClientListen
	for _, o := range []embedded.Options{client, route} {
		_, err := embedded.Start(t.Context(), o)
		if !errors.Is(err, embedded.ErrPortTaken) || !strings.Contains(err.Error(), first.ClientListen) {
			t.Errorf("got %v", err)
		}
		// The failed start must have released the data directory, so a second start works.
		o.ClientListen = "127.0.0.1:0"
		o.Voters = nil
		embeddedtest.StartWith(t, o)
	}
}

// A standalone server would lose its streams if it restarted as a cluster member.
func TestModeChangeIsRefused(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	embeddedtest.Stop(t, embeddedtest.StartWith(t, o))

	member := o
	member.Voters = embeddedtest.Voters(t, 3)
	member.ClusterListen = member.Voters[0].ClusterAddr
	renamed := o
	renamed.Name = "n2@test"
	cookie, err := cred.NewCookie(embeddedtest.Cookie, false)
	if err != nil {
		t.Fatal(err)
	}
	moved := o
	if moved.Authority, err = cred.Derive(cookie, "other"); err != nil {
		t.Fatal(err)
	}
	for name, o := range map[string]embedded.Options{"mode": member, "name": renamed, "cluster": moved} {
		_, err := embedded.Start(t.Context(), o)
		if !errors.Is(err, embedded.ErrModeChanged) || !strings.Contains(err.Error(), "restore") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	embeddedtest.Stop(t, embeddedtest.StartWith(t, o))

	marker := o.DataDir + "/server.json"
	for _, text := range []string{"{", `{"format":1}`} {
		if err := os.WriteFile(marker, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := embedded.Start(t.Context(), o); !errors.Is(err, embedded.ErrModeChanged) {
			t.Errorf("damaged marker %q: %v", text, err)
		}
	}
	if err := os.Remove(marker); err != nil {
		t.Fatal(err)
	}
	if _, err := embedded.Start(t.Context(), o); !errors.Is(err, embedded.ErrModeChanged) {
		t.Errorf("data without a marker: %v", err)
	}
}

// The data survives, because the names of the accounts do not depend on the cookie.
func TestDataSurvivesANewCookie(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	s := embeddedtest.StartWith(t, o)
	kv := bucket(t, embeddedtest.Connect(t, o.Authority, s.ClientURL()), 1)
	put(t, kv, "value")
	embeddedtest.Stop(t, s)

	o.Authority = embeddedtest.OtherAuthority(t)
	s = embeddedtest.StartWith(t, o)
	if got := get(t, bucket(t, embeddedtest.Connect(t, o.Authority, s.ClientURL()), 1)); got != "value" {
		t.Errorf("got %q", got)
	}
}

// An attacker has the old cookie, and the certificate of a login made with the new cookie. The
// attacker must get no more rights than that login has.
func TestReplacedCookieGrantsNoAccess(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	old := o.Authority
	embeddedtest.Stop(t, embeddedtest.StartWith(t, o))
	o.Authority = embeddedtest.OtherAuthority(t)
	s := embeddedtest.StartWith(t, o)
	leaf, err := o.Authority.NewLeaf("somebody")
	if err != nil {
		t.Fatal(err)
	}
	for who, by := range map[string]*cred.Authority{"the old cookie": old, "the new cookie": o.Authority} {
		for _, u := range []cred.User{cred.Cluster, cred.System, cred.Holder} {
			token := func() (string, error) { return by.UserJWT(u) }
			sign := func(nonce []byte) ([]byte, error) { return by.Sign(u, nonce) }
			nc, err := nats.Connect(s.ClientURL(), nats.Secure(o.Authority.TLSConfig(leaf)), nats.UserJWT(token, sign), nats.Timeout(time.Minute))
			if err == nil {
				nc.Close()
			}
			if (err == nil) != (by == o.Authority) {
				t.Errorf("user %v of %s: %v", u, who, err)
			}
		}
	}
}

func TestInvalidOptionsAreRefused(t *testing.T) {
	voters := embeddedtest.Voters(t, 4)
	good := func() embedded.Options {
		o := embeddedtest.Options(t, "n1@test")
		o.Voters, o.ClusterListen = voters[:3], voters[0].ClusterAddr
		return o
	}
	for name, change := range map[string]func(*embedded.Options){
		"no name":       func(o *embedded.Options) { o.Name = "" },
		"no authority":  func(o *embedded.Options) { o.Authority = nil },
		"no directory":  func(o *embedded.Options) { o.DataDir = "" },
		"no port":       func(o *embedded.Options) { o.ClientListen = "127.0.0.1" },
		"bad port":      func(o *embedded.Options) { o.ClientListen = "127.0.0.1:65536" },
		"two voters":    func(o *embedded.Options) { o.Voters = voters[:2] },
		"four voters":   func(o *embedded.Options) { o.Voters = voters },
		"not a voter":   func(o *embedded.Options) { o.Name = "n4@test" },
		"no route port": func(o *embedded.Options) { o.ClusterListen = "127.0.0.1:0" },
		"voter no port": func(o *embedded.Options) {
			o.Voters = []embedded.Peer{voters[0], {Name: "x", ClusterAddr: "h"}, voters[2]}
		},
		"voter twice": func(o *embedded.Options) { o.Voters = []embedded.Peer{voters[0], voters[1], voters[1]} },
		"address reused": func(o *embedded.Options) {
			o.Voters = []embedded.Peer{voters[0], voters[1], {Name: "x", ClusterAddr: voters[1].ClusterAddr}}
		},
	} {
		o := good()
		change(&o)
		s, err := embedded.Start(t.Context(), o)
		if !errors.Is(err, embedded.ErrOptions) {
			t.Errorf("%s: got %v", name, err)
		}
		if s != nil {
			s.Close()
		}
	}
}

func TestNoQuorumErrorNamesMissingVoters(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	o.Voters = embeddedtest.Voters(t, 3)
	o.ClusterListen = o.Voters[0].ClusterAddr
	s := embeddedtest.StartWith(t, o)
	time.Sleep(100 * time.Millisecond)
	if missing := s.Missing(); !slices.Equal(missing, []string{"n2@test", "n3@test"}) {
		t.Errorf("missing %v", missing)
	}
	if s.Ready() || s.Leader() != "" {
		t.Errorf("ready %v, leader %q", s.Ready(), s.Leader())
	}
}

// Somebody removes the data directory of a running server. The server keeps working, and can be restarted.
func TestServerSurvivesRemovalOfItsDataDir(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	s := embeddedtest.StartWith(t, o)
	if err := os.RemoveAll(o.DataDir); err != nil {
		t.Fatal(err)
	}
	if removed, err := s.RestoreMarker(); !removed || err != nil {
		t.Fatal(removed, err)
	}
	bucket(t, embeddedtest.Connect(t, o.Authority, s.ClientURL()), 1)
	embeddedtest.Stop(t, s)
	embeddedtest.Stop(t, embeddedtest.StartWith(t, o))
}

// A node that has become a voter while it ran has several connections to its own server, all through the port.
func TestServerThatRefusesNodesAdmitsItsOwnNode(t *testing.T) {
	s := embeddedtest.StartWith(t, embeddedtest.Options(t, "n1@test"))
	s.RefuseNodes(true)
	for name, admitted := range map[string]bool{"n1@test": true, "n1@test (requests)": true, "n2@test": false, "n2@test (requests)": false} {
		login, err := s.Authority().Access(cred.Cluster).Options(name)
		if err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect(s.ClientURL(), append(login, nats.Timeout(time.Minute))...)
		if nc.Close(); (err == nil) != admitted {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A candidate of "regent run" has the same login as a command, which must still reach the voter during a recovery.
func TestServerThatRefusesNodesRefusesOtherWritersOfTheRecords(t *testing.T) {
	s := embeddedtest.StartWith(t, embeddedtest.Options(t, "n1@test"))
	connect := func() *nats.Conn {
		return embeddedtest.Connect(t, s.Authority(), s.ClientURL(), func(o *nats.Options) error {
			o.AllowReconnect = false
			return nil
		})
	}
	reader, earlier := connect(), connect()
	records, err := reader.SubscribeSync("$KV.regent_default.>")
	if err = errors.Join(err, reader.Flush()); err != nil {
		t.Fatal(err)
	}
	write := func(nc *nats.Conn, value string) error {
		m := &nats.Msg{Subject: "$KV.regent_default.app.web", Header: nats.Header{"A": {"b"}}, Data: []byte(value)}
		return errors.Join(nc.PublishMsg(m), nc.Flush())
	}
	if err := write(earlier, "before"); err != nil {
		t.Fatal(err)
	}
	s.RefuseNodes(true)
	wait.For(t, "the earlier writer is disconnected", earlier.IsClosed)
	if write(connect(), "during") == nil {
		t.Error("a new client can write")
	}
	s.RefuseNodes(false)
	if err := write(connect(), "after"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"before", "after"} {
		if m, err := records.NextMsg(time.Minute); err != nil || string(m.Data) != want {
			t.Fatalf("the reader gets %v and %v, want %q", m, err, want)
		}
	}
}
