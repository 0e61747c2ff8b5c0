package embedded

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/host/disk"
)

// ErrDataDirInUse means that another server or node uses the data directory.
var ErrDataDirInUse = errors.New("data directory is in use")

// ErrStillStopping comes with ErrDataDirInUse if the node that uses the directory was told to stop.
var ErrStillStopping = errors.New("is still stopping")

const stoppingMark = " stopping"

// LockDir locks dir, which must exist, until the returned file is closed or the process ends. The file
// holds the pid, only for the error that the next process prints.
func LockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, "lock")
	f, err := openLocked(path)
	switch {
	case errors.Is(err, errLocked):
		return nil, inUseError(path)
	case err != nil:
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	if f.Truncate(0) == nil {
		_, _ = f.WriteString(strconv.Itoa(os.Getpid())) // a full disk must not prevent the lock
	}
	return f, nil
}

// MarkStopping notes in a file from LockDir that this process will end soon.
func MarkStopping(lock *os.File) { _, _ = lock.WriteString(stoppingMark) }

// WasStopping reports whether the last process that has locked dir has called MarkStopping.
func WasStopping(dir string) bool {
	data, _ := os.ReadFile(filepath.Join(dir, "lock")) // the file is missing before the first start
	return strings.HasSuffix(string(data), stoppingMark)
}

func inUseError(lockPath string) error {
	inUse := fmt.Errorf("%w: %s", ErrDataDirInUse, filepath.Dir(lockPath))
	data, _ := os.ReadFile(lockPath)
	number, stopping := strings.CutSuffix(string(data), stoppingMark)
	switch pid, err := strconv.Atoi(number); {
	case err != nil:
		return inUse
	case stopping:
		return fmt.Errorf("%w: its predecessor (pid %d) %w", inUse, pid, ErrStillStopping)
	default:
		return fmt.Errorf("%w (by pid %d)", inUse, pid)
	}
}

// ErrModeChanged means that a data directory belongs to a server of another mode, name or cluster.
// JetStream would delete the streams of a standalone server that joins a cluster.
var ErrModeChanged = errors.New("data directory belongs to another server")

const (
	markerFile   = "server.json"
	markerFormat = 1
	diskIDFile   = "disk-id"
	streamsDir   = server.JetStreamStoreDir // JetStream creates it in the data directory
)

// marker says which server a data directory belongs to. It is written before the server first
// writes. Only the conversion of the first release's data changes it.
type marker struct {
	Format  int    `json:"format"`
	Mode    string `json:"mode"`
	Name    string `json:"name"`
	Cluster string `json:"cluster"`

	Identity string `json:"identity,omitempty"` // the accounts of the first release; see migrate.go
}

// fits reports whether a server with the wanted marker may use the data directory.
func (m marker) fits(want marker) bool {
	m.Identity = ""
	return m == want
}

func (o *Options) marker() marker {
	m := marker{Format: markerFormat, Mode: "standalone", Name: o.Name, Cluster: o.Authority.Cluster()}
	if o.clustered() {
		m.Mode = "clustered"
	}
	return m
}

func (m marker) String() string { return fmt.Sprintf("%s (%s, cluster %s)", m.Name, m.Mode, m.Cluster) }

// ensure writes the marker into a new data directory, or checks that an old one has the same marker.
func (m marker) ensure(dir string) error {
	path := filepath.Join(dir, markerFile)
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && disk.Missing(filepath.Join(dir, streamsDir)):
		return m.write(dir)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s holds JetStream data, but no %s that names its server", ErrModeChanged, dir, markerFile)
	case err != nil:
		return fmt.Errorf("read data directory: %w", err)
	}
	var found marker
	switch err := json.Unmarshal(data, &found); {
	case err != nil:
		return fmt.Errorf("%w: %s is damaged: %w", ErrModeChanged, path, err)
	case found.Format != m.Format && found.Identity == "":
		return fmt.Errorf("%w: %s has format %d, this version writes %d. Run regent backup with the old version, then regent restore with this one",
			ErrModeChanged, dir, found.Format, m.Format)
	case !found.fits(m):
		return fmt.Errorf("%w: %s holds the data of %s. A start as %s would lose that data. Run regent backup with the old configuration, then regent restore with an empty data directory",
			ErrModeChanged, dir, found, m)
	}
	return nil
}

// write returns when the marker would survive a power failure.
func (m marker) write(dir string) error {
	data, _ := json.Marshal(m) // can't fail
	if err := cred.WriteSecret(filepath.Join(dir, markerFile), append(data, '\n')); err != nil {
		return fmt.Errorf("mark data directory %s: %w", dir, err)
	}
	return nil
}

// readDiskSeed returns the random text that identifies the data in dir. A directory without JetStream's data gets
// a new text. The result is nil if the text can't be written: a full disk must not prevent the start.
func readDiskSeed(dir string) ([]byte, error) {
	path := filepath.Join(dir, diskIDFile)
	seed, err := os.ReadFile(path)
	if err != nil || disk.Missing(filepath.Join(dir, streamsDir)) {
		seed = []byte(rand.Text())
		if err := cred.WriteSecret(path, seed); err != nil {
			return nil, err
		}
	}
	return seed, nil
}

// DiskID returns an ID that changes whenever the server starts without its data. It is empty if unknown.
func (s *Server) DiskID() string {
	if s.diskSeed == nil {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(s.diskSeed)) // a damaged file still gives a valid host name
}

// HasCopy reports whether the server has messages of one of the cluster's streams on its disk. It needs no leader.
func (s *Server) HasCopy(stream string) bool { return s.files().HasMessages(stream) }

// RestoreMarker writes the marker file and the disk's ID again if somebody has removed them, maybe with the whole
// directory. The running server stores new data there, and its next start needs both.
func (s *Server) RestoreMarker() (removed bool, err error) {
	dir := s.options.DataDir
	if _, err = os.Stat(filepath.Join(dir, markerFile)); errors.Is(err, fs.ErrNotExist) {
		removed = true
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return removed, err
		}
		err = s.options.marker().write(dir)
	}
	if path := filepath.Join(dir, diskIDFile); err == nil && s.diskSeed != nil && disk.Missing(path) {
		err = cred.WriteSecret(path, s.diskSeed)
	}
	return removed, err
}

// SlowSync is TimeSync for a caller that only chooses timeouts. After a failure it returns 0.
func SlowSync(dir string, limit time.Duration) time.Duration {
	took, _ := TimeSync(dir, limit) // the node calls TimeSync at its boot too, and logs the error
	return took
}

// TimeSync detects a slow disk by timing up to five writes with fsync. If all five exceed the limit, it
// returns the shortest time. Otherwise it returns 0. The error is that of a sync.
func TimeSync(dir string, limit time.Duration) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, probeFile))
	if err != nil {
		return 0, nil // CheckDisk reports this error
	}
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
	var times []time.Duration
	for range 5 {
		begin := time.Now()
		if _, err := f.WriteString("\n"); err != nil {
			return 0, nil // and this one
		}
		if err := f.Sync(); err != nil || time.Since(begin) <= limit {
			return 0, err
		}
		times = append(times, time.Since(begin))
	}
	return slices.Min(times), nil
}
