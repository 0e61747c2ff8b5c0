package embedded

import (
	"context"
	"slices"
	"time"
)

// peersEvery is how often routes are counted, because nats-server reports no event. When a voter is
// killed, its routes close within milliseconds. But the dead server can't send the system event.
const peersEvery = 20 * time.Millisecond

// Peers returns the sorted names of the other voters that this server has a route to.
func (s *Server) Peers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.peers)
}

// Missing returns the names of the voters that this server has no route to.
func (s *Server) Missing() []string {
	have := s.Peers()
	var missing []string
	for _, p := range s.options.Voters {
		if p.Name != s.options.Name && !slices.Contains(have, p.Name) {
			missing = append(missing, p.Name)
		}
	}
	return missing
}

// peersFull is how often the names of the routes are read even if their number is the same. One
// route may have replaced another between two counts.
const peersFull = time.Second

func (s *Server) watchPeers(ctx context.Context) {
	tick := time.NewTicker(peersEvery)
	defer tick.Stop()
	counted, named := -1, time.Time{}
	t, campaigned := chosenTiming(), time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if n := s.nats.NumRoutes(); n != counted || now.Sub(named) >= peersFull {
				counted, named = n, now
				s.updatePeers()
			}
			if t.InTurn && now.Sub(campaigned) > t.CampaignMax && s.replaceLostLeaders() {
				campaigned = time.Now()
			}
		}
	}
}

// replaceLostLeaders starts an election for each stream whose leader has no route any more. With slow
// disks, the wait for a voter's turn would take much of each lease. Only the first of the remaining
// voters does this; the others return false.
func (s *Server) replaceLostLeaders() bool {
	peers, missing := s.Peers(), s.Missing()
	if len(missing) == 0 || len(peers) < len(missing) || peers[0] < s.options.Name {
		return false
	}
	for _, stream := range s.details() {
		if node := lookupRaftNode(s.nats, stream.RaftGroup); node != nil && stream.Cluster != nil && slices.Contains(missing, stream.Cluster.Leader) {
			_ = node.Campaign() // an error means that this server leads already
		}
	}
	return true
}

// updatePeers updates peers and reports the changes: first the closed routes, then the new ones.
func (s *Server) updatePeers() {
	now := s.connectedVoters()
	s.mu.Lock()
	before := s.peers
	s.peers = now
	s.mu.Unlock()
	s.report(before, now, false)
	s.report(now, before, true)
}

// report reports each name that is in a but not in b.
func (s *Server) report(a, b []string, up bool) {
	for _, name := range a {
		if slices.Contains(b, name) {
			continue
		}
		s.log.Debug("route", "peer", name, "up", up)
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
		names = append(names, r.RemoteName)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
