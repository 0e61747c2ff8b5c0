package embedded

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/embedded/internal/natsd"
)

const (
	// peersEvery is how often the server counts its routes (connections to other voters) while they change. Only its
	// log tells when nats-server opens or closes a route, and it logs that a moment too early.
	peersEvery = 5 * time.Millisecond
	// namesEvery is how often the server reads the names of the connected voters even if the number of
	// routes is unchanged. One voter may have connected just as another disconnected.
	namesEvery = time.Second
	// handOverMax limits the wait for new leaders. With the default lease, an election takes 0.6 s.
	handOverMax = time.Second
	// hastenMax limits the calls of hastenFirstElection. With slow disks, each would interrupt the election before it.
	hastenMax = 3
	// metaEntryAgeMax is how long an entry stays in the log of the meta group.
	metaEntryAgeMax = 4 * time.Second
)

// Peers returns the sorted names of the other voters that this server has a route to. A killed voter
// disappears at once, a silent one within 2 s. A missing route does not prove that the voter is dead.
func (s *Server) Peers() []string { return slices.Clone(*s.peers.Load()) }

// Missing returns the names of the voters that this server has no route to.
func (s *Server) Missing() []string {
	have := s.Peers()
	var missing []string
	for _, p := range s.voters.Load().peers {
		if p.Name != s.options.Name && !slices.Contains(have, p.Name) {
			missing = append(missing, p.Name)
		}
	}
	return missing
}

func (s *Server) watchPeers(ctx context.Context, t natsd.Timing) {
	var counted, hastened int
	var named, campaigned time.Time
	log := metaLog{compactedAt: time.Now()}
	for pause := peersEvery; ; {
		select {
		case <-ctx.Done():
			return
		case <-s.log.routeNews:
			pause = peersEvery
		case <-time.After(pause):
			if pause = min(2*pause, namesEvery); len(s.Missing()) > 0 || len(s.Peers()) == 0 && s.companion == nil || s.awaitsFirstLeader() {
				pause = min(pause, 10*peersEvery)
			}
		}
		if n := s.nats.NumRoutes(); n != counted || time.Since(named) >= namesEvery {
			counted, named = n, time.Now()
			natsd.ReplaceClosedRoutes(s.nats)
			s.updatePeers()
		}
		s.keepCompanion()
		log.compactIfDue(s)
		switch {
		case time.Since(campaigned) <= t.CampaignMax:
		case s.replaceLostLeaders():
			campaigned = time.Now()
		case hastened < hastenMax && s.hastenFirstElection():
			campaigned, hastened = time.Now(), hastened+1
		}
	}
}

// awaitsFirstLeader reports whether this server has never had a leader. Its cluster is new, or its disk is empty.
func (s *Server) awaitsFirstLeader() bool {
	meta := natsd.Meta(s.nats)
	if meta == nil || s.voters.Load().only {
		return false
	}
	index, _, _ := meta.Progress()
	return index == 0 && meta.Leaderless()
}

// hastenFirstElection starts an election in a new cluster. The first election needs all votes, so it often fails, and
// the next one would wait for the election timeout. Only the voter with the lowest name does this; the others return false.
func (s *Server) hastenFirstElection() bool {
	peers, meta := s.Peers(), natsd.Meta(s.nats)
	if meta == nil || len(peers) == 0 || peers[0] < s.options.Name || len(s.Missing()) > 0 || !s.awaitsFirstLeader() {
		return false
	}
	return meta.Campaign() == nil
}

// metaLog says when the log of the meta group must become a snapshot.
type metaLog struct {
	members     int
	removedAt   time.Time // when the group has last lost a member
	compactedAt time.Time
	withoutTwo  bool // the log was compacted since leadsWithoutTwo is true
}

