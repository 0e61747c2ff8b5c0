package campaign

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/virtual"
)

// This test guards the figures about "regent run" in tests/bench/results.md by counts that are the same on every machine.
// A look at the record has five requests. If a timer and an announcement come at one instant, their order decides
// whether a candidate looks. So the limits have room for three more looks.
func TestCostOfCandidates(t *testing.T) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		store, err := kv.Open(t.Context(), s.Link().Connect(t), storeOptions)
		if err == nil {
			_, err = kv.OpenHistory(t.Context(), store)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * costLease) // in a younger store the first start waits for a lease

		var first, second, third *costCandidate
		s.Check(t, "start", virtual.Cost{RoundTrips: 8, Writes: 11, Events: 3, Requests: 31, Heartbeats: 2, KiloAllocs: 10}, func() {
			first = startCandidate(t, s, 3)
			first.awaitStart(t)
		})
		s.Check(t, "two more candidates", virtual.Cost{Writes: 12, Requests: 38, Heartbeats: 8, KiloAllocs: 13}, func() {
			second, third = startCandidate(t, s, 2), startCandidate(t, s, 1)
		})
		s.Check(t, "idle", virtual.Cost{Writes: 11, Requests: 20, Heartbeats: 6, KiloAllocs: 8}, func() {})
		w := Watched{Name: first.Name, Self: first.Self, Process: first.Process, Clock: first.Clock, TTL: costLease, Cluster: storeOptions.Cluster}
		warden := w.dial(t.Context(), cred.Access{Server: "nats://" + port.Addrs(t, 1)[0], User: "anybody", Password: "any", InProcess: s.Link()})
		<-warden.Connected
		s.Check(t, "kill -9", virtual.Cost{RoundTrips: 5, Writes: 12, Events: 6, Requests: 29, Heartbeats: 4, KiloAllocs: 17}, func() {
			first.link.Cut()
			go w.certify(t.Context(), warden, candidate.Ended{Outcome: candidate.Killed}, true)
			second.awaitStart(t)
		})
		s.Check(t, "stop", virtual.Cost{RoundTrips: 4, Writes: 12, Events: 4, Requests: 24, Heartbeats: 4, KiloAllocs: 14}, func() {
			second.stop()
			third.awaitStart(t)
		})
	})
}

const costLease = 3 * time.Second

var storeOptions = kv.Options{Cluster: "test", Node: "test@h", Recreate: true}

// costCandidate is a candidate whose work runs until the candidate is stopped.
type costCandidate struct {
	candidate.Config
	link    *virtual.Link
	ctx     context.Context
	stop    context.CancelFunc
	started chan struct{}
}

func startCandidate(t *testing.T, s *virtual.Server, priority int) *costCandidate {
	config, err := NewConfig("work", costLease)
	if err != nil {
		t.Fatal(err)
	}
	config.Self, config.Priority = candidate.NameOf(priority, "h"), priority
	c := &costCandidate{Config: config, link: s.Link(), started: make(chan struct{}, 1)}
	c.ctx, c.stop = context.WithCancel(t.Context())
	o := Options{Config: config, Conn: c.link.Connect(t), Store: storeOptions, Note: func(candidate.Note) {}}
	var running sync.WaitGroup
	running.Go(func() { Run(c.ctx, o, c) })
	t.Cleanup(running.Wait)
	return c
}

func (c *costCandidate) awaitStart(t *testing.T) {
	select {
	case <-c.started:
	case <-time.After(time.Minute):
		t.Fatalf("%s does not start the work", c.Self)
	}
}

func (c *costCandidate) Prepare(bool)              {}
func (c *costCandidate) SetDeadline(time.Duration) {}

func (c *costCandidate) Start(_ candidate.Start, _ time.Duration, report func(candidate.Input)) {
	c.started <- struct{}{}
	go func() {
		report(candidate.Started{At: samehost.Boottime()})
		<-c.ctx.Done()
		report(candidate.Ended{Outcome: candidate.Succeeded, At: samehost.Boottime()})
	}()
}
