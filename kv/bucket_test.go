package kv_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/kvtest"
	"github.com/regent/regent/tests/kit/virtual"
	"github.com/regent/regent/tests/kit/wait"
)

// tryOpen opens the bucket of cluster "test" with a deadline.
func tryOpen(t *testing.T, nc *nats.Conn, within time.Duration, opts kv.Options) (*kv.Store, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	opts.Cluster, opts.Attempt = "test", cmp.Or(opts.Attempt, attemptAt(nc))
	return kv.Open(ctx, nc, opts)
}

func jetStream(t *testing.T, nc *nats.Conn) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(max(attemptAt(nc), 5*time.Second)))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

func TestOrdinaryKVClientsCanUseTheBucket(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	s := open(t, nc)
	write := appWrite("my@app", 1, 0, "id-1")
	rev, outcome, err := s.CAS(t.Context(), write)
	if outcome != policy.OutcomeOK {
		t.Fatal(outcome, err)
	}
	js := jetStream(t, nc)
	bucket, err := js.KeyValue(t.Context(), "regent_test")
	if err != nil {
		t.Fatal(err)
	}
	entry, err := bucket.Get(t.Context(), "app.my=40app")
	if err != nil {
		t.Fatal(err)
	}
	if entry.Revision() != uint64(rev) || !strings.HasPrefix(string(entry.Value()), `{"owner":"n1@h","epoch":1,`) {
		t.Errorf("revision %d: %s", entry.Revision(), entry.Value())
	}
	status, err := bucket.Status(t.Context())
	if err != nil || status.History() != 10 {
		t.Errorf("history %d, %v, expected 10", status.History(), err)
	}
	info, err := js.Stream(t.Context(), "KV_regent_test")
	if err != nil {
		t.Fatal(err)
	}
	if c := info.CachedInfo().Config; c.AllowDirect || c.RePublish == nil || c.Description == "" || c.Replicas != 1 || !c.AllowAtomicPublish {
		t.Errorf("settings of the stream: %+v", c)
	}
}

func TestIdentityIsWrittenOnceAndKept(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	var stores [4]*kv.Store
	var wg sync.WaitGroup
	for i := range stores {
		wg.Go(func() {
			var err error
			if stores[i], err = tryOpen(t, nc, patience, kv.Options{Node: "n1@h"}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for _, s := range stores {
		if s == nil || s.Identity() == "" || s.Identity() != stores[0].Identity() {
			t.Fatal("several nodes that open a bucket at once see different identities")
		}
	}
	value, rev, err := stores[0].ReadKey(t.Context(), "identity")
	var id struct {
		ID        string `json:"id"`
		CreatedBy string `json:"created_by"`
	}
	if err != nil || rev == 0 || json.Unmarshal(value, &id) != nil || id.CreatedBy != "n1@h" || !strings.HasSuffix(string(stores[0].Identity()), id.ID) {
		t.Errorf("key identity at %d: %s, %v", rev, value, err)
	}
}

func TestDamagedIdentityIsRepaired(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		nc := v.Link().Connect(t)
		s := open(t, nc)
		was := s.Identity()
		bucket, err := jetStream(t, nc).KeyValue(t.Context(), "regent_test")
		if err != nil {
			t.Fatal(err)
		}
		garbage := func() error { _, err := bucket.PutString(t.Context(), "identity", "xyz"); return err }
		for what, damage := range map[string]func() error{
			"deleted": func() error { return bucket.Delete(t.Context(), "identity") },
			"garbage": garbage,
			"garbage as the cookie": func() error {
				_, err := bucket.PutString(t.Context(), "identity", `{"v":1,"id":"00000000-0000-4000-8000-000000000000","cookie_fingerprint":"xyz"}`)
				return err
			},
		} {
			if err := damage(); err != nil {
				t.Fatal(err)
			}
			if err := s.Ensure(t.Context()); err != nil || s.Identity() != was {
				t.Errorf("%s: identity %q, was %q, %v", what, s.Identity(), was, err)
			}
		}
		for _, tt := range []struct {
			what       string
			remembered policy.Identity
			same       bool
		}{
			{"a node that has restarted", was, true},
			{"a node without a memory", "", false},
			{"a node that knew another bucket of this name", "2026-01-02T15:04:05Z/other", false},
		} {
			if err := garbage(); err != nil {
				t.Fatal(err)
			}
			id := open(t, nc, func(o *kv.Options) { o.Remembered = tt.remembered }).Identity()
			if id == "" || (id == was) != tt.same {
				t.Errorf("%s: identity %q, was %q", tt.what, id, was)
			}
		}
	})
}

// The bucket's identity record is damaged. A new node doesn't know the old identity, so it first gives
// other nodes time to restore it.
func TestNewNodeLetsOthersRepairTheIdentity(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		nc := v.Link().Connect(t)
		s := open(t, nc, func(o *kv.Options) { o.Recreate = true })
		bucket, err := jetStream(t, nc).KeyValue(t.Context(), "regent_test")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := bucket.PutString(t.Context(), "identity", "xyz"); err != nil {
			t.Fatal(err)
		}
		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		watching.Go(func() { _ = s.Watch(ctx, func(policy.View) {}) }) // ends with ctx
		if id := open(t, nc).Identity(); id != s.Identity() {
			t.Errorf("identity %q, was %q", id, s.Identity())
		}
	})
}

