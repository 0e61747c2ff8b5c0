package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Quorum is the state of the bucket's replicas according to their leader. It is for people and for
// choosing the leader. Only Probe proves that writes work.
type Quorum struct {
	OK      bool          // there is a leader, and it hears a majority
	Servers int           // replicas of the bucket
	Leader  string        // server name
	Led     time.Duration // how long it has been the leader; 0: unknown
	Peers   []Peer        // the other replicas, as listed by the leader
}

// Peer is one follower.
type Peer struct {
	Name    string
	Current bool   // has all messages
	Offline bool   // the leader does not hear it
	Lag     uint64 // operations that it lacks
}

// Quorum asks the leader. After an error only Servers is set, to the last known value.
func (s *Store) Quorum(ctx context.Context) (Quorum, error) {
	info, err := s.api.info(ctx, s.stream, "")
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		return Quorum{Servers: s.replicas}, fmt.Errorf("quorum of bucket %q: %w", s.bucket, err)
	}
	if info.Cluster == nil || info.Cluster.Leader == "" {
		return Quorum{OK: true, Servers: 1, Leader: s.api.nc.ConnectedServerName()}, nil
	}
	q := quorumOf(info.Cluster)
	if since := info.Cluster.LeaderSince; since != nil {
		q.Led = info.TimeStamp.Sub(*since)
	}
	return q, nil
}

func quorumOf(c *jetstream.ClusterInfo) Quorum {
	q := Quorum{Servers: 1 + len(c.Replicas), Leader: c.Leader}
	heard := 1
	for _, p := range c.Replicas {
		q.Peers = append(q.Peers, Peer{Name: p.Name, Current: p.Current, Offline: p.Offline, Lag: p.Lag})
		if !p.Offline {
			heard++
		}
	}
	q.OK = heard > q.Servers/2
	return q
}

// firstCopyMax is how long after the creation of a stream AwaitCopies waits for its copies.
const firstCopyMax = 3 * time.Second

// AwaitCopies waits until every server has its first copy of the bucket and of the history, if they
// are new. nats-server does not count the vote of a server without a copy. Until then, the loss of
// one server may leave the others without a leader until it returns.
func (s *Store) AwaitCopies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstCopyMax)
	defer cancel()
	lacksCopy := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Active == 0 }
	for _, stream := range []string{s.stream, ledgerOf(s).stream} {
		for {
			info, err := s.api.info(ctx, stream, "")
			if err == nil && (info.Cluster == nil || info.TimeStamp.Sub(info.Created) > firstCopyMax || !slices.ContainsFunc(info.Cluster.Replicas, lacksCopy)) {
				break
			}
			if pause(ctx, stalePause) != nil {
				return
			}
		}
	}
}

// ServerTime returns the wall clock of the server that leads the bucket's stream. It is for people;
// no decision uses it.
func (s *Store) ServerTime(ctx context.Context) (time.Time, error) {
	info, err := s.api.info(ctx, s.stream, "")
	if err != nil {
		return time.Time{}, err
	}
	return info.TimeStamp, nil
}

// Leader returns the name of the server that leads the bucket's stream.
func (s *Store) Leader(ctx context.Context) (string, error) {
	q, err := s.Quorum(ctx)
	return q.Leader, err
}

// codeStepDown: the preferred server leads already, or has no replica. In answers to other requests,
// the same code means ErrTooFewServers.
const codeStepDown jetstream.ErrorCode = 10005

// StepDown makes the leader of the bucket's stream hand over its role: to the server preferred, or
// to any server if preferred is empty. Later elections may choose another leader. If preferred
// leads already, nothing happens.
func (s *Store) StepDown(ctx context.Context, preferred string) error {
	type placement struct {
		Preferred string `json:"preferred"`
	}
	var req struct {
		Placement *placement `json:"placement,omitempty"`
	}
	if preferred != "" {
		req.Placement = &placement{preferred}
	}
	var resp struct {
		Success bool `json:"success"`
	}
	err := s.api.call(ctx, "STREAM.LEADER.STEPDOWN."+s.stream, req, &resp)
	if e, ok := errors.AsType[*jetstream.APIError](err); ok && e.ErrorCode == codeStepDown {
		if strings.Contains(e.Description, "already leader") {
			return nil
		}
		return fmt.Errorf("%w (%w)", ErrRejected, e)
	}
	return err
}
