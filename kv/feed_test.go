package kv_test

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

const fedApps = 100

func ownAccount(o *kv.Options) { o.OwnAccount = true }

// scribe writes the records of apps, and remembers each revision. Only one goroutine may write each app.
type scribe struct {
	t     *testing.T
	nc    *nats.Conn
	store *kv.Store

	mu     sync.Mutex
	writes map[string][]policy.Revision // the index is the epoch
	last   policy.Revision
}

func newScribe(t *testing.T, servers []*server.Server) *scribe {
	nc := connect(t, servers)
	s := &scribe{t: t, nc: nc, store: open(t, nc), writes: map[string][]policy.Revision{}}
	s.writeMany("app", fedApps)
	return s
}

func (s *scribe) write(app string, times int) {
	for range times {
		s.mu.Lock()
		revs := s.writes[app]
		s.mu.Unlock()
		if revs == nil {
			revs = []policy.Revision{0}
		}
		rev := put(s.t, s.store, appWrite(policy.App(app), policy.Epoch(len(revs)), revs[len(revs)-1], fmt.Sprint(app, "-", len(revs))))
		s.mu.Lock()
		s.writes[app], s.last = append(revs, rev), max(s.last, rev)
		s.mu.Unlock()
	}
}

func (s *scribe) writeMany(prefix string, n int) {
	for i := range n {
		s.write(fmt.Sprint(prefix, i), 1)
	}
}

func (s *scribe) acknowledged() policy.Revision {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// check fails unless a snapshot is the bucket at the snapshot's revision. All writes must have ended.
func (s *scribe) check(v policy.View) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	got, want := map[string]string{}, map[string]string{}
	for _, r := range v.Records {
		got[r.Key.Name] = fmt.Sprintf("revision %d with epoch %d", r.Rev, r.App.High)
	}
	for app, revs := range s.writes {
		if epoch, _ := slices.BinarySearch(revs, v.Seq+1); epoch > 1 {
			want[app] = fmt.Sprintf("revision %d with epoch %d", revs[epoch-1], epoch-1)
		}
		if got[app] != want[app] {
			s.t.Errorf("the snapshot %d has %q of %s, want %q", v.Seq, got[app], app, want[app])
		}
	}
	if !maps.Equal(got, want) {
		s.t.Fatalf("the snapshot %d has %d records, want %d", v.Seq, len(got), len(want))
	}
}

func firstSnapshot(t *testing.T, s *kv.Store) (first policy.View) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	var lost string
	_ = s.Watch(ctx, func(v policy.View) {
		if lost = v.Lost; v.Snapshot && !first.Snapshot {
			first = v
			cancel()
		}
	})
	if !first.Snapshot {
		t.Fatalf("no snapshot: %s", lost)
	}
	return first
}

func TestFedSnapshotsAreExactDuringWritesAndElections(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	s, nc := newScribe(t, servers), connect(t, servers[1:])
	reader := open(t, nc, ownAccount)
	awaitThreeCopies(t, nc, reader.Stream())
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for _, write := range []func(i int){
		func(int) { s.write("hot", 1) },
		func(i int) { s.write(fmt.Sprint("app", i%fedApps), 1) },
		func(i int) { s.write(fmt.Sprint("new", i/12%50), 1) },
		func(int) {
			_ = s.store.WriteHandover(ctx, policy.Handover{App: "hot", Epoch: 1})
			time.Sleep(50 * time.Millisecond)
		},
	} {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				write(i)
				time.Sleep(3 * time.Millisecond)
			}
		})
	}
	var views []policy.View
	var elections sync.WaitGroup
	fed := 0
	for i := range 40 {
		if i%10 == 5 {
			elections.Go(func() { _ = s.store.StepDown(ctx, "") })
		}
		least, before := s.acknowledged(), nc.Stats().OutMsgs
		v := firstSnapshot(t, reader)
		if views = append(views, v); v.Seq < least {
			t.Errorf("the snapshot %d lacks the write %d", v.Seq, least)
		}
		if nc.Stats().OutMsgs-before < fedApps {
			fed++
		}
	}
	elections.Wait()
	stop()
	writers.Wait()
	for _, v := range views {
		s.check(v)
	}
	if t.Logf("%d of %d snapshots came from a feed, during %d writes", fed, len(views), s.acknowledged()); fed < len(views)/2 {
		t.Error("most snapshots have asked for each key")
	}
	wait.For(t, "the end of all consumers", func() bool {
		return !slices.ContainsFunc(servers, func(srv *server.Server) bool {
			info, err := srv.Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true, DirectConsumer: true})
			return err != nil || slices.ContainsFunc(info.AccountDetails, func(a *server.AccountDetail) bool {
				return slices.ContainsFunc(a.Streams, func(s server.StreamDetail) bool { return len(s.Consumer)+len(s.DirectConsumer) > 0 })
			})
		})
	})
}