// A former voter that joins again must not find its own removal in the log: it would turn JetStream off.
// nats-server compacts the log after a removal, but skips that while it is busy. Two running voters can lose their files
// too, as in leadsWithoutTwo. They restart JetStream after 10 s, so no entry may stay that long.
func (l *metaLog) compactIfDue(s *Server) {
	before := l.members
	if l.members = len(s.Members()); l.members < before {
		l.removedAt = time.Now()
	}
	removed := !l.removedAt.IsZero() && time.Since(l.removedAt) > namesEvery/2 // by then the removal is applied
	if (removed || l.removedAt.IsZero() && time.Since(l.compactedAt) > metaEntryAgeMax) && natsd.CompactMeta(s.nats) == nil {
		l.removedAt, l.compactedAt = time.Time{}, time.Now()
	}
	l.withoutTwo = s.leadsWithoutTwo() && (l.withoutTwo || natsd.CompactMeta(s.nats) == nil)
}

// leadsWithoutTwo reports whether this server leads the meta group while two members are down. Both may return
// with empty disks. They must then get a snapshot, and not the log: the log names a preferred leader for each
// stream. Such a server wins with the vote of another empty one, and the stream starts again empty.
func (s *Server) leadsWithoutTwo() bool {
	missing := s.Missing()
	if len(missing) < 2 || !s.nats.JetStreamIsLeader() {
		return false
	}
	members := s.Members()
	return len(slices.DeleteFunc(missing, func(name string) bool { return !slices.Contains(members, name) })) >= 2
}

// replaceLostLeaders starts an election for each stream whose leader has disconnected. That is
// quicker than the election timeout, which with slow disks would use up much of the nodes' leases. Only the remaining
// voter with the lowest name does this; the others return false.
func (s *Server) replaceLostLeaders() bool {
	peers, missing := s.Peers(), s.Missing()
	if len(missing) == 0 || len(peers) < len(missing) || peers[0] < s.options.Name {
		return false
	}
	for _, stream := range s.details() {
		if node := natsd.Group(s.nats, stream.RaftGroup); node != nil && stream.Cluster != nil && slices.Contains(missing, stream.Cluster.Leader) {
			_ = node.Campaign() // an error means that this server leads already
		}
	}
	return true
}

// updatePeers calls OnPeer for each voter that has disconnected, and then for each that has connected.
func (s *Server) updatePeers() {
	now := s.connectedVoters()
	before := *s.peers.Swap(&now)
	for _, name := range slices.Concat(before, now) {
		up := slices.Contains(now, name)
		if up == slices.Contains(before, name) {
			continue
		}
		s.log.Debug("the route to another server has changed", "peer", name, "up", up)
		if s.options.OnPeer != nil {
			s.options.OnPeer(name, up)
		}
	}
}

// connectedVoters returns the names of the remote servers, each once, even if it has several
// connections.
func (s *Server) connectedVoters() []string {
	routes, err := s.nats.Routez(nil)
	if err != nil {
		return nil
	}
	var names []string
	for _, r := range routes.Routes {
		if r.RemoteName != "" && !strings.HasSuffix(r.RemoteName, companionSuffix) {
			names = append(names, r.RemoteName)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Leader returns the leader of JetStream's meta group (the raft group that keeps the list of streams),
// as far as this server knows. A standalone server returns its own name. "" means that there is no
// leader. A server that was cut off notices after 1.2 to 2.4 s.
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

// transferLeadership gives the streams that this server leads to other voters and waits for the new
// leaders, so that Shutdown does not interrupt writes. If the remaining voters are not a majority, it
// does nothing, because nobody can take over.
func (s *Server) transferLeadership(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverMax)
	defer cancel()
	for s.nats.Running() && len(s.connectedVoters()) > len(s.voters.Load().peers)/2 && !s.stepDownAll() && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
}

// stepDownAll steps down from the streams of the cluster and of all apps. It reports whether other
// voters lead all these streams now.
func (s *Server) stepDownAll() (done bool) {
	info, err := s.nats.Jsz(&server.JSzOptions{Streams: true, Limit: math.MaxInt32})
	if err != nil {
		return true // JetStream is off
	}
	done = true
	for _, account := range info.AccountDetails {
		for _, stream := range account.Streams {
			switch c := stream.Cluster; {
			case c == nil || len(c.Replicas) == 0: // nobody can take over
			case c.Leader == s.options.Name:
				_ = s.nats.JetStreamStepdownStream(account.Id, stream.Name) // fails if this server no longer leads
				done = false
			case c.Leader == "":
				done = false
			}
		}
	}
	return done
}
