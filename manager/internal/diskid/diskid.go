// Package diskid names a data directory, so that a node is still the same witness after a restart.
package diskid

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/policy"
)

const fileName = "witness"

// Of returns the ID of a directory that this process has locked. A copy of the directory has another ID, unless its
// whole disk and the node's name were cloned. If the ID can't be kept, each process has a new one. That is safe, but slow after a power cut.
func Of(dir, node string) policy.DiskID {
	path := filepath.Join(dir, fileName)
	seed, err := os.ReadFile(path)
	if err != nil || len(seed) == 0 {
		seed = []byte(rand.Text() + "\n")
		_ = disk.WriteSynced(path, seed) // on the usual file systems, the sync also stores the name of a new file
	}
	sum := sha256.Sum256(fmt.Append(seed, disk.Inode(path), node))
	return policy.DiskID(fmt.Sprintf("%x", sum[:6]))
}
