package embedded

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// ErrNoQuorum is wrapped when JetStream has no leader. At the first start there is none until all
// voters have met. Later there is none while no majority is up.
var ErrNoQuorum = errors.New("no quorum")

// quorumEvery is how often poll checks a state for which the server sends no event.
const quorumEvery = 10 * time.Millisecond

// handOverMax limits the wait for new leaders in Shutdown. An election takes at most 0.6 s with
// fast timing. With stock timing it may take 9 s, which is too long to wait.
const handOverMax = time.Second

// Leader returns the voter that leads JetStream's meta group, as far as this server knows. A
// standalone server returns its own name. "" means that there is no leader. A server that was cut
// off notices after 1.2 to 2.4 s.
func (s *Server) Leader() string {
	if !s.nats.JetStreamEnabled() {
		return ""
	}
	if !s.options.clustered() {
		return s.options.Name
	}
	info, err := s.nats.Jsz(nil)
	if err != nil || info.Meta == nil {
		return ""
	}
	return info.Meta.Leader
}

// Ready reports whether JetStream has a leader and this server is up to date.
func (s *Server) Ready() bool { return s.Leader() != "" && s.nats.JetStreamIsCurrent() }

// WaitReady waits until Ready is true. If ctx ends first, it returns ErrNoQuorum with the missing
// voters and the cause of ctx.
//
// Another server may be ready later than this one. It does not answer JetStream API requests until
// then. So retry such a request after 300 to 500 ms, not after the usual 5 s.
func (s *Server) WaitReady(ctx context.Context) error {
	if s.poll(ctx, s.Ready) {
		return nil
	}
	if missing := s.Missing(); len(missing) > 0 {
		return fmt.Errorf("%w: waiting for %s: %w", ErrNoQuorum, strings.Join(missing, ", "), context.Cause(ctx))
	}
	return fmt.Errorf("%w: all voters are connected, none leads: %w", ErrNoQuorum, context.Cause(ctx))
}

// poll waits until done returns true. It returns false if ctx or the server ends first.
func (s *Server) poll(ctx context.Context, done func() bool) bool {
	tick := time.NewTicker(quorumEvery)
	defer tick.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-s.stopped:
			return false
		case <-tick.C:
		}
	}
	return true
}

// handOver gives the streams that this server leads to other voters and waits for the new leaders,
// so that Shutdown does not interrupt writes. If the remaining voters are no majority, it does
// nothing, because nobody can take over.
func (s *Server) handOver(ctx context.Context) {
	s.poll(ctx, func() bool {
		if len(s.connectedVoters()) < len(s.options.Voters)/2+1 {
			return true
		}
		waiting := false
		for _, account := range s.streams() {
			for _, stream := range account.Streams {
				if stream.Cluster == nil || len(stream.Cluster.Replicas) == 0 {
					continue // not replicated, so nobody can take over
				}
				if stream.Cluster.Leader == s.options.Name {
					// An error means that this server no longer leads the stream.
					_ = s.nats.JetStreamStepdownStream(account.Id, stream.Name)
				}
				waiting = waiting || stream.Cluster.Leader == s.options.Name || stream.Cluster.Leader == ""
			}
		}
		return !waiting
	})
}

// streams returns the streams of the cluster and of all apps.
func (s *Server) streams() []*server.AccountDetail {
	info, err := s.nats.Jsz(&server.JSzOptions{Streams: true, Limit: math.MaxInt32})
	if err != nil {
		return nil // JetStream is off
	}
	return info.AccountDetails
}
