package workload

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"sync"
	"syscall"

	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/standby"
)

// What says what the app is. It does not look at the machine.
func (w Workload) What() *standby.What {
	what := &standby.What{}
	switch d := w.def; w.body.(type) {
	case inGo:
		what.Kind = standby.InGo
	case project:
		what.Kind, what.Name = standby.Project, d.Compose
	case unit:
		what.Kind, what.Name = standby.Unit, d.Unit
	case command:
		what.Kind, what.Name = standby.Program, checkup.ProgramName(d.Command)
	}
	for _, ip := range w.def.FloatingIPs {
		what.Addresses = append(what.Addresses, ip.Address.Addr().String())
	}
	for _, m := range w.def.Mounts {
		what.Disks = append(what.Disks, standby.Disk{Device: m.Device, Path: m.Path})
	}
	for _, dir := range w.def.Data {
		what.Data = append(what.Data, string(dir))
	}
	return what
}

// Fingerprints returns what should be the same on all nodes of the app. The owner and the standbys call it
// every few seconds. It blocks if a disk hangs.
func (w Workload) Fingerprints(sums *FileSums) standby.Fingerprints {
	switch w.body.(type) {
	case command:
		return w.def.fileFingerprint(sums, "program", w.def.process().Program())
	case unit:
		return w.def.fileFingerprint(sums, "program", systemdunit.Program(w.def.Unit))
	case project:
		return w.def.projectFingerprints()
	}
	return nil
}

// fileFingerprint leaves out the files on the app's disks: only the owner sees them, and an open file would delay the unmount.
func (d Definition) fileFingerprint(sums *FileSums, name, path string) standby.Fingerprints {
	if path == "" || d.onDisk(path) {
		return nil
	}
	if sum := sums.Of(path); sum != "" {
		return standby.Fingerprints{{Name: name, Sum: sum}}
	}
	return nil
}

// FileSums hashes files, and reads a file again only if it has changed. The zero value is ready for any goroutine.
type FileSums struct {
	known sync.Map // path → fileSum
}

type fileSum struct {
	info os.FileInfo
	sum  string
}

// Of returns "" unless the path leads to a regular file that this process can read.
func (s *FileSums) Of(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if found, ok := s.known.Load(path); ok {
		if old := found.(fileSum); os.SameFile(old.info, info) && old.info.Size() == info.Size() && old.info.ModTime().Equal(info.ModTime()) {
			return old.sum
		}
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	hash := sha256.New()
	if _, err := io.Copy(hash, io.LimitReader(f, info.Size())); err != nil {
		return ""
	}
	sum := hex.EncodeToString(hash.Sum(nil)[:8])
	s.known.Store(path, fileSum{info, sum})
	return sum
}
