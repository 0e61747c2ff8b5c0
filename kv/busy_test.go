package kv_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/kvtest"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// The proxy answers one request after the other, as a busy leader does. So a request that is given up still takes its time.
func TestSnapshotWaitsLongerForABusyLeader(t *testing.T) {
	t.Parallel()
	const attempt = 100 * time.Millisecond
	servers := []*server.Server{startServer(t)}
	rev := put(t, open(t, connect(t, servers)), appWrite("app", 1, 0, "1"))
	proxy(t, servers, func(verb string, answer []byte) []byte {
		if strings.HasPrefix(verb, "STREAM.MSG.GET.") {
			time.Sleep(2 * attempt)
		}
		return answer
	})
	s := kv.Assume(connect(t, servers), kv.Options{Cluster: "test", APIPrefix: "FAKE", Attempt: attempt})
	kvtest.Observe(t, s).Await(t, "the record", sees("app", rev))
}

// silentLeader returns a watch whose questions get no answer, and a function that writes a record after the next attempt.
// Each question has two attempts, of two seconds each.
func silentLeader(t *testing.T, check time.Duration) (_ *kvtest.Observer, writeAfterAttempt func()) {
	servers := []*server.Server{startServer(t)}
	writer := open(t, connect(t, servers))
	var silent atomic.Bool
	var unanswered atomic.Int64
	proxy(t, servers, func(verb string, answer []byte) []byte {
		if silent.Load() && strings.HasPrefix(verb, "STREAM.INFO.") {
			unanswered.Add(1)
			return nil
		}
		return answer
	})
	w := watched(t, open(t, connect(t, servers), func(o *kv.Options) { o.APIPrefix, o.Attempt, o.Check = "FAKE", 2*time.Second, check }))
	silent.Store(true)
	var seen int64
	return w, func() {
		wait.For(t, "an attempt", func() bool { return unanswered.Load() > seen })
		seen++
		put(t, writer, appWrite(policy.App(fmt.Sprint("app", seen)), 1, 0, fmt.Sprint(seen)))
	}
}

// Twelve checks take longer than Await waits, so their limit can't be what ends the trust.
func TestWatchTrustsASilentLeaderOnlyWhileChangesArrive(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	w, write := silentLeader(t, 5*time.Second)
	for range 3 { // the third attempt belongs to the second question
		write()
	}
	if lost := w.Now().Lost; lost != "" {
		t.Fatalf("Watch has given up although changes arrive: %s", lost)
	}
	w.Await(t, "the loss of the leader", func(o kvtest.Observed) bool { return strings.Contains(o.Lost, kv.ErrNoAnswer.Error()) })
}

// One question takes longer than twelve checks.
func TestWatchDoesNotTrustASilentLeaderForEver(t *testing.T) {
	t.Parallel()
	w, write := silentLeader(t, 100*time.Millisecond)
	for range 3 {
		write()
	}
	if lost := w.Now().Lost; !strings.Contains(lost, kv.ErrNoAnswer.Error()) {
		t.Errorf("Watch still trusts the leader, or has another doubt: %q", lost)
	}
}
