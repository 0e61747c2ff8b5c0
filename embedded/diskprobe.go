package embedded

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/regent/regent/internal/host/disk"
)

const (
	probeFile = "probe"

	// A new file changes six blocks of an ext4, and its journal. Every few seconds, that would be a third
	// of all writes of an idle voter. Only a real write finds a user's full quota.
	probeEvery = 10 * time.Minute
)

// CheckDisk reports whether the server can create a file in its data directory. Otherwise an unwritable directory would
// show only at the next election, when the vote needs a new file.
// While the directory looks well, CheckDisk really writes only every ten minutes.
func (s *Server) CheckDisk() error {
	last := s.probed.Load()
	if last != nil && time.Since(*last) < probeEvery && looksWell(s.options.DataDir) {
		return nil
	}
	if err := s.tryWrite(probeFile, 1); err != nil {
		s.probed.Store(nil)
		return err
	}
	s.probed.Store(new(time.Now()))
	return nil
}

// looksWell changes nothing on the disk. A doubt costs only a real write.
func looksWell(dir string) bool {
	if !mayCreateIn(dir) || !disk.Missing(filepath.Join(dir, probeFile)) {
		return false
	}
	// A file system that has stopped after an error can keep its rights, but it opens no file for writing.
	f, err := os.OpenFile(filepath.Join(dir, markerFile), os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	_, err = f.Write(nil) // it hangs like a real write while the file system is frozen
	closeErr := f.Close()
	return err == nil && closeErr == nil
}

func (s *Server) tryWrite(name string, size int) error {
	path := filepath.Join(s.options.DataDir, name)
	unwritten := os.WriteFile(path, make([]byte, size), 0o600)
	unremoved := os.Remove(path) // a failed write may have left a part of the file
	return cmp.Or(unwritten, unremoved)
}
