package security

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/voters"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// unanswered reports whether JetStream has dropped a request or is "temporarily unavailable", as during an election.
func unanswered(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, &jetstream.APIError{ErrorCode: 10008})
}

// An app makes JetStream's list of consumers large. Many requests for the voters must not each hold a copy of it,
// and must not wait for one another without end. The test runs alone: each look at the stacks stops all nodes in this process.
func TestRequestsForVotersTakeTurns(t *testing.T) {
	rig.Slow(t)
	const consumers, each, requests = 64, 30_000, 64
	c := startCluster(t)
	js, err := jetstream.New(c.asApp(t), jetstream.WithDefaultTimeout(wait.Patience/9))
	if err != nil {
		t.Fatal(err)
	}
	attacker{t: t, nc: js.Conn()}.ask("STREAM.CREATE.large", jetstream.StreamConfig{Name: "large", MaxBytes: 1000})
	for i := 0; i < consumers && err == nil; i++ {
		wait.For(t, "JetStream answers", func() bool {
			_, err = js.CreateConsumer(t.Context(), "large", jetstream.ConsumerConfig{Durable: fmt.Sprint("c", i), Metadata: map[string]string{"a": strings.Repeat("x", each)}})
			return !unanswered(err)
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	client := service.Client{Conn: c.asNode(t, c.nodes[0].Unstable().URL()), Cluster: "default"}
	ctx, cancel := context.WithTimeout(t.Context(), 2*wait.Patience)
	defer cancel()
	var asking sync.WaitGroup
	var reports atomic.Int32
	for range requests {
		asking.Go(func() {
			err := client.Call(ctx, c.nodes[0].Name(), service.Request{Verb: service.VerbVoters}, new(voters.Report))
			if err == nil {
				reports.Add(1)
			} else if service.Code(err) != service.CodeUnavailable || ctx.Err() != nil {
				t.Error(err)
			}
		})
	}
	go func() { asking.Wait(); cancel() }()
	most, stacks := 0, make([]byte, 8<<20)
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		most = max(most, strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "embedded.(*Server).Placements("))
	}
	asking.Wait()
	if reports.Load() == 0 {
		t.Error("the node has refused all requests")
	}
	if most == 0 || most > len(c.nodes) {
		t.Errorf("the nodes have read the list %d times at once", most)
	}
}

func TestVotersRepairADamagedRoster(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := startCluster(t)
	store, err := kv.Bind(t.Context(), c.asNode(t, c.nodes[0].Unstable().URL()), kv.Options{Cluster: "default", Node: "test"})
	if err != nil {
		t.Fatal(err)
	}
	var first voters.Roster
	wait.For(t, "there is a roster", func() bool {
		first, _, _ = store.ReadRoster(t.Context())
		return first.Fixed()
	})
	intact := func(r voters.Roster) bool {
		return r.ID == first.ID && r.Serial < first.Serial+20 && r.Seats[0] == first.Seats[0]
	}
	for name, damage := range map[string]func(voters.Roster) voters.Roster{
		"address": func(r voters.Roster) voters.Roster { r.Seats[0].Cluster = ":x"; r.Serial++; return r },
		"serial":  func(r voters.Roster) voters.Roster { r.Serial = math.MaxInt64; return r },
		"leap":    func(r voters.Roster) voters.Roster { r.Serial = 1 << 53; return r },
		"id": func(voters.Roster) voters.Roster {
			r := voters.Guess([]voters.Seat{{Node: "other@lxw", Client: "127.0.0.1:1", Cluster: "127.0.0.1:2"}})
			r.ID = "other"
			return r
		},
	} {
		wait.Seeing(t, "the store accepts this damage: "+name, func() (string, bool) {
			r, rev, err := store.ReadRoster(t.Context())
			if err != nil || !intact(r) { // an attempt without an answer may have been applied
				return fmt.Sprint(r, err), false
			}
			outcome, err := store.WriteRoster(t.Context(), damage(r), rev)
			return fmt.Sprint(outcome, err), outcome == policy.OutcomeOK
		})
		wait.For(t, "the roster is repaired after this damage: "+name, func() bool {
			r, _, _ := store.ReadRoster(t.Context())
			return intact(r)
		})
	}
}
