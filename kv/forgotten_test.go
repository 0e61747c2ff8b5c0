package kv_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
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
		await(t, "a reader and a node agree", func() bool {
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
