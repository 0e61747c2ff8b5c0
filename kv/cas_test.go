package kv_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

func appWrite(app policy.App, epoch policy.Epoch, expect policy.Revision, id string) policy.Write {
	return policy.Write{
		Record: policy.Record{Key: policy.AppKey(app), App: &policy.AppRecord{
			App: app, Owner: policy.Slot{Node: "n1@h", Session: "s", Nonce: "n", Epoch: epoch}, High: epoch, Want: policy.WantRun,
		}},
		Expect: expect, ID: id,
	}
}

func TestUnansweredWriteHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	nc := connect(t, []*server.Server{srv})
	s := open(t, nc)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, outcome, err := s.CAS(ended, appWrite("app", 1, 0, "1")); outcome != policy.OutcomeUnknown || !errors.Is(err, kv.ErrNoAnswer) {
		t.Errorf("context ended: %v, %v", outcome, err)
	}
	if err := jetStream(t, nc).DeleteStream(t.Context(), "KV_regent_test"); err != nil {
		t.Fatal(err)
	}
	if _, outcome, err := s.CAS(t.Context(), appWrite("app", 1, 0, "1")); outcome != policy.OutcomeUnknown || !errors.Is(err, kv.ErrNoQuorum) {
		t.Errorf("no bucket: %v, %v", outcome, err)
	}
	if _, err := s.Read(t.Context(), policy.AppKey("app")); !errors.Is(err, kv.ErrNoBucket) {
		t.Errorf("read without a bucket: %v", err)
	}
	srv.Shutdown()
	wait.For(t, "the disconnect", func() bool { return !nc.IsConnected() })
	if _, outcome, err := s.CAS(t.Context(), appWrite("app", 1, 0, "1")); outcome != policy.OutcomeUnknown || !errors.Is(err, kv.ErrDisconnected) {
		t.Errorf("disconnected: %v, %v", outcome, err)
	}
	if _, err := s.Read(t.Context(), policy.AppKey("app")); !errors.Is(err, kv.ErrDisconnected) {
		t.Errorf("read disconnected: %v", err)
	}
}

func TestInvalidWriteIsNotSent(t *testing.T) {
	t.Parallel()
	s := open(t, connect(t, []*server.Server{startServer(t)}))
	large := appWrite("app", 1, 0, "1")
	large.Record.App.Error = strings.Repeat("x", kv.MaxValue)
	if _, outcome, err := s.CAS(t.Context(), large); outcome != policy.OutcomeUnknown || !errors.Is(err, kv.ErrTooLarge) {
		t.Errorf("too large: %v, %v", outcome, err)
	}
	other := appWrite("app", 1, 0, "1")
	other.Record.Key = policy.AppKey("other")
	if _, outcome, err := s.CAS(t.Context(), other); outcome != policy.OutcomeUnknown || !errors.Is(err, kv.ErrNoRecord) {
		t.Errorf("record of another key: %v, %v", outcome, err)
	}
}

func TestTheLargestValueCanBeReadBack(t *testing.T) {
	t.Parallel()
	s := open(t, connect(t, []*server.Server{startServer(t)}))
	value := make([]byte, kv.MaxValue)
	rev, outcome, err := s.CASKey(t.Context(), "config", value, 0, "1")
	if outcome != policy.OutcomeOK {
		t.Fatal(outcome, err)
	}
	got, at, err := s.ReadKey(t.Context(), "config")
	if err != nil || at != rev || len(got) != len(value) {
		t.Errorf("%d bytes at %d, %v", len(got), at, err)
	}
}

// A write with Alt must work if either of its two servers hangs, and be applied only once if both work.
func TestWriteGoesThroughTwoServers(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	first, second := connect(t, servers), connect(t, servers[1:])
	open(t, first)
	wait.For(t, "a route from the second server to the new bucket", func() bool {
		_, err := kv.Assume(second, kv.Options{Cluster: "test"}).Probe(t.Context())
		return err == nil
	})
	silent := connect(t, []*server.Server{startServer(t, func(o *server.Options) { o.JetStream = false })})
	if _, err := silent.SubscribeSync("$KV.>"); err != nil { // so writes get no answer at all
		t.Fatal(err)
	}
	for app, ways := range map[policy.App][2]*nats.Conn{
		"both": {first, second}, "usual": {first, silent}, "alternate": {silent, second}, "noalternate": {first, nil},
	} {
		s := kv.Assume(ways[0], kv.Options{Cluster: "test", Alternate: func() *nats.Conn { return ways[1] }})
		for i, want := range []policy.Outcome{policy.OutcomeOK, policy.OutcomeRefused} {
			w := appWrite(app, 1, 0, fmt.Sprint(app, i))
			w.Alt = true
			rev, outcome, err := s.CAS(t.Context(), w)
			if ways[1] == nil { // a write through one server leaves it to the caller to repeat a slow attempt
				wait.For(t, "the outcome of the write", func() bool {
					if outcome == policy.OutcomeUnknown {
						rev, outcome, err = s.CAS(t.Context(), w)
					}
					return outcome != policy.OutcomeUnknown
				})
			}
			reader := kv.Assume(first, kv.Options{Cluster: "test"})
			stored, unread := reader.Read(t.Context(), policy.AppKey(app))
			wait.For(t, "an answer to the read", func() bool {
				if unread != nil {
					stored, unread = reader.Read(t.Context(), policy.AppKey(app))
				}
				return unread == nil
			})
			if outcome != want || outcome == policy.OutcomeOK && rev != stored.Rev {
				t.Errorf("%s, write %d: %v at %d, %v; stored at %d", app, i, outcome, rev, err, stored.Rev)
			}
		}
	}
}

