package kv_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/port"
)

// A distant node gets a snapshot, although the records change several times during each round trip.
func TestSnapshotLoadsDespiteHighLatency(t *testing.T) {
	t.Parallel()
	srv := startServer(t)
	near := open(t, connect(t, []*server.Server{srv}))
	nc, err := nats.Connect(port.Far(t, srv.Addr().String(), 40*time.Millisecond), nats.Timeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	store := open(t, nc)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go func() {
		var rev policy.Revision
		for i := 0; ctx.Err() == nil; i++ {
			rev, _, _ = near.CASKey(ctx, "node.n1", []byte(`{"v":1}`), rev, fmt.Sprint("renewal", i))
			time.Sleep(10 * time.Millisecond)
		}
	}()
	seen := false
	_ = store.Watch(ctx, func(v policy.View) {
		if v.Snapshot {
			seen = true
			cancel()
		}
	})
	if !seen {
		t.Error("no picture within 30 s")
	}
}
