package kv_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/tests/kit/scope"
)

// However the filter thins the history out, the pages together have each event once.
func TestNewestReadsTheHistoryBackwards(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	s := open(t, connect(t, []*server.Server{startServer(t)}))
	h := openLedger(t, s)
	add(t, h, event(audit.NodeDown, "", "n1@h", ""))
	var middle time.Time
	for round := range 60 {
		events := slices.Repeat([]audit.Event{event(audit.AppStarted, "busy", "n2@h", "")}, 100)
		if round%20 == 0 {
			events[7] = event(audit.Failover, "rare", "n3@h", "n1@h")
		}
		if round == 55 {
			middle = time.Now()
		}
		if err := h.AppendAll(t.Context(), events...); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		kv.EventFilter
		want int
	}{
		{kv.EventFilter{App: "rare"}, 3},
		{kv.EventFilter{Node: "n1@h"}, 4},
		{kv.EventFilter{Node: "n1@h", WithoutApp: true}, 1},
		{kv.EventFilter{Types: []audit.EventType{audit.NodeDown}}, 1},
		{kv.EventFilter{Since: middle}, 500},
		{kv.EventFilter{Until: middle, App: "busy"}, 5497},
		{kv.EventFilter{Since: time.Now()}, 0},
	} {
		var seqs []uint64
		for before, more := uint64(0), true; more; more = before != 0 {
			page, older, err := h.Newest(t.Context(), c.EventFilter, before, 100)
			if err != nil || len(page) > 100 {
				t.Fatalf("%+v: %d events, %v", c, len(page), err)
			}
			for _, e := range slices.Backward(page) {
				seqs = append(seqs, e.Seq)
			}
			before = older
		}
		if slices.Reverse(seqs); !slices.IsSorted(seqs) || len(seqs) != c.want || len(slices.Compact(seqs)) != c.want {
			t.Errorf("%+v: got %d events", c, len(seqs))
		}
	}
}

func TestAfterNoticesATrimmedOrReplacedHistory(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	s := open(t, nc)
	h := openLedger(t, s)
	js, _ := jetstream.New(nc)
	grow := func(n int) {
		for range n {
			add(t, h, event(audit.AppStarted, "web", "n1@h", ""))
		}
	}
	want := func(p notice.Position, events int, lost uint64) kv.Stretch {
		t.Helper()
		part, err := h.After(t.Context(), p, kv.EventFilter{})
		if err != nil || len(part.Events) != events || part.Lost != lost {
			t.Fatalf("after %v: %d events, %d lost, %v", p, len(part.Events), part.Lost, err)
		}
		return part
	}
	grow(2)
	second, _ := h.End(t.Context())
	want(second, 0, 0)
	grow(5)
	want(second, 5, 0)

	stream, _ := js.Stream(t.Context(), kv.HistoryStream(strings.TrimPrefix(s.Bucket(), "regent_")))
	_ = stream.Purge(t.Context(), jetstream.WithPurgeSequence(6))
	end := want(want(second, 2, 3).Start, 2, 0).End

	_ = js.DeleteStream(t.Context(), kv.HistoryStream(strings.TrimPrefix(s.Bucket(), "regent_")))
	h = openLedger(t, s)
	want(end, 0, 0)
	grow(9)
	want(end, 9, 0)
}
