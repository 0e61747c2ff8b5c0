package notify

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/tests/kit/virtual"
)

func TestOwnClaimWithoutAnAnswerMakesNoDuplicate(t *testing.T) {
	virtual.Test(t, func(t *testing.T, server *virtual.Server) {
		nc := server.Link().Connect(t)
		if _, err := kv.Open(t.Context(), nc, kv.Options{Cluster: "test", Node: "n@h"}); err != nil {
			t.Fatal(err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for winner, want := range map[policy.Nonce][]bool{"self": {false, true}, "other": {true, true}} {
			var got []bool
			s := &eventSender{courier: newCourier(Options{Name: string(winner), Self: "self", Logger: slog.New(slog.DiscardHandler),
				Receiver: func(_ context.Context, n notice.Notice) error { got = append(got, n.Duplicate); return nil }})}
			s.client = remote.Client{Service: service.Client{Conn: nc, Cluster: "test"}}
			e := audit.Event{Seq: 5, Type: audit.AppExited}
			if _, err := s.sendStored(ended, e, notice.Position{}); err == nil {
				t.Fatal("the claim has got an answer")
			}
			if ok, err := s.write(t.Context(), notice.Cursor{By: winner, Tried: e.Seq}); !ok { // the store has applied this claim
				t.Fatal(err)
			}
			for range want {
				if ok, err := s.sendStored(t.Context(), e, notice.Position{}); !ok {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("after a claim by %s, the marks are %v, want %v", winner, got, want)
			}
		}
	})
}
