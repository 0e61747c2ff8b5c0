package kv_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/wait"
)

func openLedger(t *testing.T, s *kv.Store) *kv.History {
	t.Helper()
	l, err := kv.OpenHistory(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func event(typ audit.EventType, app policy.App, n, from node.Name) audit.Event {
	return audit.Event{Time: time.UnixMilli(1767366245123), Type: typ, App: app, Node: n, From: from, Epoch: 12, Detail: "why"}
}

func add(t *testing.T, l *kv.History, e audit.Event) uint64 {
	t.Helper()
	var seq uint64
	var err error
	wait.For(t, "a route to the new stream", func() bool {
		seq, err = l.Append(t.Context(), e)
		return !errors.Is(err, nats.ErrNoResponders)
	})
	if err != nil {
		t.Fatal(err)
	}
	return seq
}

func read(t *testing.T, l *kv.History, f kv.EventFilter) []audit.Event {
	t.Helper()
	var events []audit.Event
	if err := l.Read(t.Context(), f, func(e audit.Event) error { events = append(events, e); return nil }); err != nil {
		t.Fatal(err)
	}
	return events
}

func TestEventsAreReadAsTheyWereAppended(t *testing.T) {
	t.Parallel()
	for name, servers := range map[string][]*server.Server{"one server": {startServer(t)}, "three servers": startCluster(t, 3)} {
		t.Run(name, func(t *testing.T) {
			l := openLedger(t, open(t, connect(t, servers)))
			if got := read(t, l, kv.EventFilter{}); got != nil {
				t.Errorf("an empty stream has %v", got)
			}
			want := event(audit.Failover, "my@app", "n2@h", "n1@h")
			want.Process, want.N = "life", 1
			seq := add(t, l, want)
			if again := add(t, l, want); again != seq {
				t.Errorf("repeated at %d, the first is at %d", again, seq)
			}
			want.Schema, want.Seq, want.Time = 1, seq, want.Time.UTC()
			wait.For(t, "the event", func() bool { return reflect.DeepEqual(read(t, l, kv.EventFilter{}), []audit.Event{want}) })
		})
	}
}

func TestEventSubjectsAndJSONFormat(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	l := openLedger(t, open(t, nc))
	seq := add(t, l, event(audit.Takeover, "my@app", "n2@h", "n1@h"))
	add(t, l, audit.Event{Type: audit.NodeUp, Node: "n2@h"})
	add(t, l, audit.Event{Type: audit.Config})
	stream, err := jetStream(t, nc).Stream(t.Context(), "regent_test_events")
	if err != nil {
		t.Fatal(err)
	}
	for i, subject := range []string{"regent.test.event.takeover.my=40app", "regent.test.event.node_up.n2=40h", "regent.test.event.config._"} {
		msg, err := stream.GetMsg(t.Context(), seq+uint64(i))
		if err != nil || msg.Subject != subject {
			t.Fatalf("message %d: %v, %v, expected subject %s", i, msg, err, subject)
		}
	}
	msg, err := stream.GetMsg(t.Context(), seq)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"schema":1,"time":"2026-01-02T15:04:05.123Z","type":"takeover","app":"my@app","node":"n2@h","from":"n1@h","epoch":12,"detail":"why"}`
	if string(msg.Data) != want {
		t.Errorf("stored\n     %s\nwant %s", msg.Data, want)
	}
	c := stream.CachedInfo().Config
	if c.MaxAge != 30*24*time.Hour || c.MaxBytes != 52<<20 || c.Description == "" {
		t.Errorf("settings: %+v", c)
	}
	out, err := json.Marshal(read(t, l, kv.EventFilter{App: "my@app"})[0])
	printed := `{"schema":1,"time":"2026-01-02T15:04:05.123Z","seq":1,"type":"takeover","app":"my@app","node":"n2@h","from":"n1@h","epoch":12,"detail":"why"}`
	if err != nil || string(out) != printed {
		t.Errorf("printed\n     %s\nwant %s", out, printed)
	}
}

// An upgraded node writes fields that the other nodes don't know.
func TestEventsOfANewerVersionAreRead(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	l := openLedger(t, open(t, nc))
	if _, err := jetStream(t, nc).Publish(t.Context(), "regent.test.event.dreamt.a", []byte(`{"schema":2,"type":"dreamt","app":"a","epoch":{"of":5},"about":"sheep"}`)); err != nil {
		t.Fatal(err)
	}
	got := read(t, l, kv.EventFilter{App: "a"})
	if len(got) != 1 || got[0].Type != "dreamt" || !got[0].Newer() {
		t.Errorf("%+v", got)
	}
}

func TestReadAddsTheLostLeaseOfANodeThatKeepsItsApp(t *testing.T) {
	t.Parallel()
	l := openLedger(t, open(t, connect(t, []*server.Server{startServer(t)})))
	add(t, l, audit.Event{Type: audit.Fenced, Node: "n1@h"})
	add(t, l, audit.Event{Type: audit.Claimed, App: "a", Node: "n1@h", From: "n1@h", Epoch: 2})
	if got := read(t, l, kv.EventFilter{App: "a", WithNodes: true}); len(got) != 2 || got[1].Type != audit.Fenced {
		t.Errorf("%+v", got)
	}
}

func TestReadOfTheLastMoveSkipsALongHistory(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	l := openLedger(t, open(t, nc))
	lastMove := func() (seqs []uint64) {
		for _, e := range read(t, l, kv.EventFilter{App: "a", WithNodes: true, LastMove: true}) {
			seqs = append(seqs, e.Seq)
		}
		return seqs
	}
	noise := func() {
		pair := []audit.Event{event(audit.AppExited, "a", "n1@h", ""), event(audit.NodeSuspect, "", "n1@h", "")}
		if err := l.AppendAll(t.Context(), slices.Repeat(pair, 1000)...); err != nil {
			t.Fatal(err)
		}
	}
	add(t, l, event(audit.AppStarted, "a", "n1@h", ""))
	if got := lastMove(); got != nil {
		t.Errorf("an app without a claim has the move %v", got)
	}
	add(t, l, event(audit.Claimed, "a", "n1@h", ""))
	noise()
	move := []uint64{
		add(t, l, event(audit.NodeDown, "", "n1@h", "")),
		add(t, l, event(audit.Claimed, "a", "n2@h", "n1@h")),
		add(t, l, event(audit.Certified, "", "n1@h", "")),
		add(t, l, event(audit.AppStarted, "a", "n2@h", "")),
	}
	noise()
	expectMove := func() {
		t.Helper()
		got := lastMove()
		if slices.ContainsFunc(move, func(seq uint64) bool { return !slices.Contains(got, seq) }) {
			t.Errorf("%v lacks some of %v", got, move)
		}
	}
	before := nc.Stats().OutMsgs
	expectMove()
	if requests := nc.Stats().OutMsgs - before; requests > 1000 {
		t.Errorf("%d requests for one move among 4000 events", requests)
	}
	add(t, l, event(audit.Claimed, "a", "n2@h", "n2@h")) // only asserted again
	expectMove()
}

func TestReadFiltersEvents(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	l := openLedger(t, open(t, nc))
	add(t, l, event(audit.Claimed, "a", "n1@h", ""))
	add(t, l, event(audit.Claimed, "a", "n2@h", "n1@h"))
	add(t, l, event(audit.Claimed, "b", "n2@h", ""))
	add(t, l, audit.Event{Type: audit.NodeDown, Node: "n1@h"})
	if _, err := jetStream(t, nc).Publish(t.Context(), "regent.test.event.junk.a", []byte("{")); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		filter kv.EventFilter
		want   []uint64
	}{
		{kv.EventFilter{}, []uint64{1, 2, 3, 4}},
		{kv.EventFilter{App: "a"}, []uint64{1, 2}},
		{kv.EventFilter{App: "a", WithNodes: true}, []uint64{1, 2, 4}},
		{kv.EventFilter{App: "b", WithNodes: true}, []uint64{3}},
		{kv.EventFilter{App: "c"}, nil},
		{kv.EventFilter{Node: "n1@h"}, []uint64{1, 2, 4}},
		{kv.EventFilter{App: "a", Node: "n2@h"}, []uint64{2}},
		{kv.EventFilter{Since: time.Now().Add(-time.Hour)}, []uint64{1, 2, 3, 4}},
		{kv.EventFilter{Since: time.Now().Add(time.Hour)}, nil},
	} {
		var got []uint64
		for _, e := range read(t, l, tt.filter) {
			got = append(got, e.Seq)
		}
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%+v: %v, expected %v", tt.filter, got, tt.want)
		}
	}
}

func TestReadSpansBatchesAndStopsOnRequest(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	l := openLedger(t, open(t, nc))
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	const n = 600
	for range n {
		if _, err := js.PublishAsync("regent.test.event.claimed.a", []byte(`{"schema":1,"type":"claimed","app":"a"}`)); err != nil {
			t.Fatal(err)
		}
	}
	<-js.PublishAsyncComplete()
	if got := len(read(t, l, kv.EventFilter{})); got != n {
		t.Errorf("%d events of %d", got, n)
	}
	enough := errors.New("enough")
	count := 0
	err = l.Read(t.Context(), kv.EventFilter{}, func(audit.Event) error {
		if count++; count == 5 {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || count != 5 {
		t.Errorf("%d events, %v", count, err)
	}
}

func TestFollowDeliversOldAndNewEvents(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	s := open(t, connect(t, servers[1:]))
	l := openLedger(t, s)
	add(t, l, event(audit.Claimed, "a", "n1@h", ""))
	follower := kv.BindHistory(open(t, connect(t, servers)))
	ctx, cancel := context.WithCancelCause(t.Context())
	enough := errors.New("enough")
	got := make(chan audit.Event, 100)
	done := make(chan error, 1)
	go func() {
		done <- follower.Follow(ctx, new(policy.Revision), kv.EventFilter{App: "a"}, func(e audit.Event) error { got <- e; return nil })
	}()
	expect := func(seq uint64) {
		t.Helper()
		select {
		case e := <-got:
			if e.Seq != seq {
				t.Fatalf("event %d, expected %d", e.Seq, seq)
			}
		case <-time.After(patience):
			t.Fatalf("event %d does not come", seq)
		}
	}
	expect(1)
	add(t, l, event(audit.Claimed, "b", "n1@h", ""))
	add(t, l, event(audit.AppStarted, "a", "n1@h", ""))
	expect(3)
	awaitThreeCopies(t, connect(t, servers), s.Bucket()+"_events")
	servers[0].Shutdown()
	var seq uint64
	exit := event(audit.AppExited, "a", "n1@h", "")
	exit.Process, exit.N = "life", 1
	wait.For(t, "an append after the loss of a server", func() bool {
		var err error
		seq, err = l.Append(t.Context(), exit)
		return err == nil
	})
	expect(seq)
	cancel(enough)
	if err := <-done; !errors.Is(err, enough) {
		t.Errorf("Follow returned %v", err)
	}
}

func TestReadFailsWithoutAHistoryStream(t *testing.T) {
	t.Parallel()
	l := kv.BindHistory(open(t, connect(t, []*server.Server{startServer(t)})))
	if err := l.Read(t.Context(), kv.EventFilter{}, func(audit.Event) error { return nil }); !errors.Is(err, kv.ErrNoBucket) {
		t.Errorf("no stream: %v", err)
	}
}

func TestAForeignEventStreamIsRefused(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	s := open(t, nc)
	if _, err := jetStream(t, nc).CreateStream(t.Context(), jetstream.StreamConfig{Name: "regent_test_events", Subjects: []string{"x"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := kv.OpenHistory(t.Context(), s); !errors.Is(err, kv.ErrForeignBucket) {
		t.Errorf("foreign stream: %v", err)
	}
}

func TestKnownErrorsHaveHints(t *testing.T) {
	t.Parallel()
	for _, err := range []error{
		kv.ErrNoAnswer, kv.ErrDisconnected, kv.ErrNoQuorum, kv.ErrNoJetStream, kv.ErrNoRights, kv.ErrNoBucket,
		kv.ErrForeignBucket, kv.ErrOtherCookie, kv.ErrTooFewServers, kv.ErrNoSpace, kv.ErrTooLarge,
	} {
		if kv.Hint(fmt.Errorf("x: %w", err)) == "" {
			t.Errorf("%v has no hint", err)
		}
	}
	if h := kv.Hint(errors.Join(kv.ErrForeignBucket, kv.ErrNoRights)); h != kv.Hint(kv.ErrNoRights) {
		t.Errorf("the hint %q is not about the missing rights", h)
	}
	if h := kv.Hint(errors.New("x")); h != "" {
		t.Errorf("hint %q for an unknown error", h)
	}
}

// A replicated stream refuses an event while it stores the same one for another reporter.
func TestSimultaneousReportersAllSucceed(t *testing.T) {
	t.Parallel()
	l := openLedger(t, open(t, connect(t, startCluster(t, 3))))
	want := add(t, l, event(audit.NodeUp, "", "n1@h", ""))
	for _, claim := range []policy.Nonce{"a", "b", "c"} {
		want++
		var reporters sync.WaitGroup
		for range 8 {
			reporters.Go(func() {
				if seq, err := l.Append(t.Context(), audit.ReportLoss("work", claim)); seq != want || err != nil {
					t.Errorf("stored at %d, expected %d: %v", seq, want, err)
				}
			})
		}
		reporters.Wait()
	}
}
