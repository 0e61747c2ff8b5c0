package kv_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
)

func TestHandover(t *testing.T) {
	nc := connect(t, []*server.Server{startServer(t)})
	s, ctx := open(t, nc), t.Context()
	w := watched(t, s)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	first := policy.Handover{App: "my@app", Epoch: 1, State: []byte("first")}
	must(s.WriteHandover(ctx, first))
	_, firstRev, err := s.ReadHandover(ctx, first.App)
	must(err)

	// Whoever has seen the release has seen the state.
	largest := policy.Handover{App: first.App, Epoch: 2, State: bytes.Repeat([]byte{0xff}, policy.HandoverMax)}
	must(s.WriteHandover(ctx, largest))
	w.Await(t, "the release", sees("a", put(t, s, appWrite("a", 2, 0, "release"))))
	seen, rev, _ := s.WatchedHandover(first.App)
	if !bytes.Equal(seen.For(first.App, 3), largest.State) {
		t.Fatalf("the watch has %d bytes of epoch %d", len(seen.State), seen.Epoch)
	}

	entries, err := s.Entries(ctx)
	must(err)
	if slices.ContainsFunc(entries, func(e kv.Entry) bool { return strings.HasPrefix(e.Key, "handover.") }) {
		t.Error("a backup has the state")
	}
	restored, err := s.Restore(ctx, []kv.Entry{{Key: "handover.b", Value: []byte("epoch 1\nx")}}, false)
	if err != nil || restored[0].Changed {
		t.Errorf("the state from a backup of an older version: %+v, %v", restored, err)
	}

	size := func() int {
		h, _, err := s.ReadHandover(ctx, first.App)
		must(err)
		return len(h.State)
	}
	if must(s.ClearHandover(ctx, first, firstRev)); size() == 0 {
		t.Error("a late clear has removed a newer state")
	}
	if must(s.ClearHandover(ctx, seen, rev)); size() != 0 {
		t.Error("the state is still there after a clear")
	}
	if info := bucketInfo(t, nc, s); info.State.Bytes > policy.HandoverMax/2 {
		t.Errorf("the bucket has %d bytes after a clear", info.State.Bytes)
	}
	w.Await(t, "a change after the clear", sees("b", put(t, s, appWrite("b", 1, 0, "after"))))
	if _, err := bucketOf(t, nc).PutString(ctx, "handover.my=40app", "epoch 2\nx\ny"); err != nil || size() != 3 {
		t.Errorf("the stored form of a state has changed: %v", err)
	}
	for _, value := range []string{`garbage`, "epoch\nx", "epoch -2\nx", "epoch 2 packed\nx"} {
		_, err := bucketOf(t, nc).PutString(ctx, "handover.my=40app", value)
		if must(err); size() != 0 {
			t.Errorf("%s counts as a state", value)
		}
	}
}

func bucketInfo(t *testing.T, nc *nats.Conn, s *kv.Store) *jetstream.StreamInfo {
	t.Helper()
	js, _ := jetstream.New(nc) // fails only with options
	stream, err := js.Stream(t.Context(), s.Stream())
	if err != nil {
		t.Fatal(err)
	}
	return stream.CachedInfo()
}

func TestSnapshotReadsNoState(t *testing.T) {
	srv := []*server.Server{startServer(t)}
	writer, ctx := open(t, connect(t, srv)), t.Context()
	state := bytes.Repeat([]byte("x"), policy.HandoverMax)
	if err := writer.WriteHandover(ctx, policy.Handover{App: "a", Epoch: 1, State: state}); err != nil {
		t.Fatal(err)
	}
	release := put(t, writer, appWrite("a", 1, 0, "release"))

	nc := connect(t, srv)
	s := open(t, nc)
	watched(t, s).Await(t, "the snapshot", sees("a", release))
	leader, err := s.Copy(ctx)
	if got := nc.Stats().InBytes; err != nil || got > policy.HandoverMax/2 {
		t.Fatalf("two snapshots have read %d bytes: %v", got, err)
	}
	if _, _, unread := s.WatchedHandover("a"); !unread {
		t.Error("the watch does not know that a has a state")
	}
	if _, _, unread := s.WatchedHandover("b"); unread {
		t.Error("b has no state, but must read it")
	}
	h, rev, err := s.ReadHandover(ctx, "a")
	if err != nil || !bytes.Equal(h.For("a", 2), state) {
		t.Errorf("read %d bytes: %v", len(h.State), err)
	}

	// A voter knows the true revision. It must not take its own copy or the leader's as damaged.
	own := policy.Copy{Last: leader.Last, Newest: maps.Clone(leader.Newest)}
	own.Newest["$KV."+s.Bucket()+".handover.a"] = uint64(rev)
	if lost := append(own.Lost(leader), leader.Lost(own)...); len(lost) > 0 {
		t.Errorf("these keys count as lost: %q", lost)
	}
}

func TestStateOfFirstReleaseThatDoesNotFitIsDropped(t *testing.T) {
	nc, ctx := connect(t, []*server.Server{startServer(t)}), t.Context()
	s := open(t, nc)
	record := func(app string, size int) []byte {
		return fmt.Appendf(nil, `{"app":%q,"epoch":1,"high":1,"want":"run","v":1,"payload":%q}`, app, strings.Repeat("x", size))
	}
	restored, err := s.Restore(ctx, []kv.Entry{{Key: "app.a", Value: record("a", 600<<10)}}, false)
	if err != nil || !strings.Contains(restored[len(restored)-1].Warning, "a starts without the state") {
		t.Errorf("restore: %+v, %v", restored, err)
	}

	// The bucket has room for the record, but not for a second copy of the state.
	if _, err := bucketOf(t, nc).Put(ctx, "app.b", record("b", 400<<10)); err != nil {
		t.Fatal(err)
	}
	js, _ := jetstream.New(nc)
	config := bucketInfo(t, nc, s).Config
	config.MaxBytes = 600 << 10
	if _, err := js.UpdateStream(ctx, config); err != nil {
		t.Fatal(err)
	}
	err = s.MoveHandovers(ctx)
	if value, _, _ := s.ReadKey(ctx, "app.b"); err != nil || bytes.Contains(value, []byte("payload")) {
		t.Errorf("the record has %d bytes: %v", len(value), err)
	}
}