// Each case acts while the reader waits for an answer. The consumer has sent one window by then, or will stop after the next.
func TestFedSnapshotIsExactWhateverHappensMeanwhile(t *testing.T) {
	t.Parallel()
	const create, info = "CONSUMER.CREATE.", "STREAM.INFO."
	refusal := []byte(`{"error":{"code":400,"err_code":10003,"description":"bad request"}}`)
	for name, c := range map[string]struct {
		verb     string
		nth      int
		act      func(s *scribe, answer []byte, askAgain func() []byte) []byte
		keyByKey bool
	}{
		"listed revisions are dropped before they are sent": {create, 1, func(s *scribe, answer []byte, _ func() []byte) []byte {
			for _, app := range []string{"app70", "app80", "app90"} {
				s.write(app, 11)
			}
			return answer
		}, false},
		"a change is dropped after the leader's answer": {info, 2, func(s *scribe, _ []byte, askAgain func() []byte) []byte {
			s.writeMany("window", 40)
			s.write("app1", 1)
			s.write("app2", 1)
			defer s.write("app1", 10)
			return askAgain()
		}, false},
		"the last change is a handover": {create, 1, func(s *scribe, answer []byte, _ func() []byte) []byte {
			if err := s.store.WriteHandover(s.t.Context(), policy.Handover{App: "app1", Epoch: 1}); err != nil {
				s.t.Error(err)
			}
			return answer
		}, false},
		"a new kind of key appears": {create, 1, func(s *scribe, answer []byte, _ func() []byte) []byte {
			if _, _, err := s.store.CASKey(s.t.Context(), "novel.key", []byte("1"), 0, ""); err != nil {
				s.t.Error(err)
			}
			return answer
		}, true},
		"a key is removed after it was sent": {create, 1, func(s *scribe, answer []byte, _ func() []byte) []byte {
			stream, err := jetStream(s.t, s.nc).Stream(s.t.Context(), s.store.Stream())
			if err == nil {
				err = stream.Purge(s.t.Context(), jetstream.WithPurgeSubject("$KV.regent_test.app.app1"))
			}
			if err != nil {
				s.t.Error(err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.writes, "app1")
			return answer
		}, false},
		"the answer is from another consumer": {create, 1, func(*scribe, []byte, func() []byte) []byte { return []byte(`{"name":"other"}`) }, true},
		"the consumer is refused":             {create, 1, func(*scribe, []byte, func() []byte) []byte { return refusal }, true},
		"one request gets no answer":          {create, 1, func(*scribe, []byte, func() []byte) []byte { return nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := []*server.Server{startServer(t)}
			s, nc := newScribe(t, servers), connect(t, servers)
			askAgain := func() []byte {
				answer, err := nc.Request("$JS.API."+info+s.store.Stream(), []byte(`{"subjects_filter":">"}`), patience)
				if err != nil {
					t.Error(err)
					return nil
				}
				return answer.Data
			}
			var seen, gets atomic.Int64
			proxy(t, servers, func(verb string, answer []byte) []byte {
				if strings.HasPrefix(verb, "STREAM.MSG.GET.") {
					gets.Add(1)
				}
				if strings.HasPrefix(verb, c.verb) && seen.Add(1) == int64(c.nth) {
					return c.act(s, answer, askAgain)
				}
				return answer
			})
			s.check(firstSnapshot(t, kv.Assume(nc, kv.Options{Cluster: "test", APIPrefix: "FAKE", OwnAccount: true, Attempt: 2 * time.Second})))
			if seen.Load() < int64(c.nth) || gets.Load() > 0 != c.keyByKey {
				t.Errorf("%d requests %s, and %d for single keys", seen.Load(), c.verb, gets.Load())
			}
		})
	}
}

// One answer of the leader describes another bucket than the consumer has. The snapshot must begin again.
func TestFeedNoticesAnotherBucket(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nth          int64 // which answer
		field, value string
		renewals     bool
	}{
		"set back before the consumer":               {1, "last_seq", "2000000", false},
		"set back before the consumer, never silent": {1, "last_seq", "2000000", true},
		"replaced before the consumer":               {1, "created", `"2020-01-01T00:00:00Z"`, false},
		"a deposed leader":                           {2, "last_seq", "50", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := []*server.Server{startServer(t)}
			s := newScribe(t, servers)
			var infos, feeds atomic.Int64
			proxy(t, servers, func(verb string, answer []byte) []byte {
				if strings.HasPrefix(verb, "CONSUMER.CREATE.") {
					feeds.Add(1)
				}
				if strings.HasPrefix(verb, "STREAM.INFO.") && infos.Add(1) == c.nth {
					return regexp.MustCompile(`"`+c.field+`":[^,]+`).ReplaceAll(answer, []byte(`"`+c.field+`":`+c.value))
				}
				return answer
			})
			defer async.Start(t.Context(), func(ctx context.Context) {
				for c.renewals && async.Sleep(ctx, 100*time.Millisecond) {
					_, _ = s.store.Probe(ctx)
				}
			})()
			s.check(firstSnapshot(t, kv.Assume(connect(t, servers), kv.Options{Cluster: "test", APIPrefix: "FAKE", OwnAccount: true, Attempt: 2 * time.Second})))
			if feeds.Load() < 2 {
				t.Error("the snapshot has not begun again")
			}
		})
	}
}

