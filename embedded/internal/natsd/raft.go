package natsd

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"reflect"
	"sync"
	"unsafe"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
)

//go:linkname lookupRaftNode github.com/nats-io/nats-server/v2/server.(*Server).lookupRaftNode
func lookupRaftNode(s *server.Server, group string) server.RaftNode

//go:linkname cancelCatchup github.com/nats-io/nats-server/v2/server.(*raft).cancelCatchup
func cancelCatchup(raft unsafe.Pointer)

//go:linkname jetStreamOf github.com/nats-io/nats-server/v2/server.(*Server).getJetStream
func jetStreamOf(*server.Server) unsafe.Pointer

//go:linkname reconcilePeerAssignments github.com/nats-io/nats-server/v2/server.(*jetStream).reconcilePeerAssignments
func reconcilePeerAssignments(js unsafe.Pointer, onlyPeers map[string]struct{})

//go:linkname metaSnapshot github.com/nats-io/nats-server/v2/server.(*jetStream).metaSnapshot
func metaSnapshot(js unsafe.Pointer) (data []byte, streams, consumers int, err error)

// MetaGroup is the raft group that agrees on the list of streams.
const MetaGroup = "_meta_"

// ErrJetStreamOff means that the server has no meta group, or is not its leader although it must be.
var ErrJetStreamOff = errors.New("JetStream is off")

// Group returns the server's member of a raft group, or nil. No public API can start an election or wait
// for the end of a member.
func Group(ns *server.Server, name string) server.RaftNode { return lookupRaftNode(ns, name) }

// HasStartedRaft reports whether the server has started its member of a stream's group. That stays true when
// a failed write has stopped the member, and Group returns nil.
func HasStartedRaft(stream server.StreamDetail) bool {
	return stream.Cluster != nil && stream.Cluster.TrafficAcc != ""
}

// Meta returns the server's member of MetaGroup, or nil.
func Meta(ns *server.Server) server.RaftNode { return Group(ns, MetaGroup) }

// PeerID returns the id by which raft knows the server with this name.
func PeerID(name string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	id := sha256.Sum256([]byte(name))
	for i := range id {
		id[i] = digits[int(id[i])%len(digits)]
	}
	return string(id[:8])
}

// CancelCatchup makes a follower ask for a new catch-up with the leader's next message.
func CancelCatchup(member server.RaftNode) {
	if lock, ok := member.(sync.Locker); ok {
		lock.Lock()
		defer lock.Unlock()
		cancelCatchup(reflect.ValueOf(member).UnsafePointer())
	}
}

// Assignment is a stream in a snapshot of the meta group.
type Assignment struct {
	Client    server.ClientInfo
	Stream    server.StreamConfig
	Group     AssignedGroup
	Consumers []struct {
		Name     string
		Consumer server.ConsumerConfig
		Group    AssignedGroup
	}
}

// AssignedGroup has the raft ids of the servers of a stream or a consumer.
type AssignedGroup struct {
	Peers   []string
	Desired *struct{ Peers, Members []string } // set during a move
}

// Assignments returns the server's copy of the meta group's list of streams.
func Assignments(ns *server.Server) (streams []Assignment, _ error) {
	js := jetStreamOf(ns)
	if js == nil || Meta(ns) == nil {
		return nil, ErrJetStreamOff
	}
	data, _, _, err := metaSnapshot(js)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	if data, err = s2.Decode(nil, data); err == nil {
		err = json.Unmarshal(data, &streams)
	}
	return streams, err
}

// CompactMeta replaces the log of the meta group with a snapshot.
func CompactMeta(ns *server.Server) error {
	js, meta := jetStreamOf(ns), Meta(ns)
	if js == nil || meta == nil || !meta.HadPreviousLeader() {
		return ErrJetStreamOff
	}
	if entries, _ := meta.Size(); entries == 0 {
		return nil
	}
	checkpoint, err := meta.CreateSnapshotCheckpoint(false) // first, so that the snapshot has all that the log loses
	if err != nil {
		return err
	}
	// During and just after a catch-up, entries count as applied before their streams exist.
	if !meta.Current() || hasMetaEntriesQueued(ns) {
		checkpoint.Abort()
		return errMetaBusy
	}
	data, _, _, err := metaSnapshot(js)
	if err != nil {
		checkpoint.Abort()
		return err
	}
	_, err = checkpoint.InstallSnapshot(data)
	return err
}

var errMetaBusy = errors.New("the meta group is still applying entries")

// hasMetaEntriesQueued is also true if the queue can't be found.
func hasMetaEntriesQueued(ns *server.Server) bool {
	queues := ns.Ipqueuesz(&server.IpqueueszOptions{All: true, Filter: "RAFT '" + MetaGroup + "' committedEntry"})
	for _, q := range *queues {
		return q.Pending > 0 || q.InProgress > 0
	}
	return true
}

// Refill makes the leader of the meta group forget which servers it has evacuated, and assign missing copies again.
func Refill(ns *server.Server) error {
	js := jetStreamOf(ns)
	if js == nil || !ns.JetStreamIsLeader() {
		return ErrJetStreamOff
	}
	fields := reflect.NewAt(inside(typeAt("Server.js")), js)
	mu := field(fields, "mu").Addr().Interface().(*sync.RWMutex)
	mu.Lock()
	defer mu.Unlock()
	cluster := field(fields, "cluster")
	if cluster.IsNil() {
		return ErrJetStreamOff
	}
	for _, streams := range field(cluster, "streams").Seq2() {
		for _, stream := range streams.Seq2() {
			if group := field(stream, "Group"); !group.IsNil() {
				field(group, "Excluded").SetZero()
			}
		}
	}
	reconcilePeerAssignments(js, nil)
	return nil
}
