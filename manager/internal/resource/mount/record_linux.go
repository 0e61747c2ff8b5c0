package mount

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble/fault"
)

// recordsDir is in memory: it can't hang, and a reboot ends the records together with the mounts.
const recordsDir = "/run/regent-mounts"

// record says what a helper may have mounted. Keep the format stable: the next version of regent reads it too.
type record struct {
	GroupsFile string
	App        policy.App
	Volumes    []volume
	Holder     int    // the process ID of the helper
	Failure    string // why the last helper has given up
}

// path is the same for all runs of a node.
func (r record) path() string {
	node := sha256.Sum256([]byte(filepath.Dir(r.GroupsFile)))
	return fmt.Sprintf("%s/%x.%s", recordsDir, node[:8], r.App)
}

// recordFile has a line for each version of a record. The helper has a lock on it.
type recordFile struct{ *os.File }

func (f recordFile) write(r record) error { return json.NewEncoder(f).Encode(r) }

func (f recordFile) read() (last record) {
	for lines := json.NewDecoder(io.NewSectionReader(f, 0, math.MaxInt64)); ; {
		var r record
		if lines.Decode(&r) != nil {
			return last
		}
		last = r
	}
}

func readRecord(path string) (_ record, exists bool) {
	f, err := os.Open(path)
	if err != nil {
		return record{}, !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission)
	}
	defer func() { _ = f.Close() }()
	return recordFile{f}.read(), true
}

func records(fits func(record) bool) (all []record) {
	paths, _ := filepath.Glob(recordsDir + "/*")
	for _, path := range paths {
		if r, exists := readRecord(path); exists && fits(r) {
			all = append(all, r)
		}
	}
	return all
}

func anyRecord(record) bool { return true }

func recordsOf(run policy.Nonce) []record {
	return records(func(r record) bool { return filepath.Base(r.GroupsFile) == string(run) })
}

func heldVolumes() (all []volume) {
	for _, r := range records(func(r record) bool { return r.Failure == "" }) {
		all = append(all, r.Volumes...)
	}
	return all
}

// Holds reports whether a file lies on a disk that regent has mounted now.
func Holds(file string) bool {
	return slices.ContainsFunc(heldVolumes(), func(v volume) bool { return v.Contains(file) })
}

var errHangs = fault.Unmount.Mark(errors.New("the mount or the unmount of a disk hangs (see dmesg)"))

// leftover returns an error while the record exists.
func leftover(path string) error {
	if r, exists := readRecord(path); exists {
		return fault.Unmount.Mark(errors.New(cmp.Or(r.Failure, errHangs.Error())))
	}
	return nil
}

// finish waits for the helper of a record. If that one leaves the record behind, a new helper tries once more.
func finish(ctx context.Context, r record, log *slog.Logger) error {
	f, err := os.OpenFile(r.path(), os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return leftover(r.path())
	}
	defer func() { _ = f.Close() }()
	if now := (recordFile{f}).read(); now.GroupsFile == "" { // its node died before it could start a helper
		return os.Remove(r.path())
	} else if now.GroupsFile != r.GroupsFile { // a later run of the node has the disks
		return nil
	}
	for unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		if r.Holder > 0 {
			_ = unix.Kill(r.Holder, unix.SIGCONT) // somebody may have stopped it together with the node
		}
		if !async.Sleep(ctx, 2*time.Millisecond) {
			return errHangs
		}
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil || st.Nlink == 0 {
		return err
	}
	c, err := startHelper(f, log)
	if err != nil {
		return err
	}
	c.revoke()
	async.Receive(ctx, c.ended)
	return leftover(r.path())
}

func finishAll(ctx context.Context, all []record, log *slog.Logger) error {
	errs := make([]error, len(all))
	async.Each(all, func(i int, r record) { errs[i] = finish(ctx, r, log.With("app", string(r.App))) })
	return errors.Join(errs...)
}

// Pending reports whether a run of a node may still have a disk.
func Pending(run policy.Nonce) bool { return len(recordsOf(run)) > 0 }

// FinishRun returns nil when a dead node has no disk any more.
func FinishRun(ctx context.Context, run policy.Nonce, log *slog.Logger) error {
	return finishAll(ctx, recordsOf(run), log)
}

// FinishEarlierRuns removes the mounts of a node that boots, and has locked its data directory. It waits only
// for a while, because the cluster may need this node. Disks.Leftover has the result.
func FinishEarlierRuns(groupsDir string, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), retryMax)
	defer cancel()
	if err := finishAll(ctx, records(func(r record) bool { return filepath.Dir(r.GroupsFile) == groupsDir }), log); err != nil {
		log.Error("a disk is left from before the restart of this node", "err", err)
	}
}
