package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/voters/replica"
)

// Quorum is the state of the bucket's replicas according to their leader. It is for display and for
// choosing the leader. Only Probe proves that writes work.
type Quorum struct {
	OK      bool          // there is a leader, and it is in contact with a majority
	Servers int           // replicas of the bucket
	Leader  string        // server name
	Led     time.Duration // how long Leader has been the leader; 0: unknown
	Now     time.Time     // the leader's wall clock
	Peers   []Peer        // the other replicas, as listed by the leader

	Faults []replica.Fault // by this report, and the earlier ones of this Store
}

// Peer is one follower.
type Peer = jetstream.PeerInfo

// Quorum asks the leader for the state of the replicas. After an error only Servers is set, to the last
// known value.
func (s *Store) Quorum(ctx context.Context) (Quorum, error) {
	info, err := s.records.info(ctx, "")
	if err != nil {
		return Quorum{Servers: int(s.replicas.Load())}, wrap(err, "quorum of bucket %q", s.Bucket())
	}
	return s.observe(info), nil
}

// observe takes a report of the leader.
func (s *Store) observe(info *jetstream.StreamInfo) Quorum {
	c := cmp.Or(info.Cluster, &jetstream.ClusterInfo{Leader: s.records.nc.ConnectedServerName()})
	q := Quorum{Servers: 1 + len(c.Replicas), Leader: c.Leader, Now: info.TimeStamp}
	if c.LeaderSince != nil {
		q.Led = info.TimeStamp.Sub(*c.LeaderSince)
	}
	s.replicas.Store(int64(info.Config.Replicas))
	heard := 1
	var peers []replica.Peer
	for _, p := range c.Replicas {
		q.Peers = append(q.Peers, *p)
		peers = append(peers, replica.Peer{Server: p.Name, Silent: p.Active, Current: p.Current, Lag: p.Lag})
		if !p.Offline {
			heard++
		}
	}
	q.OK = heard > q.Servers/2
	s.observing.Lock()
	defer s.observing.Unlock()
	s.observed.Observe(time.Now(), q.Led, peers)
	q.Faults = s.observed.Faults()
	return q
}

// LacksReplicas reports whether the bucket had fewer than three replicas at the last check.
func (s *Store) LacksReplicas() bool { return s.replicas.Load() < replica.Wanted }

// Redundant reports whether the bucket has three replicas, and the connection knows another server to turn to.
// Leaf nodes and gateways count as one server, because they need long to give up a silent link.
func (s *Store) Redundant() bool {
	nc := s.records.nc
	hasOther := len(nc.Servers()) > 1 || s.opts.HadAlternate != nil && s.opts.HadAlternate() // a load balancer has one address
	return s.replicas.Load() >= 3 && hasOther && s.cluster.Load() == nc.ConnectedClusterName()
}

// firstCopyMax is how long after the creation of a stream AwaitCopies waits for its copies.
const firstCopyMax = 3 * time.Second

// AwaitCopies waits until every server has its first copy of the bucket and of the history, if they
// are new. nats-server does not count the vote of a server without a copy. Until then, the other
// servers may be unable to elect a leader while one server is down.
func (s *Store) AwaitCopies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstCopyMax)
	defer cancel()
	lacksCopy := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Active == 0 }
	for _, stream := range []stream{s.records, s.events} {
		for {
			info, err := stream.info(ctx, "")
			if err == nil && (info.Cluster == nil || info.TimeStamp.Sub(info.Created) > firstCopyMax || !slices.ContainsFunc(info.Cluster.Replicas, lacksCopy)) {
				break
			}
			if !async.Sleep(ctx, stalePause) {
				return
			}
		}
	}
}

// StepDown makes the leader of the bucket's stream hand over to the preferred server; "" means any. Later
// elections may choose another leader. If the preferred server leads already, nothing happens.
func (s *Store) StepDown(ctx context.Context, preferred string) error {
	return s.records.stepDown(ctx, preferred)
}

func (s stream) stepDown(ctx context.Context, preferred string) error {
	req := object{}
	if preferred != "" {
		req["placement"] = object{"preferred": preferred}
	}
	err := s.call(ctx, "STREAM.LEADER.STEPDOWN."+s.name, req, nil)
	if e, ok := errors.AsType[*jetstream.APIError](err); ok && e.ErrorCode == codeNoPlacement {
		if strings.Contains(e.Description, "already leader") { // "already leader" and "no replica" share one error code
			return nil
		}
		return fmt.Errorf("%w (%w)", ErrRejected, e)
	}
	return err
}

// Resize gives the bucket and the event stream one replica for each of the servers. It fails with
// ErrTooFewServers until there are enough servers. Repeat it until the streams have that many replicas.
func (s *Store) Resize(ctx context.Context, servers []string) error {
	for _, stream := range []stream{s.records, s.events} {
		if err := stream.resize(ctx, servers); err != nil {
			return wrap(err, "resize %s", stream.name)
		}
	}
	return nil
}

func (s stream) resize(ctx context.Context, servers []string) error {
	info, err := s.info(ctx, "")
	if err != nil || info.Config.Replicas == len(servers) {
		return err
	}
	// When JetStream drops copies, only the leader's is sure to stay. So one of the servers must lead first.
	if c := info.Cluster; info.Config.Replicas > len(servers) && c != nil && !slices.Contains(servers, c.Leader) {
		i := slices.IndexFunc(c.Replicas, func(p *Peer) bool { return p.Current && slices.Contains(servers, p.Name) })
		if i < 0 {
			return errors.New("no server that stays has a current replica")
		}
		return s.stepDown(ctx, c.Replicas[i].Name)
	}
	info.Config.Replicas = len(servers)
	return s.update(ctx, info.Config)
}

// Title returns what operators call one of the cluster's two streams. It is empty for any other stream.
func Title(cluster, stream string) string {
	s := newStore(nil, Options{Cluster: cluster})
	return map[string]string{s.records.name: "the records", s.events.name: "the history"}[stream]
}

// StreamOf returns the name of the stream that has a cluster's records.
func StreamOf(cluster string) string { return newStore(nil, Options{Cluster: cluster}).Stream() }

// wantedReplicas returns the number of copies for a new bucket; 0: any.
func (s *Store) wantedReplicas() int {
	if s.opts.Voters != nil {
		return s.opts.Voters()
	}
	return s.opts.Replicas
}

// checkReplicas refuses a bucket with more replicas than there are voters. This node may have missed a
// change of the voters, so the bucket's own roster counts too.
func (s *Store) checkReplicas(ctx context.Context, got int) error {
	want := s.wantedReplicas()
	if want == 0 || got <= want {
		return nil
	}
	r, _, err := s.ReadRoster(ctx)
	if err != nil || got <= r.Replicas {
		return err
	}
	info, err := s.records.info(ctx, "")
	if err != nil || info.Config.Replicas != got { // a change has ended between the two reads
		return cmp.Or(err, ErrNoAnswer)
	}
	return fmt.Errorf("%w: num_replicas is %d, expected %d", ErrForeignBucket, got, want)
}
