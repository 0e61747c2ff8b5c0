package natsd

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/minio/highwayhash"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/host/disk"
)

// Files are the files of JetStream. Change them only while JetStream is off.
type Files struct {
	DataDir  string
	Accounts cred.Identity
}

// LogDir returns the directory of a raft group.
func (f Files) LogDir(group string) string {
	return filepath.Join(f.DataDir, server.JetStreamStoreDir, f.Accounts.System, "_js_", group)
}

// MessagesDir returns the directory with the messages of a stream in the cluster's account.
func (f Files) MessagesDir(stream string) string {
	return filepath.Join(f.DataDir, server.JetStreamStoreDir, f.Accounts.Cluster, "streams", stream, "msgs")
}

// HasMessages reports whether MessagesDir has any.
func (f Files) HasMessages(stream string) bool {
	files, _ := os.ReadDir(f.MessagesDir(stream))
	return slices.ContainsFunc(files, func(f fs.DirEntry) bool {
		info, err := f.Info()
		return err == nil && filepath.Ext(f.Name()) == ".blk" && info.Size() > 0
	})
}

func (f Files) metaPeers() string { return filepath.Join(f.LogDir(MetaGroup), "peers.idx") }

func encodePeers(size int, ids []string) []byte {
	data := binary.LittleEndian.AppendUint32(nil, uint32(size))
	data = binary.LittleEndian.AppendUint32(data, uint32(len(ids)))
	return append(append(data, strings.Join(ids, "")...), 0, 0)
}

// SeedMeta writes the raft ids of the meta group's members, unless the server has such a list.
func (f Files) SeedMeta(ids []string) error {
	if !disk.Missing(f.metaPeers()) {
		return nil
	}
	if err := os.MkdirAll(f.LogDir(MetaGroup), 0o700); err != nil {
		return err
	}
	return cred.WriteSecret(f.metaPeers(), encodePeers(len(ids), ids))
}

// DamagedSnapshots returns the path of each snapshot whose checksum is wrong, with its raft group.
func (f Files) DamagedSnapshots() map[string]string {
	damaged := map[string]string{}
	files, _ := fs.Glob(os.DirFS(f.LogDir("")), "*/snapshots/snap.*[0-9]") // the pattern is valid
	for _, file := range files {
		group, _, _ := strings.Cut(file, "/")
		data, err := os.ReadFile(f.LogDir(file))
		key, end := sha256.Sum256([]byte(group)), len(data)-highwayhash.Size64
		if errors.Is(err, syscall.EIO) || err == nil && (end < 0 || highwayhash.Sum64(data[:end], key[:]) != binary.LittleEndian.Uint64(data[end:])) {
			damaged[f.LogDir(file)] = group
		}
	}
	return damaged
}

// The file with the last vote has a term and the id of a voter, 8 bytes each, and no checksum.
const (
	voteSize = 16
	termMax  = 1 << 48 // no cluster has that many elections
)

// ImpossibleVotes returns the paths of corrupt vote files. All voters would adopt a huge term from
// such a file, and could never elect a leader again.
func (f Files) ImpossibleVotes() (paths []string) {
	files, _ := fs.Glob(os.DirFS(f.LogDir("")), "*/tav.idx") // the pattern is valid
	for _, file := range files {
		vote, _ := os.ReadFile(f.LogDir(file)) // nats-server reports read errors itself
		if len(vote) > voteSize || len(vote) >= 8 && binary.LittleEndian.Uint64(vote) > termMax {
			paths = append(paths, f.LogDir(file))
		}
	}
	return paths
}

// RemoveLogs deletes the logs of these raft groups, and keeps all messages. It keeps the file with the last vote,
// so that the server never votes twice in one election. It removes the snapshots last, so that DamagedSnapshots
// finds the damage again after a crash.
//
// A leader with an empty meta log would make all servers delete all streams. So RemoveLogs first stores a false,
// huge size of that group, with which this server can never get a majority. The leader's log brings the true size back.
func (f Files) RemoveLogs(groups ...string) error {
	if slices.Contains(groups, MetaGroup) {
		if err := cred.WriteSecret(f.metaPeers(), encodePeers(math.MaxUint16, nil)); err != nil {
			return err
		}
	}
	for _, group := range groups {
		for _, dir := range []string{"msgs", "snapshots"} {
			if err := os.RemoveAll(filepath.Join(f.LogDir(group), dir)); err != nil {
				return err
			}
		}
	}
	return nil
}
