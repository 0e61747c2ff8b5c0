package storage

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Has an app that has failed changed its data? The file system knows when each file was last changed, and no program can set that
// time. So a start only lists the top directory, whose own time the stamps change. In case of doubt, the data has changed.

// baseline is a directory before the first start of a claim.
type baseline struct {
	appdata.Before
	dir     Dir
	names   [sha256.Size]byte
	stamped time.Time // by the clock of the file system
	taken   time.Time
}

// noteBaseline follows the stamp of a start.
func (o *owner) noteBaseline(d Dir, dir *opened, before appdata.Before) {
	err := orAsOwner(dir.info, func() error {
		info, err := dir.root.Lstat(dir.file)
		if err != nil {
			return err
		}
		names, err := dir.hashNames(d.Except)
		if err == nil {
			o.baselines[dir.Name] = baseline{before, d, names, changeTime(info), time.Now()}
		}
		return err
	})
	o.kept = o.kept || err != nil
}

// namesMax keeps a large directory from delaying a failover.
const namesMax = 100_000

func (o *opened) hashNames(except appdata.Except) (none [sha256.Size]byte, _ error) {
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
	names = slices.DeleteFunc(names, func(name string) bool { return !appdata.IsData(name) || o.leavesOut(except, name) })
	slices.Sort(names)
	return sha256.Sum256([]byte(strings.Join(names, "/"))), nil
}

// leavesOut reads the kind of a file only if that matters, because a start waits for it.
func (o *opened) leavesOut(except appdata.Except, name string) bool {
	asFile := except.LeavesOut(name, false)
	if asFile == except.LeavesOut(name, true) {
		return asFile
	}
	info, err := o.root.Lstat(name)
	return err == nil && except.LeavesOut(name, info.IsDir())
}

var errChanged = errors.New("the data has changed")

// checkUnchanged reads the times of all files.
func (o *opened) checkUnchanged(ctx context.Context, b baseline) error {
	now := time.Now()
	setBack := now.Sub(b.taken) - now.Round(0).Sub(b.taken.Round(0))
	if setBack > time.Millisecond { // a later change may have an earlier time
		b.stamped = b.stamped.Add(-setBack)
	}
	if names, err := o.hashNames(b.dir.Except); err != nil {
		return err
	} else if names != b.names {
		return errChanged
	}
	return fs.WalkDir(o.root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		switch isCopied := appdata.IsData(path) && !b.dir.Except.LeavesOut(path, entry.IsDir()); {
		case !isCopied && entry.IsDir():
			return fs.SkipDir
		case !isCopied:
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

// provenAfter is how long an app must have run before its start is no longer undone.
const provenAfter = time.Minute

// keepStart ends the chance of an undo. It needs the turn.
func (o *owner) keepStart() {
	o.kept = o.kept || len(o.baselines) > 0
	clear(o.baselines)
}

// UndoFailedStart makes the copies count again, if no app of a group has changed anything since this node claimed it. Call it while the
// group has failed here. It needs no claim, because it changes only records that are still this node's.
func (st *Stamper) UndoFailedStart(ctx context.Context, group []policy.App) {
	var owners []*owner
	var changed error
	for _, app := range group {
		if found, ok := st.owners.Load(app); ok {
			o := found.(*owner)
			owners = append(owners, o)
			err := o.inTurn(ctx, o.checkUnchanged)
			changed = cmp.Or(changed, err)
		}
	}
	if errors.Is(changed, errRuns) {
		return
	}
	for _, o := range owners {
		_ = o.inTurn(ctx, func(ctx context.Context) error { // the log has the result
			o.conclude(ctx, changed)
			return nil
		})
	}
}

var errRuns = errors.New("the app runs again")

func (o *owner) checkUnchanged(ctx context.Context) error {
	if o.runs.Load() {
		return errRuns
	}
	o.checked = true
	if o.kept && o.IsLastOwner(o.app) {
		return errChanged
	}
	for name, b := range o.baselines {
		dir := b.dir.open(ctx, o.app)
		defer dir.close()
		if !dir.Stamp.SameOwner(o.written[name].Stamp) {
			return errChanged
		}
		if err := orAsOwner(dir.info, func() error { return dir.checkUnchanged(ctx, b) }); err != nil {
			return err
		}
	}
	return nil
}

// conclude undoes the start, unless err speaks against that.
func (o *owner) conclude(ctx context.Context, err error) {
	if !o.checked || len(o.baselines) == 0 {
		return
	}
	if err == nil {
		err = o.undo(ctx)
	}
	switch {
	case errors.Is(err, errStore): // the next call tries again
	case err != nil:
		o.Log.Info("the app has failed, and earlier copies of its data stay outdated", "app", string(o.app), "cause", err)
		o.keepStart()
	default:
		o.Log.Info("the app has failed without a change of its data, so earlier copies count again", "app", string(o.app))
		clear(o.baselines)
	}
}

func (o *owner) undo(ctx context.Context) error {
	before := map[string]appdata.Before{}
	for name, b := range o.baselines {
		before[name] = b.Before
	}
	stored, err := o.read(ctx, o.app)
	if err != nil {
		return err
	}
	if !appdata.EndsWith(stored.Record, o.written) {
		return errors.New("the record has changed")
	}
	o.epoch = 0 // the next start must read the record
	_, err = o.write(ctx, appdata.Undo(stored.Record, before), stored.Rev)
	return err
}
