package kv_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/virtual"
)

type casResult struct {
	rev     policy.Revision
	outcome policy.Outcome
}

// writeAll writes the records of count apps at once.
func writeAll(t *testing.T, s *kv.Store, count int, write func(i int, app policy.App) policy.Write) []casResult {
	results := make([]casResult, count)
	var writers sync.WaitGroup
	for i := range count {
		writers.Go(func() {
			results[i].rev, results[i].outcome, _ = s.CAS(t.Context(), write(i, policy.App(fmt.Sprint("app", i))))
		})
	}
	writers.Wait()
	return results
}

// Each write of a batch must have the outcome and the revision that it would have alone.
func TestWritesInABatchStayIndependent(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		const count = 300
		nc := v.Link().Connect(t)
		s := open(t, nc)
		before := nc.Stats().InMsgs
		created := writeAll(t, s, count, func(i int, app policy.App) policy.Write { return appWrite(app, 1, 0, fmt.Sprint("create", i)) })
		if answers := nc.Stats().InMsgs - before; answers > count/4 {
			t.Errorf("%d writes have needed %d answers", count, answers)
		}
		// Every tenth write is outdated, and every tenth repeats one that was applied.
		second := writeAll(t, s, count, func(i int, app policy.App) policy.Write {
			switch i % 10 {
			case 0:
				return appWrite(app, 2, 0, fmt.Sprint("outdated", i))
			case 1:
				return appWrite(app, 1, 0, fmt.Sprint("create", i))
			}
			return appWrite(app, 2, created[i].rev, fmt.Sprint("claim", i))
		})
		for i, got := range second {
			stored, err := s.Read(t.Context(), policy.AppKey(policy.App(fmt.Sprint("app", i))))
			want := casResult{stored.Rev, policy.OutcomeOK}
			if i%10 == 0 {
				want = casResult{0, policy.OutcomeRefused}
			}
			if err != nil || got != want || created[i].outcome != policy.OutcomeOK || (stored.Rev == created[i].rev) != (i%10 < 2) {
				t.Fatalf("app%d: created %+v, then %+v; stored at %d, %v", i, created[i], got, stored.Rev, err)
			}
		}
	})
}

// "nats kv edit" turns batches off, and direct gets on.
func TestBucketWorksAfterAnEditWithTheCLI(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		nc := v.Link().Connect(t)
		open(t, nc)
		js, err := jetstream.New(nc)
		if err != nil {
			t.Fatal(err)
		}
		stream, err := js.Stream(t.Context(), "KV_regent_test")
		if err != nil {
			t.Fatal(err)
		}
		config := stream.CachedInfo().Config
		config.AllowAtomicPublish, config.AllowDirect = false, true
		if _, err := js.UpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		s := open(t, nc)
		for i, got := range writeAll(t, s, 300, func(_ int, app policy.App) policy.Write { return appWrite(app, 1, 0, string(app)) }) {
			stored, err := s.Read(t.Context(), policy.AppKey(policy.App(fmt.Sprint("app", i))))
			if err != nil || got != (casResult{stored.Rev, policy.OutcomeOK}) {
				t.Fatalf("app%d: %+v; stored at %d, %v", i, got, stored.Rev, err)
			}
		}
	})
}

// A replicated stream refuses a whole batch while it finishes the previous write of one key.
func TestWritesOfABusyBatchContinueAlone(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		nc := v.Link().Connect(t)
		var batches atomic.Int32
		_, err := nc.Subscribe("$KV.regent_test.>", func(m *nats.Msg) {
			answer := `{"stream":"KV_regent_test","seq":7}`
			if m.Header.Get(server.JSBatchCommit) != "" {
				batches.Add(1)
				answer = `{"error":{"code":400,"err_code":10164,"description":"wrong last sequence"}}`
			}
			time.AfterFunc(time.Millisecond, func() { _ = m.Respond([]byte(answer)) }) // meanwhile, the other writes gather
		})
		if err != nil {
			t.Fatal(err)
		}
		s := kv.Assume(nc, kv.Options{Cluster: "test"})
		for i, got := range writeAll(t, s, 4, func(_ int, app policy.App) policy.Write { return appWrite(app, 1, 0, string(app)) }) {
			if got != (casResult{7, policy.OutcomeOK}) {
				t.Errorf("app%d: %+v", i, got)
			}
		}
		if n := batches.Load(); n != 1 {
			t.Errorf("%d batches, expected one", n)
		}
	}, func(o *server.Options) { o.JetStream = false })
}