// Somebody has deleted the bucket and created an empty one with the nats CLI.
func TestHandMadeBucketIsReplaced(t *testing.T) {
	t.Parallel()
	for _, storage := range []jetstream.StorageType{jetstream.FileStorage, jetstream.MemoryStorage} {
		t.Run(storage.String(), func(t *testing.T) {
			srv := startServer(t)
			nc := connect(t, []*server.Server{srv})
			s := open(t, nc, func(o *kv.Options) { o.Recreate = true })
			before, js := s.Identity(), jetStream(t, nc)
			other := replaceByHand(t, srv, js, storage)
			if _, err := other.PutString(t.Context(), "app.app", "written by a node that did not know"); err != nil {
				t.Fatal(err)
			}
			w := watched(t, s)
			if o := w.Now(); o.Identity == "" || o.Identity == before || len(o.Records) > 0 {
				t.Errorf("identity %q after %q, cells %v", o.Identity, before, o.Records)
			}
			rev := put(t, s, appWrite("app", 1, 0, "1"))
			w.Await(t, "a change", sees("app", rev))
		})
	}
}

// replaceByHand deletes the bucket and creates one with default settings. The server removes the old
// directories in the background, and that can disturb the new bucket.
func replaceByHand(t *testing.T, srv *server.Server, js jetstream.JetStream, storage jetstream.StorageType) (bucket jetstream.KeyValue) {
	t.Helper()
	if err := js.DeleteKeyValue(t.Context(), "regent_test"); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the removal of the old files", func() bool {
		left, err := filepath.Glob(filepath.Join(srv.JetStreamConfig().StoreDir, "*", "streams", ".KV_*"))
		return err == nil && len(left) == 0
	})
	wait.For(t, "the new bucket", func() bool {
		var err error
		bucket, err = js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "regent_test", Storage: storage})
		return err == nil
	})
	return bucket
}

func TestLaggingServerCausesNoBucketDeletion(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		nc := v.Link().Connect(t)
		if _, err := jetStream(t, nc).CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "regent_test"}); err != nil {
			t.Fatal(err)
		}
		if _, err := tryOpen(t, nc, 2*time.Second, kv.Options{Current: func() bool { return false }}); err == nil {
			t.Error("the bucket was replaced")
		}
	})
}