// Callers give up when their connection is closed. But an alternate connection closes whenever its server is lost.
func TestClosedAlternateIsOnlyAnOutage(t *testing.T) {
	t.Parallel()
	servers := []*server.Server{startServer(t, func(*server.Options) {})}
	usual, alternate := connect(t, servers), connect(t, servers)
	open(t, usual)
	s := kv.Assume(usual, kv.Options{Cluster: "test", Alternate: func() *nats.Conn { return alternate }})
	alternate.Close()
	_, _, wrote := s.WriteSingleton(t.Context(), candidate.Write{Record: candidate.Record{Name: "job"}, Alt: true})
	_, looked := s.Look(t.Context(), "job", candidate.Look{Alt: true})
	for _, err := range []error{wrote, looked} {
		if !errors.Is(err, kv.ErrDisconnected) || errors.Is(err, nats.ErrConnectionClosed) {
			t.Errorf("through the closed alternate: %v", err)
		}
	}
	usual.Close()
	if _, err := s.Look(t.Context(), "job", candidate.Look{}); !errors.Is(err, nats.ErrConnectionClosed) {
		t.Errorf("through the closed main connection: %v", err)
	}
}

// A replicated stream briefly refuses a correct write while it finishes the previous write of that key.
func TestWriteToABusyKeyIsRetried(t *testing.T) {
	t.Parallel()
	s := open(t, connect(t, startCluster(t, 3)))
	const writers, writes = 8, 40
	var wg sync.WaitGroup
	for n := range writers {
		wg.Go(func() {
			var rev policy.Revision
			for i := range writes {
				w := appWrite(policy.App(fmt.Sprintf("app%d", n)), policy.Epoch(i+1), rev, fmt.Sprintf("%d-%d", n, i))
				next, outcome, err := s.CAS(t.Context(), w)
				if outcome != policy.OutcomeOK {
					t.Errorf("write %d at the revision of its own last one: %v, %v", i, outcome, err)
					return
				}
				rev = next
			}
		})
	}
	wg.Wait()
}

// A write times out, but the server applies it later. Retrying the write must return the revision of
// the first attempt.
func TestTimedOutWriteMayHaveBeenApplied(t *testing.T) {
	t.Parallel()
	for name, servers := range map[string][]*server.Server{"one server": {startServer(t)}, "three servers": startCluster(t, 3)} {
		t.Run(name, func(t *testing.T) {
			nc := connect(t, servers)
			s := open(t, nc)
			w := appWrite("app", 1, 0, "1")
			for range 200 {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Microsecond)
				_, outcome, _ := s.CAS(ctx, w)
				cancel()
				if outcome == policy.OutcomeRefused {
					t.Fatal("the same request was refused")
				}
			}
			rev, outcome, err := s.CAS(t.Context(), w)
			if outcome != policy.OutcomeOK {
				t.Fatal(outcome, err)
			}
			var c policy.Record
			wait.For(t, "an answer to the read", func() bool { c, err = s.Read(t.Context(), w.Record.Key); return !errors.Is(err, kv.ErrNoAnswer) })
			if err != nil {
				t.Error(err)
			} else if c.Rev != rev || c.App == nil {
				promise.Broken(t, "acknowledged at %d, read at %d", rev, c.Rev)
			}
		})
	}
}

func TestDeletedRecordsAreDamagedNotAbsent(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	s := open(t, nc)
	bucket, err := jetStream(t, nc).KeyValue(t.Context(), "regent_test")
	if err != nil {
		t.Fatal(err)
	}
	key := policy.AppKey("app")
	for _, remove := range []struct {
		how  func() error
		want string
	}{
		{func() error { return bucket.Delete(t.Context(), key.String()) }, "deleted"},
		{func() error { return bucket.Purge(t.Context(), key.String()) }, "deleted (purged)"},
		{func() error { _, err := bucket.PutString(t.Context(), key.String(), "x"); return err }, "not a record: invalid character 'x' looking for beginning of value"},
	} {
		if err := remove.how(); err != nil {
			t.Fatal(err)
		}
		c, err := s.Read(t.Context(), key)
		if err != nil || c.Rev == 0 || c.Damaged != remove.want || c.Deleted != strings.HasPrefix(remove.want, "deleted") || c.App != nil {
			t.Errorf("expected %q: %+v, %v", remove.want, c, err)
		}
		if _, outcome, err := s.CAS(t.Context(), appWrite("app", 1, c.Rev, remove.want)); outcome != policy.OutcomeOK {
			t.Errorf("writing over it at its revision: %v, %v", outcome, err)
		}
	}
}
