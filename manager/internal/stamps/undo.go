package stamps

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/policy/stamp"
	"github.com/regent/regent/policy"
)

// Has an app that has failed changed its data? The file system knows when each file was last changed, and no program can set that
// time. So a start only lists the top directory, whose own time the stamps change. In case of doubt, the data has changed.

// baseline is a directory before the first start of a claim.
type baseline struct {
	stamp.Before
	names   [sha256.Size]byte
	stamped time.Time // by the clock of the file system
	taken   time.Time
}

// noteBaseline follows the stamp of a start.
func (o *owner) noteBaseline(dir *opened, before stamp.Before) {
	_ = orAsOwner(dir.info, func() error { // without a baseline, nothing is undone
		info, err := dir.root.Lstat(dir.file)
		if err != nil {
			return err
		}
		names, err := dir.hashNames()
		if err == nil {
			o.baselines[dir.Name] = baseline{before, names, changeTime(info), time.Now()}
		}
		return err
	})
}

// namesMax keeps a large directory from delaying a failover.
const namesMax = 100_000

func (o *opened) hashNames() (none [sha256.Size]byte, _ error) {
	dir, err := o.root.Open(".")
	if err != nil {
		return none, err
	}
	defer func() { _ = dir.Close() }()
	names, err := dir.Readdirnames(namesMax)
	if err != nil && err != io.EOF {
		return none, err
	} else if len(names) == namesMax {
		return none, errors.New("too many files")
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isData(name) })
	slices.Sort(names)
	return sha256.Sum256([]byte(strings.Join(names, "/"))), nil
}

var errChanged = errors.New("the data has changed")

// checkUnchanged reads the times of all files.
func (o *opened) checkUnchanged(ctx context.Context, b baseline) error {
	now := time.Now()
	setBack := now.Sub(b.taken) - now.Round(0).Sub(b.taken.Round(0))
	if setBack > time.Millisecond { // a later change may have an earlier time
		b.stamped = b.stamped.Add(-setBack)
	}
	if names, err := o.hashNames(); err != nil {
		return err
	} else if names != b.names {
		return errChanged
	}
	return fs.WalkDir(o.root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case !isData(path) && entry.IsDir():
			return fs.SkipDir
		case !isData(path):
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return err
		} else if !changeTime(info).Before(b.stamped) {
			return errChanged
		}
		return ctx.Err()
	})
}

// UndoFailedStart makes the copies count again, if the app has changed nothing since this node claimed it. Call it while the
// app has failed here. It needs no claim, because it changes only a record that is still this node's.
func (st *Stamper) UndoFailedStart(ctx context.Context, app policy.App, dirs []Dir) {
	found, ok := st.owners.Load(app)
	if !ok {
		return
	}
	o := found.(*owner)
	_ = o.inTurn(ctx, func(ctx context.Context) error { // the log has the result
		if o.runs.Load() || len(o.baselines) == 0 {
			return nil
		}
		switch err := o.undo(ctx, dirs); {
		case errors.Is(err, errStore):
			return nil // the next call tries again
		case err != nil:
			o.Log.Info("the app has failed, and earlier copies of its data stay outdated", "app", string(app), "cause", err)
		default:
			o.Log.Info("the app has failed without a change of its data, so earlier copies count again", "app", string(app))
		}
		clear(o.baselines)
		return nil
	})
}

func (o *owner) undo(ctx context.Context, dirs []Dir) error {
	before := map[string]stamp.Before{}
	for _, d := range dirs {
		b, ok := o.baselines[d.Name]
		if !ok {
			continue
		}
		dir := d.open(ctx, o.app)
		defer dir.close()
		if !dir.Stamp.SameOwner(o.written[d.Name].Stamp) {
			return errChanged
		}
		if err := orAsOwner(dir.info, func() error { return dir.checkUnchanged(ctx, b) }); err != nil {
			return err
		}
		before[d.Name] = b.Before
	}
	stored, err := o.read(ctx, o.app)
	if err != nil {
		return err
	}
	sameStart := func(a, b stamp.Entry) bool { return a.SameOwner(b.Stamp) && a.Start == b.Start }
	if stored.Accepted != "" || !maps.EqualFunc(stored.Dirs, o.written, sameStart) {
		return errors.New("the record has changed")
	}
	o.epoch = 0 // the next start must read the record
	_, err = o.write(ctx, stamp.Undo(stored.Record, before), stored.Rev)
	return err
}