// The bucket has no identity record, and its limits are so tight that writes fail immediately or soon.
func TestBucketWithTightLimitsIsReplaced(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]func(*jetstream.StreamConfig){
		"messages": func(c *jetstream.StreamConfig) { c.MaxMsgs = 5 },
		"bytes":    func(c *jetstream.StreamConfig) { c.MaxBytes = 10 },
		"subjects": func(c *jetstream.StreamConfig) { c.Subjects = []string{"$KV.regent_test.other"} },
		"value":    func(c *jetstream.StreamConfig) { c.MaxMsgSize = 10 },
		"history":  func(c *jetstream.StreamConfig) { c.DiscardNewPerSubject = true },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nc := connect(t, []*server.Server{startServer(t)})
			s, js := open(t, nc, func(o *kv.Options) { o.Recreate = true }), jetStream(t, nc)
			stream, err := js.Stream(t.Context(), s.Stream())
			if err != nil {
				t.Fatal(err)
			}
			c := stream.CachedInfo().Config
			limit(&c)
			if _, err := js.UpdateStream(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if err := stream.Purge(t.Context()); err != nil {
				t.Fatal(err)
			}
			kvtest.Observe(t, s).Await(t, "a new bucket", func(o kvtest.Observed) bool { return o.Lost == "" && o.Identity != "" })
			for range 20 {
				if _, err := s.Probe(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// If the bucket contains somebody else's keys, the nodes report the problem instead of replacing the
// bucket.
func TestWatchReportsWhyABucketIsUnusable(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	nc := connect(t, []*server.Server{srv})
	s := open(t, nc, func(o *kv.Options) { o.Recreate = true })
	js := jetStream(t, nc)
	other := replaceByHand(t, srv, js, jetstream.FileStorage)
	if _, err := other.PutString(t.Context(), "somebody.elses", "value"); err != nil {
		t.Fatal(err)
	}
	w := kvtest.Observe(t, s)
	w.Await(t, "what is wrong", func(o kvtest.Observed) bool {
		return strings.Contains(o.Lost, "max_msgs_per_subject is 1, expected at least 10") && strings.Contains(o.Lost, "nats stream edit")
	})
	if err := js.DeleteKeyValue(t.Context(), "regent_test"); err != nil {
		t.Fatal(err)
	}
	w.Await(t, "a new bucket", func(o kvtest.Observed) bool { return o.Lost == "" && o.Identity != "" })
}

func TestAForeignBucketIsRefusedWithTheDifferences(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	foreign, err := jetStream(t, nc).CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "regent_test", History: 5})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := foreign.PutString(t.Context(), "somebody.elses", "value"); err != nil {
		t.Fatal(err)
	}
	_, err = tryOpen(t, nc, patience, kv.Options{})
	if !errors.Is(err, kv.ErrForeignBucket) {
		t.Fatal(err)
	}
	for _, part := range []string{
		`bucket "regent_test"`, "max_msgs_per_subject is 5, expected at least 10",
		"republish is off, expected $KV.regent_test.> to regent.test.kv.>",
	} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%v\ndoes not say %q", err, part)
		}
	}
	if kv.Hint(err) == "" {
		t.Error("no hint")
	}
	if _, err := foreign.Get(t.Context(), "somebody.elses"); err != nil {
		t.Errorf("what stood in it: %v", err)
	}
}

// Another version may choose larger limits or other harmless settings for the bucket.
func TestSettingsOfAnotherVersionAreAccepted(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	s := open(t, nc)
	js := jetStream(t, nc)
	stream, err := js.Stream(t.Context(), "KV_"+s.Bucket())
	if err != nil {
		t.Fatal(err)
	}
	c := stream.CachedInfo().Config
	c.Description, c.AllowDirect = "another", true
	c.MaxMsgsPerSubject, c.MaxMsgSize, c.Duplicates, c.MaxBytes = 20, 1<<20, time.Hour, 1<<30
	if _, err := js.UpdateStream(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{}); err != nil {
		t.Error(err)
	}
	c.Duplicates = time.Minute
	if _, err := js.UpdateStream(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{}); !errors.Is(err, kv.ErrForeignBucket) || !strings.Contains(err.Error(), "duplicate_window is 1m0s, expected at least 2m0s") {
		t.Error(err)
	}
}

func TestAnotherCookieIsRefused(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	if _, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: oldCookie}); err != nil {
		t.Fatal(err)
	}
	for _, same := range []string{oldCookie, ""} {
		if _, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: same}); err != nil {
			t.Errorf("fingerprint %q: %v", same, err)
		}
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: newCookie}); !errors.Is(err, kv.ErrOtherCookie) {
		t.Errorf("another fingerprint: %v", err)
	}
}

func TestBindDoesNotCreateTheBucket(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	if _, err := kv.Bind(t.Context(), nc, kv.Options{Cluster: "test"}); !errors.Is(err, kv.ErrNoBucket) {
		t.Errorf("without a bucket: %v", err)
	}
	s := open(t, nc)
	b, err := kv.Bind(t.Context(), nc, kv.Options{Cluster: "test"})
	if err != nil || b.Identity() != s.Identity() {
		t.Errorf("with a bucket: %v", err)
	}
}