func TestFeedGivesTheSameAsSingleRequestsButNoStates(t *testing.T) {
	t.Parallel()
	servers := []*server.Server{startServer(t)}
	s, nc := newScribe(t, servers), connect(t, servers)
	bucket := bucketOf(t, connect(t, servers))
	_, empty := bucket.Put(t.Context(), "app.app3", nil)
	state := policy.Handover{App: "app1", Epoch: 1, State: make([]byte, 400<<10)}
	for _, err := range []error{empty, bucket.Delete(t.Context(), "app.app1"), bucket.Purge(t.Context(), "app.app2"), s.store.WriteHandover(t.Context(), state)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	reader, external := open(t, nc, ownAccount), open(t, nc)
	before := nc.Stats()
	got := firstSnapshot(t, reader)
	after := nc.Stats()
	if sent, bytes := after.OutMsgs-before.OutMsgs, after.InBytes-before.InBytes; sent > 10 || bytes > uint64(len(state.State)) {
		t.Errorf("the reader has sent %d messages, and received %d bytes", sent, bytes)
	}
	if _, _, unread := reader.WatchedHandover("app1"); !unread {
		t.Error("the snapshot does not know the handover")
	}
	if want := firstSnapshot(t, external); !reflect.DeepEqual(got.Records, want.Records) || got.Identity != want.Identity {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	if sent := nc.Stats().OutMsgs - after.OutMsgs; sent < fedApps {
		t.Errorf("an external server has got only %d requests, so one was for a feed", sent)
	}
}

// No acknowledgement reaches the server, so each consumer falls silent after one window.
func TestSilentFeedsSendOneWindowEachAndAreGivenUp(t *testing.T) {
	t.Parallel()
	servers := []*server.Server{startServer(t)}
	s := newScribe(t, servers)
	if err := servers[0].GlobalAccount().AddMapping("$JS.ACK.>", "nowhere.>"); err != nil {
		t.Fatal(err)
	}
	nc := connect(t, servers)
	reader := kv.Assume(nc, kv.Options{Cluster: "test", OwnAccount: true, Attempt: 50 * time.Millisecond})
	s.check(firstSnapshot(t, reader))
	info, err := servers[0].Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true, DirectConsumer: true})
	if err != nil {
		t.Fatal(err)
	}
	feeds := info.AccountDetails[0].Streams[0].DirectConsumer
	if len(feeds) == 0 {
		t.Fatal("the server has no consumer")
	}
	for _, f := range feeds {
		if f.Delivered.Consumer > 32 {
			t.Errorf("a consumer has sent %d messages without an acknowledgement", f.Delivered.Consumer)
		}
	}
}
