package kv_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/virtual"
)

func TestProbeRevisionFollowsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	s := open(t, connect(t, []*server.Server{startServer(t)}))
	for _, app := range []policy.App{"first", "second"} { // the second probe must not count as a repetition of the first
		rev := put(t, s, appWrite(app, 1, 0, string(app)))
		if at, err := s.Probe(t.Context()); err != nil || at <= rev {
			t.Errorf("probe at %d after %d, %v", at, rev, err)
		}
	}
}

func TestProbeOutlastsALostWrite(t *testing.T) {
	t.Parallel()
	const (
		ack   = `{"stream":"KV_regent_test","seq":7}`
		known = `{"stream":"KV_regent_test","seq":7,"duplicate":true}`
		none  = `{"error":{"code":503,"err_code":10008,"description":"unavailable"}}`
		twice = `{"error":{"code":409,"err_code":10158,"description":"duplicate message id is in process"}}`
	)
	tests := []struct {
		name    string
		answers []string
		late    time.Duration // if set, the first write is acknowledged after this time
		rev     policy.Revision
		err     error
		took    time.Duration
		sent    int
	}{
		{name: "acknowledged", answers: []string{ack}, rev: 7, sent: 1},
		{name: "the next leader answers", answers: []string{"", none, ack}, rev: 7, took: 2 * time.Second, sent: 3},
		{name: "only the answer is lost", answers: []string{"", known}, rev: 7, took: time.Second, sent: 2},
		{name: "the leader is slow", answers: []string{"", twice}, late: 3500 * time.Millisecond, rev: 7, took: 3500 * time.Millisecond, sent: 4},
		{name: "nobody answers", answers: []string{""}, err: kv.ErrNoAnswer, took: 4500 * time.Millisecond, sent: 5},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T, v *virtual.Server) {
				nc := v.Link().Connect(t)
				writes := script(t, nc, "$KV.regent_test.probe", tt.answers...)
				if tt.late > 0 {
					time.AfterFunc(tt.late, func() { _ = writes.received()[0].Respond([]byte(ack)) })
				}
				ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
				defer cancel()
				begin := time.Now()
				rev, err := kv.Assume(nc, kv.Options{Cluster: "test"}).Probe(ctx)
				took := time.Since(begin).Round(100 * time.Millisecond)
				if rev != tt.rev || !errors.Is(err, tt.err) || took != tt.took {
					t.Errorf("revision %d, %v, after %v; expected %d, %v, after %v", rev, err, took, tt.rev, tt.err, tt.took)
				}
				time.Sleep(time.Minute)
				sent := writes.received()
				if len(sent) != tt.sent {
					t.Errorf("%d writes, expected %d", len(sent), tt.sent)
				}
				for _, m := range sent {
					if id := m.Header.Get(nats.MsgIdHdr); id == "" || id != sent[0].Header.Get(nats.MsgIdHdr) {
						t.Errorf("a write has the ID %q, which is not that of the first one", id)
					}
				}
			}, func(o *server.Options) { o.JetStream = false })
		})
	}
}
