package storage

// The command's end of a backup. It fetches like a standby, but takes only an instant, and commits it without stamps.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// settleTime lies between two tries. Files count as busy for up to 7 s after their last write, as when the app has just stopped.
const settleTime = 3 * time.Second

// backup is one run of the command.
type backup struct {
	cluster string
	app     policy.App
	dir     backupDir

	// These are set when a node has agreed.
	lock   *os.File
	old    delivery // the note that the directory has had
	keeper *dircopy.Keeper
}

// BackUp makes a directory one instant of the copied data of an app's group. That instant is from after the call.
// After an error, the directory has the whole earlier backup, or no note.
func BackUp(ctx context.Context, cluster string, app policy.App, path string) (appdata.Backup, error) {
	dir, err := backupDirOf(path)
	if err != nil {
		return appdata.Backup{}, err
	}
	b := &backup{cluster: cluster, app: app, dir: dir}
	defer b.close()
	for try := 1; ; try++ {
		made, err := b.try(ctx)
		_, isBlurred := errors.AsType[dircopy.Blurred](err)
		switch {
		case err == nil:
			return made, nil
		case ctx.Err() != nil:
			return made, context.Cause(ctx)
		case !isBlurred:
			return made, err
		case try == triesMax:
			return made, fmt.Errorf("regent gets no instant of the data: %w. Or first stop the group, and all else that writes to its data", err)
		}
		async.Sleep(ctx, settleTime) // the next try fails if ctx has ended
	}
}

func (b *backup) close() {
	if b.keeper != nil {
		// A program that saves the directory would save old versions of large files too. The next backup tries again.
		_ = b.keeper.DropSpares(context.Background())
	}
	if b.lock != nil {
		disk.Unlock(b.lock)
	}
}

func (b *backup) try(ctx context.Context) (none appdata.Backup, _ error) {
	conn, group, err := ask(ctx, b.cluster, request{App: b.app, Errand: backupErrand, Dir: string(b.dir)})
	if err != nil {
		return none, err
	}
	defer func() { _ = conn.Close() }()
	if err := b.open(group.Dirs); err != nil {
		return none, err
	}
	fetched, err := b.keeper.Fetch(ctx, conn, b.request(group))
	if err != nil {
		return none, err
	}
	if _, err := exchange(conn, request{App: b.app}); err != nil {
		return none, err
	}
	note := delivery{Covers: group.Covers}
	note.Backup = appdata.Backup{Schema: appdata.BackupSchema, App: b.app, Time: fetched.Verdict.At.UTC(), Node: group.Node}
	for i, dir := range group.Dirs {
		m := fetched.Mirrors[i]
		// Files that were restored to here have new inodes, so the keeper takes them for foreign. The note knows better.
		if m.Foreign != "" && !b.old.Vouches(dir.Path, m.Before) {
			return none, b.dir.foreign(b.dir.join(dir.Path + "/" + m.Foreign))
		}
		note.Dirs = append(note.Dirs, appdata.BackupDir{GroupDir: dir, Tally: m.After})
	}
	return note.Backup, b.commit(ctx, fetched, note, namesOf(group.Names, fetched.Mirrors))
}

// open makes the directory ready, at the first try.
func (b *backup) open(group []appdata.GroupDir) (err error) {
	if b.keeper != nil {
		return nil
	}
	if err := os.MkdirAll(string(b.dir), 0o700); err != nil {
		return err
	}
	if b.lock, err = b.dir.lock(); err != nil {
		return err
	}
	if err := b.dir.distrust(); err != nil {
		return err
	}
	if b.old, err = b.dir.readNote(); err != nil {
		return err
	}
	if len(b.old.Dirs) > 0 && !b.old.IsOf(group) {
		return fmt.Errorf("%s has a backup of %s. Name another directory", b.dir, b.old.App)
	}
	var paths []string
	for _, dir := range group {
		paths = append(paths, dir.Path)
	}
	for _, dir := range b.old.Dirs {
		paths = append(paths, dir.Path)
	}
	if err := b.dir.claim(paths); err != nil {
		return err
	}
	work, err := b.dir.openWork()
	if err != nil {
		return err
	}
	b.keeper = dircopy.NewKeeper("backup", work)
	return nil
}

func (b *backup) request(group *groupOffer) dircopy.Request {
	// The directory of the backup hides the data, so its parents need no covers.
	r := dircopy.Request{Covers: make([]dircopy.Cover, len(group.Dirs))}
	for _, dir := range group.Dirs {
		r.Targets = append(r.Targets, dircopy.Target{Path: b.dir.join(dir.Path), NumericIDs: dir.NumericIDs, Mirror: true})
	}
	// A stopped group needs an instant too, because a person may work on its files.
	r.Wish = &dircopy.Wish{Within: policy.Duration(time.Millisecond), Waits: true}
	r.OnlyInstant = true
	r.Heard = func(v dircopy.Verdict) error {
		if v.At == 0 {
			return dircopy.Blurred{Why: v.Why}
		}
		return nil
	}
	return r
}

// findDropped returns the directories of the earlier backup that the data no longer has.
func (b *backup) findDropped(ctx context.Context, note delivery) (paths []string, _ error) {
	for _, old := range b.old.Dirs {
		path := b.dir.join(old.Path)
		isKept := func(dir appdata.BackupDir) bool { return appdata.Overlap(dir.Path, old.Path) }
		if slices.ContainsFunc(note.Dirs, isKept) || disk.Missing(path) {
			continue
		}
		found, err := dircopy.TallyOf(ctx, path)
		if err != nil {
			return nil, err
		}
		if found != old.Tally {
			return nil, fmt.Errorf("%s is no longer a part of the app's data, and has changed since the last backup. Move it away", path)
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// commit ignores Ctrl-C from the removal of the note on.
func (b *backup) commit(ctx context.Context, fetched *dircopy.Fetched, note delivery, names []byte) error {
	dropped, err := b.findDropped(ctx, note)
	if err != nil {
		return err
	}
	if err := b.dir.removeNote(); err != nil {
		return err
	}
	for _, path := range dropped {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	if err := fetched.Commit(dircopy.NoStamp, make([][]byte, len(note.Dirs))); err != nil {
		return err
	}
	return b.dir.writeNote(note, names)
}
