package datadir

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy"
)

// This file names a data directory, so that a node is still the same witness after a restart.

const (
	witnessFile = "witness"
	lineageFile = "witness.ids" // the node's name, its ID, and the ID of the original if the directory is a copy
)

// DiskID returns the ID of a directory that this process has locked. A copy of the directory has another ID, unless its
// whole disk and the node's name were cloned. If the ID can't be kept, each process has a new one. That is safe, but slow after a power cut.
func DiskID(dir, node string, log *slog.Logger) policy.DiskID {
	path := filepath.Join(dir, witnessFile)
	seed, err := os.ReadFile(path)
	if err != nil || len(seed) == 0 {
		seed = []byte(rand.Text() + "\n")
		keep(path, seed, log) // on the usual file systems, the sync also stores the name of a new file
	}
	sum := sha256.Sum256(fmt.Append(seed, disk.Inode(path), node))
	return policy.DiskID(fmt.Sprintf("%x", sum[:6]))
}

// OriginalDiskID returns the ID that the same node had in the directory of which dir is a copy, or "". id is the result of DiskID.
// The node must call OriginalDiskID at each boot, because the call leaves the note that a later copy needs.
func OriginalDiskID(dir, node string, id policy.DiskID, log *slog.Logger) (original policy.DiskID) {
	path := filepath.Join(dir, lineageFile)
	text, _ := os.ReadFile(path)
	switch last := strings.Fields(string(text)); {
	case len(last) < 2 || last[0] != node:
	case last[1] != string(id):
		original = policy.DiskID(last[1])
	case len(last) > 2:
		return policy.DiskID(last[2])
	default:
		return ""
	}
	keep(path, fmt.Appendln(nil, node, id, original), log) // without the note, a copy only waits longer
	return original
}

// keep only warns, because a node is safe without these files.
func keep(path string, content []byte, log *slog.Logger) {
	if err := disk.WriteSynced(path, content); err != nil {
		log.Warn("can't keep the ID of the data directory on disk: a failover may take longer after a restart", "err", err)
	}
}
