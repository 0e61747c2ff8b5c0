package embedded

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded/internal/natsd"
)

// This file shows and changes who belongs to JetStream's meta group. It decides nothing.

// SetVoters changes Options.Voters and Options.OnlyVoters of the running server. New voters dial this
// server, so it needs no routes to them. JetStream forgets the names of dead servers, so pass those of former voters too.
func (s *Server) SetVoters(voters []Peer, onlyVoters bool, former ...string) {
	s.voters.Store(&voterList{slices.Clone(voters), onlyVoters, former})
}

type voterList struct {
	peers  []Peer
	only   bool
	former []string // names that may still be members
}

func (l *voterList) has(name string) bool {
	return slices.ContainsFunc(l.peers, func(p Peer) bool { return p.Name == name })
}

// Standalone reports whether the server runs without a cluster port. No voter can join such a server.
func (s *Server) Standalone() bool { return !s.options.clustered() }

// unnamed begins the name of a member that is known only by its raft id.
const unnamed = "peer "

// peerID returns the id by which raft knows a server.
func peerID(name string) string {
	if id, ok := strings.CutPrefix(name, unnamed); ok {
		return id
	}
	return natsd.PeerID(name)
}

// names returns the sorted names for raft ids.
func (s *Server) names(ids []string) (names []string) {
	known := slices.Concat(s.Peers(), s.voters.Load().former)
	for _, p := range s.voters.Load().peers {
		known = append(known, p.Name)
	}
	for _, id := range ids {
		if i := slices.IndexFunc(known, func(name string) bool { return peerID(name) == id }); i >= 0 {
			names = append(names, known[i])
		} else {
			names = append(names, unnamed+id)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// seedGroup tells an empty server who the members of its group are. Without that, a single voter would
// wait for a second one, and two new voters could elect each other and replace the cluster's list of streams.
func (s *Server) seedGroup() error {
	members := s.options.Joins
	if !s.options.clustered() || len(members) == 0 && len(s.options.Voters) > 1 {
		return nil
	}
	var ids []string
	for _, name := range append(slices.Clone(members), s.options.Name) {
		ids = append(ids, peerID(name))
	}
	return s.files().SeedMeta(ids)
}

// Members returns the members of the meta group, as far as this server knows.
func (s *Server) Members() []string {
	if s.Standalone() {
		return []string{s.options.Name}
	}
	if meta := natsd.Meta(s.nats); meta != nil {
		return s.names(meta.PeerNames())
	}
	return nil
}

// Joining returns the members on which JetStream can't place a copy yet, because they are offline or have not reported their space.
// Only the leader of the meta group knows that, so any other member returns all members.
func (s *Server) Joining() []string {
	if !s.nats.JetStreamIsClustered() { // the next call would panic
		return nil
	}
	ready := s.nats.JetStreamClusterPeers()
	return slices.DeleteFunc(s.Members(), func(name string) bool { return slices.Contains(ready, name) })
}

// Placement says where a stream or a durable consumer is stored.
type Placement struct {
	Item
	Replicas int      // from its settings
	Placed   []string // servers that have a copy or are about to get one
	Holders  []string // servers whose copies count for its majority
	Moving   bool
}

// Item names a stream, or a consumer of it. The zero Item stands for everything.
type Item struct {
	Account  string `json:"account,omitempty"`
	Stream   string `json:"stream,omitempty"`
	Consumer string `json:"consumer,omitempty"`
}

// Placements lists the streams and durable consumers of all accounts. It reads this server's copy of the meta
// group's list, because no public API shows a stream whose servers are all down.
func (s *Server) Placements() (all []Placement, _ error) {
	if s.Standalone() {
		return nil, nil
	}
	streams, err := natsd.Assignments(s.nats)
	for _, st := range streams {
		item := Item{Account: st.Client.Account, Stream: st.Stream.Name}
		if st.Client.Service != "" {
			item.Account = st.Client.Service
		}
		all = append(all, s.placement(item, st.Stream.Replicas, st.Group))
		for _, c := range st.Consumers {
			if item.Consumer = c.Name; c.Consumer.Durable != "" {
				all = append(all, s.placement(item, c.Consumer.Replicas, c.Group))
			}
		}
	}
	slices.SortFunc(all, func(a, b Placement) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Consumer, b.Consumer))
	})
	return all, err
}

