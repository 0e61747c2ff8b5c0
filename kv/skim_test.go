package kv_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/scope"
)

func TestLongHistoryIsReadWholeWithFewRequests(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	servers := []*server.Server{startServer(t, func(o *server.Options) {
		noDirect := &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{"$JS.API.DIRECT.>"}}}
		o.Users = []*server.User{{Username: "all"}, {Username: "few", Permissions: noDirect}}
	})}
	nc := connect(t, servers, nats.UserInfo("all", ""))
	h := openLedger(t, open(t, nc, func(o *kv.Options) { o.OwnAccount = true }))
	var stored []policy.Epoch // the epoch of each event is its sequence
	appendEvents := func(n int) {
		var events []audit.Event
		for range n {
			stored = append(stored, policy.Epoch(len(stored)+1))
			events = append(events, audit.Event{Type: audit.AppExited, App: "a", Epoch: stored[len(stored)-1]})
		}
		must(h.AppendAll(t.Context(), events...))
	}
	check := func(what string, h *kv.History, f kv.EventFilter, want []policy.Epoch) (requests uint64) {
		t.Helper()
		before := nc.Stats().OutMsgs
		events := read(t, h, f)
		if !slices.EqualFunc(events, want, func(e audit.Event, n policy.Epoch) bool { return e.Epoch == n && e.Seq == uint64(n) }) {
			t.Errorf("%s: got %d events, want these %d in order: %d to %d", what, len(events), len(want), want[0], want[len(want)-1])
		}
		return nc.Stats().OutMsgs - before
	}
	appendEvents(1100)
	middle := time.Now()
	appendEvents(1100)
	js, err := jetstream.New(nc)
	must(err)
	stream, err := js.Stream(t.Context(), kv.HistoryStream("test"))
	must(err)

	received := nc.Stats().InMsgs
	requests := check("all", h, kv.EventFilter{}, stored) + check("since", h, kv.EventFilter{Since: middle}, stored[1100:])
	must(stream.Purge(t.Context(), jetstream.WithPurgeSequence(101)))
	if requests += check("without the oldest", h, kv.EventFilter{}, stored[100:]); requests > 200 {
		t.Errorf("5,400 events have taken %d requests", requests)
	}
	if received = nc.Stats().InMsgs - received; received > 5400+200 {
		t.Errorf("5,400 events have arrived as %d messages", received)
	}

	must(stream.DeleteMsg(t.Context(), 2000))
	stored = slices.Delete(stored, 1999, 2000)
	check("with a gap", h, kv.EventFilter{}, stored[100:])

	limited := connect(t, servers, nats.UserInfo("few", ""), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	check("without the right", kv.BindHistory(open(t, limited, func(o *kv.Options) { o.OwnAccount = true })), kv.EventFilter{Since: middle}, stored[1100:])
}

// A link that is slow, for whatever reason, keeps the smallest batches.
func TestBatchesStaySmallOnASlowLink(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	const count = 10 * 64
	if err := openLedger(t, open(t, connect(t, []*server.Server{srv}))).AppendAll(t.Context(), slices.Repeat([]audit.Event{event(audit.AppExited, "a", "n@h", "")}, count)...); err != nil {
		t.Fatal(err)
	}
	far, err := nats.Connect(port.Far(t, srv.Addr().String(), 110*time.Millisecond), nats.Timeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(far.Close)
	h := kv.BindHistory(kv.Assume(far, kv.Options{Cluster: "test", OwnAccount: true, Attempt: patience}))
	if events, requests := len(read(t, h, kv.EventFilter{})), far.Stats().OutMsgs; events != count || requests < count/64 || requests > 2*count/64 {
		t.Errorf("%d events have taken %d requests, want %d in batches of 64", events, requests, count)
	}
}

func TestEventsOfAnAppAreReadInBatchesOnlyWhereTheyAreFrequent(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	h := openLedger(t, open(t, nc, func(o *kv.Options) { o.OwnAccount = true }))
	const count = 8000
	var batch []audit.Event
	for i := range count {
		app := policy.App("other")
		switch {
		case i%500 == 7:
			app = "rare"
		case i%2 == 0 && (i < 1000 || i >= count-1000):
			app = "busy"
		case i%100 == 1:
			app = "" // an event of a node
		}
		if batch = append(batch, event(audit.AppExited, app, "n@h", "")); len(batch) == 500 {
			if err := h.AppendAll(t.Context(), batch...); err != nil {
				t.Fatal(err)
			}
			batch = nil
		}
	}
	oneByOne := kv.BindHistory(open(t, nc))
	for _, c := range []struct {
		filter                     kv.EventFilter
		events                     int
		requestsMax, deliveriesMax uint64
	}{
		{kv.EventFilter{App: "busy"}, 1000, 600, 6000},
		{kv.EventFilter{App: "busy", Node: "else@h"}, 0, 600, 6000},
		{kv.EventFilter{App: "busy", WithNodes: true}, 1000, 2500, 2500},
		{kv.EventFilter{App: "rare"}, 16, 100, 100},
		{kv.EventFilter{App: "none"}, 0, 1, 1},
	} {
		want, before := read(t, oneByOne, c.filter), nc.Stats()
		got, after := read(t, h, c.filter), nc.Stats()
		if len(got) != c.events || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: got %d events, and %d without batches, want the same %d", c.filter, len(got), len(want), c.events)
		}
		if requests, deliveries := after.OutMsgs-before.OutMsgs, after.InMsgs-before.InMsgs; requests > c.requestsMax || deliveries > c.deliveriesMax {
			t.Errorf("%+v has taken %d requests and %d deliveries", c.filter, requests, deliveries)
		}
	}
}
