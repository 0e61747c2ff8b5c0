package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ErrModeChanged is wrapped when a data directory belongs to a server of another mode, name or
// cluster, or has a format that this version does not know. To move the data, make a backup with
// the old configuration and restore it into an empty directory.
var ErrModeChanged = errors.New("data directory belongs to another server")

const (
	markerFile   = "server.json"
	markerFormat = 1
	streamsDir   = "jetstream" // JetStream creates it in the data directory
)

// Modes of a data directory.
const (
	standalone = "standalone"
	clustered  = "clustered"
)

// marker says which server a data directory belongs to. It is written before the server first
// writes, and it never changes.
type marker struct {
	Format  int    `json:"format"`
	Mode    string `json:"mode"`
	Name    string `json:"name"`
	Cluster string `json:"cluster"`
}

func (o *Options) marker() marker {
	m := marker{Format: markerFormat, Mode: standalone, Name: o.Name, Cluster: o.Authority.Cluster()}
	if o.clustered() {
		m.Mode = clustered
	}
	return m
}

// readMarker returns nil for a directory without data.
func readMarker(dir string) (*marker, error) {
	data, err := os.ReadFile(filepath.Join(dir, markerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, refuseUnmarked(dir)
	}
	if err != nil {
		return nil, err
	}
	var m marker
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, fmt.Errorf("%w: %s is damaged: %w", ErrModeChanged, filepath.Join(dir, markerFile), err)
	}
	return &m, nil
}

func refuseUnmarked(dir string) error {
	_, err := os.Stat(filepath.Join(dir, streamsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%w: %s holds JetStream data, but no %s says whose", ErrModeChanged, dir, markerFile)
}

// RestoreMarker writes the marker file again if somebody has deleted it, maybe with the whole
// directory. The running server continues and stores new data, but its next start would refuse data
// without a marker. removed reports that the file was gone. Data that was stored before and deleted
// is lost.
func (s *Server) RestoreMarker() (removed bool, err error) {
	_, err = os.Stat(filepath.Join(s.options.DataDir, markerFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if err := os.MkdirAll(s.options.DataDir, 0o700); err != nil {
		return true, err
	}
	m := s.options.marker()
	return true, m.write(s.options.DataDir)
}

// fits returns an error if the data of m can't be used as data of want.
func (m *marker) fits(want marker, dir string) error {
	if *m == want {
		return nil
	}
	if m.Format != want.Format {
		return fmt.Errorf("%w: %s has format %d, this version writes %d; run backup with the old version and restore with this one", ErrModeChanged, dir, m.Format, want.Format)
	}
	return fmt.Errorf("%w: %s holds the data of %s; it would be lost as %s: run backup with the old configuration, then restore into an empty directory", ErrModeChanged, dir, m, &want)
}

func (m *marker) String() string {
	return fmt.Sprintf("%s (%s, cluster %s)", m.Name, m.Mode, m.Cluster)
}

// write writes the marker and syncs it, before the server writes any data.
func (m *marker) write(dir string) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return writeSynced(filepath.Join(dir, markerFile), append(data, '\n'))
}

func writeSynced(path string, data []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