func TestOpenFailsWithoutJetStream(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t, func(o *server.Options) { o.JetStream = false })})
	var waited []error
	_, err := tryOpen(t, nc, patience, kv.Options{WaitFor: 200 * time.Millisecond, Waiting: func(err error) { waited = append(waited, err) }})
	if !errors.Is(err, kv.ErrNoJetStream) || !strings.Contains(kv.Hint(err), "jetstream {}") {
		t.Errorf("%v, hint %q", err, kv.Hint(err))
	}
	if len(waited) != 1 || !errors.Is(waited[0], kv.ErrNoJetStream) {
		t.Errorf("told why it waits: %v, expected once", waited)
	}
}

func TestOpenFailsWithoutPermissions(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t, func(o *server.Options) {
		o.Users = []*server.User{{Username: "u", Password: "p", Permissions: &server.Permissions{
			Publish: &server.SubjectPermission{Allow: []string{"other.>"}},
		}}}
	})}, nats.UserInfo("u", "p"))
	_, err := tryOpen(t, nc, patience, kv.Options{Attempt: 2 * time.Second}) // a forbidden request gets no answer
	if !errors.Is(err, kv.ErrNoRights) || kv.Hint(err) == "" {
		t.Errorf("%v, hint %q", err, kv.Hint(err))
	}
}

func TestOpenFailsWithMoreReplicasThanServers(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	_, err := tryOpen(t, nc, patience, kv.Options{Replicas: 3, WaitFor: 200 * time.Millisecond})
	if !errors.Is(err, kv.ErrTooFewServers) {
		t.Errorf("three replicas on one server: %v", err)
	}
}

func TestOpenWaitsForAQuorumUntilTheContextEnds(t *testing.T) {
	t.Parallel()
	nc := connect(t, startPartOfCluster(t, 1, 3))
	_, err := tryOpen(t, nc, time.Second, kv.Options{})
	if !errors.Is(err, kv.ErrNoAnswer) && !errors.Is(err, kv.ErrNoQuorum) {
		t.Errorf("one of three servers: %v", err)
	}
}

func TestReplicasFollowTheNumberOfServers(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	s := open(t, connect(t, servers))
	wait.For(t, "a quorum of three", func() bool {
		q, err := s.Quorum(t.Context())
		return err == nil && q.OK && q.Servers == 3 && q.Leader != "" && len(q.Peers) == 2 && q.Led > 0
	})
}

func TestTwoServersKeepOneReplica(t *testing.T) {
	t.Parallel()
	s, err := tryOpen(t, connect(t, startCluster(t, 2)), patience, kv.Options{WaitFor: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	var q kv.Quorum
	wait.For(t, "an answer about the quorum", func() bool { q, err = s.Quorum(t.Context()); return !errors.Is(err, kv.ErrNoAnswer) })
	if err != nil || !q.OK || q.Servers != 1 {
		t.Errorf("%+v, %v", q, err)
	}
}

// The connection's server is new, as a leaf node may be. The answers of JetStream name an old version, or none.
func TestVersionOfTheStoreCounts(t *testing.T) {
	t.Parallel()
	for _, version := range []string{`"_nats.ver":"2.11.17"`, `"other":""`} {
		nc := connect(t, []*server.Server{startServer(t)})
		_, err := nc.Subscribe("hub.>", func(m *nats.Msg) {
			if reply, err := nc.Request("$JS.API."+strings.TrimPrefix(m.Subject, "hub."), m.Data, patience); err == nil {
				_ = m.Respond([]byte(strings.ReplaceAll(string(reply.Data), `"_nats.ver":"`+server.VERSION+`"`, version)))
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		hub := kv.Options{Cluster: "test", APIPrefix: "hub", Attempt: patience}
		if _, err := kv.Open(t.Context(), nc, hub); !errors.Is(err, kv.ErrOldServer) {
			t.Errorf("%s: Open: %v", version, err)
		}
		if _, err := kv.Bind(t.Context(), nc, hub); !errors.Is(err, kv.ErrNoBucket) {
			t.Errorf("%s: a bucket is left: %v", version, err)
		}
		open(t, nc)
		if _, err := kv.Bind(t.Context(), nc, hub); !errors.Is(err, kv.ErrOldServer) {
			t.Errorf("%s: Bind: %v", version, err)
		}
	}
}
