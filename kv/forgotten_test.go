package kv_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/tests/kit/wait"
)

func TestForgettingASingletonLeavesItsRecordAlone(t *testing.T) {
	t.Parallel()
	s := open(t, connect(t, []*server.Server{startServer(t)}))
	w := candidate.Write{Record: candidate.Record{Name: "work", Owner: "pid1@h", Epoch: 7, Claim: "c", TTL: policy.Duration(time.Millisecond)}}
	write := func() {
		t.Helper()
		rev, outcome, err := s.WriteSingleton(t.Context(), w)
		if w.Expect = rev; outcome != policy.OutcomeOK {
			t.Fatal(outcome, err)
		}
	}
	shown := func(forgotten bool) {
		t.Helper()
		wait.For(t, "a reader and a node agree", func() bool {
			read, _ := s.ReadSingletons(t.Context())
			all := append(read, s.WatchedSingletons()...)
			return len(all) == 2 && all[0].Overdue() && all[0].Forgotten == forgotten && all[1].Forgotten == forgotten
		})
	}
	write()
	written := policy.TimeOf(time.Now())
	time.Sleep(5 * time.Millisecond)
	watched(t, s)
	shown(false)
	if got := s.WatchedSingletons()[0].Written; got > written {
		t.Errorf("a node that starts later dates the last renewal at %v, after %v", got, written)
	}
	if refusal, err := s.ForgetSingleton(t.Context(), "work"); refusal != "" || err != nil {
		t.Fatal(refusal, err)
	}
	shown(true)
	write() // the revision is still the same
	shown(false)
}

func TestReportAndDismissalOutlastAnElection(t *testing.T) {
	t.Parallel()
	servers := []*server.Server{startServer(t)}
	open(t, connect(t, servers))
	var electing atomic.Bool
	proxy(t, servers, func(_ string, answer []byte) []byte {
		if electing.Swap(false) {
			return []byte(`{"error": {"code": 503, "err_code": 10008}}`)
		}
		return answer
	})
	s := kv.Assume(connect(t, servers), kv.Options{Cluster: "test", APIPrefix: "FAKE", Attempt: patience})
	electing.Store(true)
	if err := s.ReportMissing(t.Context(), candidate.Job{Skip: true}, candidate.Missing{Name: "work", Node: "pid1@h", Text: "not found"}); err != nil {
		t.Fatal(err)
	}
	electing.Store(true)
	if refusal, err := s.ForgetSingleton(t.Context(), "work"); refusal != "" || err != nil { // it knows the name only from the report
		t.Fatal(refusal, err)
	}
}
