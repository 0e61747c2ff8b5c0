package embedded

import (
	"errors"
	"strings"
	_ "unsafe" // for go:linkname

	"github.com/nats-io/nats-server/v2/server"
)

// ErrCorrupt: the server's copy has an unreadable part. The server stores no more messages of the
// stream until JetStream restarts.
var ErrCorrupt = errors.New("it can't be read")

// ReadCopy reads this voter's own copy of a stream in the cluster's account. last is the sequence
// of the last message. newest has the sequence of each subject's newest message, if that message is
// readable. Both are empty if this server has no copy.
func (s *Server) ReadCopy(stream string) (last uint64, newest map[string]uint64, err error) {
	account, err := s.nats.LookupAccount(s.account())
	if err != nil {
		return 0, nil, nil
	}
	found, err := lookupStream(account, stream)
	if err != nil {
		return 0, nil, nil
	}
	health := s.nats.Healthz(&server.HealthzOptions{Account: s.account(), Stream: stream, Details: true})
	for _, e := range health.Errors {
		if strings.Contains(e.Error, "corrupt") {
			return 0, nil, ErrCorrupt
		}
	}
	store := storeOf(found)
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

// StreamLeader returns the voter that leads a stream of the cluster's account, as far as this
// server knows.
func (s *Server) StreamLeader(stream string) string {
	found := s.detail(stream)
	if found.RaftGroup == "" || found.Cluster == nil {
		return "" // after its start the server reports itself as leader until it knows the group
	}
	return found.Cluster.Leader
}

// AvoidLeading stops this voter from becoming the leader of a stream. With avoid false it allows
// that again. The voter still votes. If no other voter can lead, the stream has no leader.
func (s *Server) AvoidLeading(stream string, avoid bool) {
	if node := lookupRaftNode(s.nats, s.detail(stream).RaftGroup); node != nil {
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
func (s *Server) account() string { return s.accounts.startAuthority.Identity().Cluster }

// nats-server exports no access to the copy of a follower. Its list of damaged messages,
// StreamState.Lost, is not enough: followers do not report it, a restart clears it, and it lacks
// the messages of a deleted file. If a later version renames these functions, the program does not
// link.

type stream struct{}

//go:linkname lookupStream github.com/nats-io/nats-server/v2/server.(*Account).lookupStream
func lookupStream(*server.Account, string) (*stream, error)

//go:linkname lookupRaftNode github.com/nats-io/nats-server/v2/server.(*Server).lookupRaftNode
func lookupRaftNode(s *server.Server, group string) server.RaftNode

//go:linkname storeOf github.com/nats-io/nats-server/v2/server.(*stream).Store
func storeOf(*stream) server.StreamStore
