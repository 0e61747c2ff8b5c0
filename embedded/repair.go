package embedded

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/internal/host/disk"
)

// Refetch removes this voter's copy of a stream and restarts JetStream, which fetches the stream
// from the other voters. Clients and routes stay connected. After an error JetStream may be down;
// WhyIncomplete says so.
//
// Call Refetch only while all other voters are up and have complete copies. After stopping JetStream,
// Refetch calls safe() to check this again, and removes nothing if safe() returns false. This protects
// writes that are stored only here and on a voter that was just cut off.
//
// Until the new copy is complete, the loss of another voter may leave the stream without a leader:
// nats-server counts the vote of an empty raft log only if all voters have voted.
func (s *Server) Refetch(ctx context.Context, stream string, safe func() bool) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	found := s.detail(stream)
	if !natsd.HasStartedRaft(found) {
		return fmt.Errorf("this server has no replica of %s", stream)
	}
	group, waitForRaft := found.RaftGroup, func() { time.Sleep(raftStop) }
	if node := natsd.Group(s.nats, group); node != nil {
		waitForRaft = node.WaitForStop
	}
	return s.restartAfterRemoving(ctx, waitForRaft, safe, func() error {
		// Remove the raft log too. Its snapshot would say that the stream begins after the lost messages.
		return errors.Join(s.files().RemoveLogs(group), os.RemoveAll(s.files().MessagesDir(stream)))
	})
}

// HasDamagedLogs reports whether a raft log of this voter is damaged. The log's stream gets no writes on
// this voter until RefetchLogs repairs the log.
func (s *Server) HasDamagedLogs() bool { return len(*s.damagedLogs.Load()) > 0 }

// RefetchLogs is like Refetch, but removes only the damaged raft logs. It keeps all messages.
func (s *Server) RefetchLogs(ctx context.Context, safe func() bool) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	return s.restartAfterRemoving(ctx, func() { time.Sleep(raftStop) }, safe, func() error { return s.files().RemoveLogs(*s.damagedLogs.Load()...) })
}

// restartAfterRemoving stops JetStream, calls remove if that is safe, and starts JetStream again.
func (s *Server) restartAfterRemoving(ctx context.Context, waitForRaft func(), safe func() bool, remove func() error) error {
	s.transferLeadership(ctx)
	if err := s.nats.ShutdownJetStream(); err != nil {
		return fmt.Errorf("stop JetStream: %w", err)
	}
	waitForRaft() // raft writes files until it has stopped
	if !safe() {
		return errors.Join(errors.New("the other voters no longer have complete replicas of the records"), s.startJetStream())
	}
	removed := remove()
	return errors.Join(s.startJetStream(), removed)
}

// Reopen restarts JetStream with the files that are on the disk, and removes none. A server whose
// files were deleted can't vote any more until it does this.
func (s *Server) Reopen() error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	if err := s.nats.ShutdownJetStream(); err != nil {
		return fmt.Errorf("stop JetStream: %w", err)
	}
	time.Sleep(raftStop)
	return s.startJetStream()
}

// raftStop is how long to wait for the raft groups to close their files. ShutdownJetStream does not wait
// for all of them.
const raftStop = 200 * time.Millisecond

func (s *Server) startJetStream() error {
	if err := s.checkLogs(); err != nil {
		return err
	}
	if err := s.nats.EnableJetStream(&server.JetStreamConfig{StoreDir: s.options.DataDir, MaxStore: diskMax}); err != nil {
		return fmt.Errorf("start JetStream: %w", err)
	}
	return nil
}

// RestartJetStream starts JetStream again if it is down. nats-server turns JetStream off when the
// disk is full, and does not turn it on again. RestartJetStream returns an error while the disk is
// still full.
func (s *Server) RestartJetStream() error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	if s.nats.JetStreamEnabled() || !s.nats.Running() {
		return nil
	}
	if s.nats.JetStreamConfig() != nil { // a second JetStream would conflict with the one that is still stopping
		return errors.New("JetStream has not stopped yet")
	}
	if err := s.tryWrite("room", 4<<20); err != nil { // JetStream needs this much space to start
		return err
	}
	return s.startJetStream()
}

// LacksFiles reports whether this voter runs a copy of a stream, and one of its directories is gone. The
// result is also true for a moment while a stream is being deleted, or gets another raft group.
func (s *Server) LacksFiles(stream string) bool {
	found := s.detail(stream)
	return natsd.HasStartedRaft(found) && (disk.Missing(s.files().LogDir(found.RaftGroup)) || disk.Missing(s.files().MessagesDir(stream)))
}

// checkLogs finds the raft logs with a damaged snapshot. nats-server neither starts nor repairs
// such a log. Call checkLogs before each start of JetStream.
func (s *Server) checkLogs() error {
	var damaged []string
	for path, group := range s.files().DamagedSnapshots() {
		s.log.Warn("a file of the store (a raft snapshot) is damaged: this node needs a good replica from another voter", "file", path,
			"hint", "start all voters; if this file is damaged on all of them, restore a backup")
		damaged = append(damaged, group)
	}
	// This repair can't wait for the other voters: the server does not start with a damaged meta log. The other
	// damaged logs must go too, or the server would report their streams as not created. If such a stream is only
	// seconds old, the leader would then delete it on all voters.
	if slices.Contains(damaged, natsd.MetaGroup) {
		if err := s.files().RemoveLogs(damaged...); err != nil {
			return fmt.Errorf("a raft snapshot is damaged, and the repair needs a writable disk: %w", err)
		}
		damaged = nil
	}
	s.damagedLogs.Store(&damaged)
	for _, path := range s.files().ImpossibleVotes() {
		s.log.Warn("the file with this voter's last vote is damaged: the node removes it", "file", path)
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) files() natsd.Files {
	return natsd.Files{DataDir: s.options.DataDir, Accounts: s.options.Authority.Identity()}
}
