package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// watchedStore is the store of a node that has loaded the records.
type watchedStore struct {
	*Store
	busy sync.Mutex // while it is locked, the node takes no view
}

func newWatchedStore(t *testing.T) *watchedStore {
	url := natstest.Start(t, &server.Options{JetStream: true}).ClientURL()
	s := &watchedStore{Store: &Store{
		NATS: natstest.Connect(t, url), Opts: kv.Options{Cluster: "c", Replicas: 1, Check: time.Hour}, Log: slog.New(slog.DiscardHandler),
		Roster: roster.New(roster.Settings{}), Server: new(atomic.Pointer[embedded.Server]),
		Loaded: func() {}, Fatal: func(err error) { t.Error(err) },
	}}
	t.Cleanup(async.Start(t.Context(), func(ctx context.Context) {
		_ = s.Watch(ctx, func(policy.View) { // ends with the test
			s.busy.Lock()
			defer s.busy.Unlock()
		})
	}))
	wait.For(t, "the node has loaded the records", func() bool { return s.delivered.Load() != nil })
	return s
}

func (s *watchedStore) write(t *testing.T, app policy.App) error {
	record := policy.Record{Key: policy.AppKey(app), App: &policy.AppRecord{App: app, Want: policy.WantRun}}
	_, _, err := s.CAS(t.Context(), policy.Write{Record: record})
	return err
}

func (s *watchedStore) learnEra(t *testing.T, era int64) {
	seat := voters.Seat{Node: "n@h", Client: "127.0.0.1:1", Cluster: "127.0.0.1:2"}
	s.Roster.Learn(voters.Roster{ID: "r", Serial: 1, Era: era, Replicas: 1, Voters: []node.Name{seat.Node}, Seats: []voters.Seat{seat}}, true)
	if s.Roster.Get().Era != era {
		t.Fatal("the node has not learned the roster")
	}
}

// The roster can say that a recovery is over before the node has loaded the records again. Until then,
// the node does not know that it must wait for the old leases, so its claim must not reach the store.
func TestNoWriteUntilTheNodeHasSeenTheRecovery(t *testing.T) {
	s := newWatchedStore(t)
	s.busy.Lock()
	resume := sync.OnceFunc(s.busy.Unlock)
	defer resume()
	if err := s.Opened().FenceLostWrites(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.learnEra(t, 1)
	if err := s.write(t, "web"); !errors.Is(err, errRecovering) {
		t.Fatalf("the write has ended with %v, want: %v", err, errRecovering)
	}
	if record, err := s.ReadVia(t.Context(), policy.AppKey("web"), false); err != nil || record.App != nil {
		t.Fatalf("the store has %+v, %v", record.App, err)
	}
	resume()
	wait.For(t, "the node writes again", func() bool { return s.write(t, "web") == nil })
}

// An era can also begin without a new identity: after voters.Retreat, or for a node that boots after a recovery.
func TestNewEraCostsOneRequest(t *testing.T) {
	s := newWatchedStore(t)
	for i, step := range []struct {
		era      int64
		requests uint64
	}{{0, 1}, {1, 2}, {1, 1}, {2, 2}, {2, 1}} {
		s.learnEra(t, step.era)
		before := s.NATS.Stats().OutMsgs
		if err := s.write(t, policy.App(fmt.Sprint("app", i))); err != nil {
			t.Fatal(err)
		}
		if got := s.NATS.Stats().OutMsgs - before; got != step.requests {
			t.Errorf("write %d, in era %d, has made %d requests, want %d", i, step.era, got, step.requests)
		}
	}
}
