package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Refetch removes this voter's copy of a stream and restarts JetStream, which fetches the stream
// from the other voters. Clients and routes stay connected. After an error JetStream may be down;
// WhyIncomplete says so.
//
// Call Refetch only while all other voters are up and have complete copies. Refetch calls safe when
// this server no longer takes part in writes, and removes nothing if safe returns false. Otherwise
// a write could be lost that only this voter and one that was just cut off have.
//
// Until the new copy is complete, the loss of another voter may leave the stream without a leader:
// nats-server counts the vote of an empty raft log only if all voters have voted.
func (s *Server) Refetch(ctx context.Context, stream string, safe func() bool) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	group := s.detail(stream).RaftGroup
	node := lookupRaftNode(s.nats, group)
	if node == nil {
		return fmt.Errorf("this server has no copy of %s", stream)
	}
	return s.restartWithout(ctx, node.WaitForStop, safe, func() error { return s.removeCopy(stream, group) })
}

// restartWithout stops JetStream, calls remove if that is safe, and starts JetStream again.
func (s *Server) restartWithout(ctx context.Context, waitForRaft func(), safe func() bool, remove func() error) error {
	ctx, cancel := context.WithTimeout(ctx, handOverMax)
	defer cancel()
	s.handOver(ctx)
	if err := s.nats.ShutdownJetStream(); err != nil {
		return fmt.Errorf("stop JetStream: %w", err)
	}
	waitForRaft() // until then raft writes files
	if !safe() {
		return errors.Join(errors.New("the other voters are not complete any more"), s.startJetStream())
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

// raftStop is time for the raft groups to close their files. ShutdownJetStream does not wait for
// all of them.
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

// freeSpaceMin is the free disk space, in bytes, that JetStream needs to start again.
const freeSpaceMin = 4 << 20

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
	try := filepath.Join(s.options.DataDir, "room")
	err := os.WriteFile(try, make([]byte, freeSpaceMin), 0o600)
	if err := errors.Join(err, os.Remove(try)); err != nil {
		return err
	}
	return s.startJetStream()
}

// removeCopy removes the stream's messages and its raft log. The log's snapshot would say that the
// stream begins after the lost messages.
func (s *Server) removeCopy(stream, group string) error {
	if err := errors.Join(s.removeLogs(group), os.RemoveAll(s.messagesDir(stream))); err != nil {
		return fmt.Errorf("remove the copy of %s: %w", stream, err)
	}
	return nil
}

func (s *Server) messagesDir(stream string) string {
	return filepath.Join(s.options.DataDir, streamsDir, s.account(), "streams", stream, "msgs")
}

// LacksFiles reports whether this voter runs a copy of a stream, and one of its directories is gone.
// That is also so for a moment while the stream is deleted.
func (s *Server) LacksFiles(stream string) bool {
	group := s.detail(stream).RaftGroup
	return group != "" && slices.ContainsFunc([]string{s.logDir(group), s.messagesDir(stream)}, func(dir string) bool {
		_, err := os.Stat(dir)
		return errors.Is(err, fs.ErrNotExist)
	})
}
