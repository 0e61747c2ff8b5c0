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
	"github.com/regent/regent/tests/kvtest"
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

func TestWatchTrustsASilentLeaderOnlyWhileChangesArrive(t *testing.T) {
	t.Parallel()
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
	w := watched(t, open(t, connect(t, servers), func(o *kv.Options) { o.APIPrefix, o.Attempt = "FAKE", 2*time.Second }))
	losses := w.Now().Losses
	silent.Store(true)
	for i := range 3 { // each question has two attempts
		await(t, "a question", func() bool { return unanswered.Load() > int64(i) })
		put(t, writer, appWrite(policy.App(fmt.Sprint("app", i)), 1, 0, fmt.Sprint(i)))
	}
	if o := w.Now(); o.Losses > losses {
		t.Fatalf("Watch has given up although changes arrive: %s", o.Lost)
	}
	w.Await(t, "the loss of the leader", func(o kvtest.Observed) bool { return strings.Contains(o.Lost, kv.ErrNoAnswer.Error()) })
}
