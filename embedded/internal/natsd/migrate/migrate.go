// Package migrate converts the JetStream files of a voter of the first release.
//
// That release named its two NATS accounts after the cookie, and kept the streams of apps in the cluster's
// account. JetStream knows an account only by the name of a directory, and by that name in the meta group's
// list of streams. So the conversion renames directories and rewrites that list. It copies no message.
//
// Every raft entry keeps its index and its term, and all voters rewrite an entry in the same way. So each voter
// converts its own files, at any time, and raft treats it as a voter that was down.
package migrate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/node"
)

// Imported is the app whose account gets the streams that belong neither to regent nor to an app.
const Imported = "imported"

// Store is JetStream's directory in the data directory of a voter. No server may run on it.
type Store struct {
	Dir      string
	Cluster  string
	From, To cred.Identity
}

// Generation names the data of one release in a Store. Version 0.1.0 ignored the data of the first release
// and began a new bucket, so a Store may have both.
type Generation int

// The results of Newest.
const (
	OnlyFirst  Generation = iota // nothing would be lost by Convert
	OnlyLater                    // there is nothing to convert
	FirstNewer                   // both exist, and the first release has written last
	LaterNewer                   // both exist, and a later release has written last
)

// Newest says whose records the store has. Don't call it after Convert has begun.
func (s Store) Newest() Generation {
	first, later := s.streamDir(s.From.Cluster, s.bucket()), s.streamDir(s.To.Cluster, s.bucket())
	switch {
	case disk.Missing(later) || first == later:
		return OnlyFirst
	case disk.Missing(first):
		return OnlyLater
	case lastWrite(first) > lastWrite(later):
		return FirstNewer
	}
	return LaterNewer
}

// Convert gives all streams and raft logs to the present accounts, and returns the streams that went to
// Imported. After an error or a crash, call it again: it skips what is done.
func (s Store) Convert() (imported []string, _ error) {
	from, to := filepath.Join(s.Dir, s.From.System), filepath.Join(s.Dir, s.To.System)
	if !disk.Missing(from) && from != to {
		// A start of 0.1.0 that never got a bucket has left an empty raft log here.
		if err := os.RemoveAll(to); err != nil {
			return nil, err
		}
		if err := move(from, to); err != nil {
			return nil, err
		}
	}
	if err := s.convertMetaGroup(filepath.Join(to, "_js_", metaGroup)); err != nil {
		return nil, err
	}
	streams, err := os.ReadDir(s.streamDir(s.From.Cluster, ""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, stream := range streams {
		name, account := stream.Name(), s.accountOf(stream.Name())
		if account == s.To.AppAccount(Imported) {
			imported = append(imported, name)
		}
		if account != s.From.Cluster {
			if err := move(s.streamDir(s.From.Cluster, name), s.streamDir(account, name)); err != nil {
				return nil, err
			}
		}
	}
	_ = os.Remove(s.streamDir(s.From.Cluster, "")) // these two are removed only if they are empty
	_ = os.Remove(filepath.Join(s.Dir, s.From.Cluster))
	return imported, nil
}

// accountOf returns the account that gets a stream. It looks only at the name, because all voters must get
// the same result. No other stream may stay in the cluster's account: the nodes would remove it there.
func (s Store) accountOf(stream string) string {
	if stream == s.bucket() || stream == "regent_"+s.Cluster+"_events" {
		return s.To.Cluster
	}
	for _, kind := range []string{"", "KV_", "OBJ_"} {
		token, ok := strings.CutPrefix(stream, kind+"regent_"+s.Cluster+"_app_")
		if app, err := node.Untoken(token); ok && err == nil && app != "" {
			return s.To.AppAccount(app)
		}
	}
	return s.To.AppAccount(Imported)
}

func (s Store) bucket() string { return "KV_regent_" + s.Cluster }

func (s Store) streamDir(account, stream string) string {
	return filepath.Join(s.Dir, account, "streams", stream)
}

// move renames a directory, and returns when that is safely on the disk.
func move(from, to string) error {
	parent := filepath.Dir(to)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	// The two directories above may be new too.
	if err := syncDirs(filepath.Dir(parent), filepath.Dir(filepath.Dir(parent))); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncDirs(parent, filepath.Dir(from))
}

func syncDirs(dirs ...string) error {
	for _, dir := range dirs {
		if err := disk.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
