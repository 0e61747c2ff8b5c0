package kv_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/testkit/scope"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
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
	if requests += check("without the oldest", h, kv.EventFilter{}, stored[100:]); requests > 200 || requests < 5400/64 {
		t.Errorf("5,400 events have taken %d requests, want batches of about 64: larger ones block a slow link", requests)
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
