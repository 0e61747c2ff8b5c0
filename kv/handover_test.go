package kv_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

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
	seen, rev := s.WatchedHandover(first.App)
	if !bytes.Equal(seen.For(first.App, 3), largest.State) {
		t.Fatalf("the watch has %d bytes of epoch %d", len(seen.State), seen.Epoch)
	}

	entries, err := s.Entries(ctx)
	must(err)
	if slices.ContainsFunc(entries, func(e kv.Entry) bool { return strings.HasPrefix(e.Key, "handover.") }) {
		t.Error("a backup has the state")
	}
	restored, err := s.Restore(ctx, []kv.Entry{{Key: "handover.b", Value: []byte(`{"app":"b","epoch":1,"v":1,"state":"eA=="}`)}}, false)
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
	for _, value := range []string{`garbage`, `{"app":"my@app","epoch":2,"state":"eA=="}`, `{"app":"my@app","epoch":2,"v":99,"state":"eA=="}`} {
		_, err := bucketOf(t, nc).PutString(ctx, "handover.my=40app", value)
		if must(err); size() != 0 {
			t.Errorf("%s counts as a state", value)
		}
	}
}
