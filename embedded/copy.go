package embedded

import (
	"errors"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/embedded/internal/natsd"
)

// WhyIncomplete says why this voter's own copies of the cluster's streams are incomplete. It
// returns "" if they are complete, and for a standalone server. It ignores streams of apps, because
// an app must not be able to stop a voter from repairing the records.
//
// A voter that comes back fetches the missed data from the leader. Until it has finished, it can vote but
// can't become the leader. If the other voters are lost now, there is no leader until one of them
// returns. So ask each voter before you stop another one.
//
// The leader doesn't know whether a copy is complete. It reports a replica as current as soon as the
// replica has the Raft log, even if the data that the log refers to is missing. If the leader is lost
// while a voter fetches, the voter tries again only after 5 s.
func (s *Server) WhyIncomplete() string {
	if !s.options.clustered() {
		return ""
	}
	if !s.nats.JetStreamEnabled() {
		return "JetStream is off. Check that the disk has free space and is writable"
	}
	if s.truncations.Load() > 0 {
		return "the server removes writes that the other voters never confirmed"
	}
	health := s.nats.Healthz(&server.HealthzOptions{Details: true})
	for _, e := range health.Errors {
		switch e.Type {
		case server.HealthzErrorStream:
			if e.Account != s.account() {
				continue
			}
			return e.Stream + ": " + natsd.WhyBehind(e)
		case server.HealthzErrorJetStream, server.HealthzErrorConn, server.HealthzErrorAccount:
			return e.Error
		}
	}
	return ""
}

// ReadCopy reads this voter's own copy of a stream in the cluster's account. last is the sequence
// of the last message. newest has the sequence of each subject's newest message, if that message is
// readable. Both are empty if this server has no copy.
func (s *Server) ReadCopy(stream string) (last uint64, newest map[string]uint64, err error) {
	store := natsd.Store(s.nats, s.account(), stream)
	if store == nil {
		return 0, nil, nil
	}
	health := s.nats.Healthz(&server.HealthzOptions{Account: s.account(), Stream: stream, Details: true})
	if slices.ContainsFunc(health.Errors, natsd.Corrupt) {
		return 0, nil, errors.New("it can't be read") // the copy also stores nothing until JetStream restarts
	}
	var state server.StreamState
	store.FastState(&state)
	newest = map[string]uint64{}
	for subject, of := range store.SubjectsState(">") {
		if _, err := store.LoadMsg(of.Last, nil); err == nil {
			newest[subject] = of.Last
		}
	}
	return state.LastSeq, newest, nil
}

// Messages gives access to this voter's own copy of a stream in the cluster's account. It needs no leader.
// load returns the body of the message with a sequence from first to last, or nil. The range is empty if
// there is no copy. s may be nil.
func (s *Server) Messages(stream string) (first, last uint64, load func(seq uint64) []byte) {
	if s == nil {
		return 0, 0, nil
	}
	store := natsd.Store(s.nats, s.account(), stream)
	if store == nil {
		return 0, 0, nil
	}
	var state server.StreamState
	store.FastState(&state)
	return state.FirstSeq, state.LastSeq, func(seq uint64) []byte {
		m, err := store.LoadMsg(seq, nil)
		if err != nil {
			return nil
		}
		return natsd.Body(m)
	}
}

// StreamLeader returns the voter that leads a stream of the cluster's account, as far as this
// server knows.
func (s *Server) StreamLeader(stream string) string {
	found := s.detail(stream)
	if found.RaftGroup == "" || found.Cluster == nil {
		return "" // after its start the server reports itself as leader until it knows the group
	}
	if natsd.HasStartedRaft(found) && natsd.Group(s.nats, found.RaftGroup) == nil {
		return "" // a member that has stopped remembers its last leader for ever
	}
	return found.Cluster.Leader
}

// AvoidLeading stops this voter from becoming the leader of a stream. Pass false to undo this. The voter
// still votes. If no other voter can lead, the stream has no leader.
func (s *Server) AvoidLeading(stream string, avoid bool) {
	if node := natsd.Group(s.nats, s.detail(stream).RaftGroup); node != nil {
		node.SetObserver(avoid)
	}
}

// detail returns the state of this server's copy of a stream, or the zero value if it has none.
func (s *Server) detail(stream string) server.StreamDetail {
	for _, found := range s.details() {
		if found.Name == stream {
			return found
		}
	}
	return server.StreamDetail{}
}

// details returns the state of this server's copies of the cluster's own streams.
func (s *Server) details() []server.StreamDetail {
	account, err := s.nats.JszAccount(&server.JSzOptions{Account: s.account(), Streams: true, RaftGroups: true})
	if err != nil {
		return nil // JetStream is down
	}
	return account.Streams
}

// account is the account with the cluster's own streams.
func (s *Server) account() string { return s.options.Authority.Identity().Cluster }