// HasHadLeader reports whether the meta group has had a leader since JetStream has started. Until then,
// Placements may lack streams, because only a leader can say which entries of the log count.
func (s *Server) HasHadLeader() bool {
	meta := natsd.Meta(s.nats)
	return s.Standalone() || meta != nil && meta.HadPreviousLeader()
}

func (s *Server) placement(item Item, replicas int, g natsd.AssignedGroup) Placement {
	p := Placement{Item: item, Replicas: replicas, Placed: s.names(g.Peers), Holders: s.names(g.Peers), Moving: g.Desired != nil}
	if p.Moving {
		p.Placed = s.names(slices.Concat(g.Peers, g.Desired.Peers))
		if len(g.Desired.Members) > 0 {
			p.Holders = s.names(g.Desired.Members)
		}
	}
	return p
}

// Incomplete lists this server's incomplete copies, of all accounts. See WhyIncomplete.
func (s *Server) Incomplete() (items []Item) {
	if !s.Ready() || s.truncations.Load() > 0 {
		return []Item{{}}
	}
	streams := s.details() // before the check, so that their messages are no part of an unfinished catch-up
	for _, e := range s.nats.Healthz(&server.HealthzOptions{Details: true}).Errors {
		items = append(items, Item{e.Account, e.Stream, e.Consumer})
	}
	if len(items) > 1000 { // the list must fit into one message
		return []Item{{}}
	}
	// When a stream grows from one copy to several, its old records are in no raft log. After a crash, nats-server cuts
	// a copy back to its last snapshot. So a complete copy needs one, before a change of the voters relies on it.
	// One is enough: each locks the copy for four fsyncs, and the leader may ask ten times a second.
	for _, stream := range streams {
		member := natsd.Group(s.nats, stream.RaftGroup)
		if done, _ := s.snapshotted.Load(stream.Name); done == member || stream.State.LastSeq == 0 || slices.Contains(items, Item{s.account(), stream.Name, ""}) {
			continue
		}
		if s.nats.JetStreamSnapshotStream(s.account(), stream.Name) == nil { // fails if the last one is current, or while a leader serves a catch-up
			s.snapshotted.Store(stream.Name, member)
		}
	}
	return items
}

// Evacuate asks JetStream to move all copies away from a member. JetStream may move nothing, and still
// report success.
func (s *Server) Evacuate(ctx context.Context, member string) error {
	return s.askLeader(ctx, server.JSApiEvacuateServer, member)
}

// Remove removes a member from the meta group and from all streams. A stream that has its only copy
// there starts again empty. If the member is this server, Remove only passes the leadership on.
func (s *Server) Remove(ctx context.Context, member string) error {
	if meta := natsd.Meta(s.nats); meta != nil && member == s.options.Name {
		return meta.StepDown()
	}
	return s.askLeader(ctx, server.JSApiRemoveServer, member)
}

func (s *Server) askLeader(ctx context.Context, subject, member string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	login, err := s.Access(cred.System).Options(s.options.Name + " (voters)")
	if err != nil {
		return err
	}
	nc, err := nats.Connect(s.ClientURL(), append(login, nats.NoReconnect())...)
	if err != nil {
		return err
	}
	defer nc.Close()
	msg, err := nc.RequestWithContext(ctx, subject, fmt.Appendf(nil, `{"peer_id":%q}`, peerID(member)))
	if err != nil {
		return err
	}
	var reply server.ApiResponse
	if err := json.Unmarshal(msg.Data, &reply); err != nil {
		return err
	}
	return reply.ToError()
}

// Refill lets JetStream give each stream the copies that it lacks. JetStream does that by itself, but never
// on a server that it has once evacuated, even if that server has left and joined again. No API makes it forget.
func (s *Server) Refill() error { return natsd.Refill(s.nats) }

// Rescue lets so many servers elect a leader of the meta group, although they are no majority. If the other
// members still run, there are then two clusters.
func (s *Server) Rescue(servers int) error {
	meta := natsd.Meta(s.nats)
	if meta == nil {
		return natsd.ErrJetStreamOff
	}
	if meta.QuorumNeeded() <= servers {
		return nil
	}
	_, _, err := meta.RescueQuorum(servers)
	return err
}
