package embedded

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// WhyIncomplete says why this voter's own copies of the cluster's streams are incomplete. It
// returns "" if they are complete, and for a standalone server. It ignores streams of apps, because
// an app must not be able to stop a voter from repairing the records.
//
// A voter that comes back fetches the missed data from the leader. Until it has finished, its vote
// counts but its copy does not. If the other voters are lost now, there is no leader until one of
// them returns. So ask each voter before you stop another one.
//
// The leader can't answer this question. It calls a replica current as soon as the replica has the
// log, even if the data that the log refers to is missing. If the leader is lost while a voter
// fetches, the voter tries again only after 5 s.
func (s *Server) WhyIncomplete() string {
	if !s.options.clustered() {
		return ""
	}
	if !s.nats.JetStreamEnabled() {
		return "JetStream is off: is the disk full, or can it not be written?"
	}
	health := s.nats.Healthz(&server.HealthzOptions{Details: true})
	for _, e := range health.Errors {
		switch e.Type {
		case server.HealthzErrorStream:
			if e.Account != s.account() {
				continue
			}
			_, why, _ := strings.Cut(e.Error, "is not current: ")
			return e.Stream + ": " + why
		case server.HealthzErrorJetStream, server.HealthzErrorConn, server.HealthzErrorAccount:
			return e.Error
		}
	}
	return ""
}

// CheckDisk creates a file in the data directory, and removes it. A voter needs a new file for each
// vote, so an election would be the first to notice that the directory can't be written.
func (s *Server) CheckDisk() error {
	path := filepath.Join(s.options.DataDir, "probe")
	return cmp.Or(os.WriteFile(path, []byte{'\n'}, 0o600), os.Remove(path))
}
