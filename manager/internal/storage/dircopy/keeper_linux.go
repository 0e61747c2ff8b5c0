package dircopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy"
)

// The files in a keeper's directory, besides its lists.
const (
	targetsFile  = "targets.json"  // the paths that may have a work directory
	journalFile  = "commit.json"   // exists while a commit is under way
	asideFile    = "aside.json"    // the directories with files that were set aside
	freshFile    = "fresh.json"    // those of them that have only the files of a fresh package
	databaseFile = "database.json" // see NoteDatabase
)

// Keeper is the standby's end for one app. Only NoteLeftOut may be called while another method runs.
type Keeper struct {
	OnAside func() // is called when a commit begins to set files aside; it must not block

	app      policy.App
	stateDir string
	busy     chan struct{} // full while a call works; on a hanging disk, that outlasts the call
	noting   sync.Mutex    // for NoteLeftOut

	fetched   *Fetched          // what Commit may still use
	committed []change          // since the last Tidy
	clean     bool              // there is nothing to tidy
	ledgers   map[string]ledger // by the path of the target

	patience  time.Duration
	spareLife time.Duration
	interrupt func() error // lets a test end a commit between any two steps
}

// NewKeeper does no I/O. stateDir is a directory for this keeper alone, which it makes when it needs it.
func NewKeeper(app policy.App, stateDir string) *Keeper {
	return &Keeper{
		app: app, stateDir: stateDir, busy: make(chan struct{}, 1), ledgers: map[string]ledger{},
		patience: patience, spareLife: spareLife, interrupt: func() error { return nil }, OnAside: func() {},
	}
}

func (k *Keeper) file(name string) string { return filepath.Join(k.stateDir, name) }

// alone runs work after all earlier work. It returns when ctx ends, even if the disk hangs.
func (k *Keeper) alone(ctx context.Context, work func() error) error {
	if !async.Send(ctx, k.busy, struct{}{}) {
		return context.Cause(ctx)
	}
	return abandonable(ctx, func() error {
		defer func() { <-k.busy }()
		return work()
	})
}

func save[T []string | [][]string | journal | Database](path string, value T) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return disk.Replace(path, text)
}

func (k *Keeper) paths(name string) []string { return readPaths(k.file(name)) }

// readPaths reads a file with paths. If it is damaged, directories are forgotten, but none is harmed.
func readPaths(file string) (all []string) {
	_, _ = disk.ReadJSON(file, &all)
	return all
}

// NoteDatabase remembers the database in a blurred copy for the next boot, because FindDatabase knows only some formats.
// The zero value removes the note.
func (k *Keeper) NoteDatabase(db Database) error {
	switch db {
	case k.NotedDatabase():
		return nil
	case Database{}:
		return os.Remove(k.file(databaseFile))
	}
	return save(k.file(databaseFile), db)
}

// NotedDatabase returns what NoteDatabase has got last.
func (k *Keeper) NotedDatabase() (db Database) {
	_, _ = disk.ReadJSON(k.file(databaseFile), &db) // the next copy repairs it
	return db
}

// register notes a target before anything is made for it.
func (k *Keeper) register(path string) error {
	all := k.paths(targetsFile)
	if slices.Contains(all, path) {
		return nil
	}
	if err := os.MkdirAll(k.stateDir, 0o700); err != nil {
		return err
	}
	if err := disk.SyncDir(filepath.Dir(k.stateDir)); err != nil {
		return err
	}
	return save(k.file(targetsFile), append(all, path))
}

// Recover completes a commit that was cut short.
func (k *Keeper) Recover() error {
	if disk.Missing(k.file(journalFile)) {
		return nil
	}
	return k.alone(context.Background(), k.recover)
}

// Tidy does the slow rest after a Commit, or after a Fetch without one.
func (k *Keeper) Tidy(ctx context.Context) error {
	return k.alone(ctx, func() error {
		if err := k.recover(); err != nil {
			return err
		}
		return k.tidy(ctx, true)
	})
}

// DropSpares frees the room that only further copies would use.
func (k *Keeper) DropSpares(ctx context.Context) error {
	return k.alone(ctx, func() error {
		if err := k.recover(); err != nil {
			return err
		}
		return k.tidy(ctx, false)
	})
}

// Settle hands the targets over to the app. It completes a commit, and removes the work directories.
// After [ErrUnsettled], the app may start.
func (k *Keeper) Settle(ctx context.Context) error {
	if disk.Missing(k.stateDir) {
		return nil
	}
	return k.alone(ctx, func() error {
		if err := k.recover(); err != nil {
			return err
		}
		k.committed = nil // their records are of no more use
		if err := k.tidy(ctx, false); err != nil {
			return err
		}
		var unsettled error
		for _, path := range k.paths(targetsFile) {
			l := k.listsOf(path)
			if disk.Missing(string(l.record)) {
				continue
			}
			if err := os.Rename(string(l.record), string(l.former)); err != nil {
				unsettled = err
			} else if err := disk.SyncDir(k.stateDir); err != nil {
				unsettled = err
			}
		}
		if unsettled != nil {
			return fmt.Errorf("%w: %w", ErrUnsettled, unsettled)
		}
		return nil
	})
}

func (k *Keeper) tidy(ctx context.Context, keepSpares bool) error {
	k.fetched = nil
	if !keepSpares {
		clear(k.ledgers)
	}
	if k.clean && keepSpares {
		return nil
	}
	for _, path := range k.paths(targetsFile) {
		if err := k.tidyTarget(ctx, path, keepSpares); err != nil {
			return about(path, err)
		}
	}
	k.committed, k.clean = nil, true
	return nil
}

func (k *Keeper) tidyTarget(ctx context.Context, path string, keepSpares bool) error {
	_ = os.Remove(string(k.listsOf(path).plan)) // a commit leaves none
	s, err := k.openSite(path, nil)
	if err != nil {
		return nil // it may be a target no more; otherwise Fetch says what is wrong
	}
	defer s.close()
	var done change
	if i := slices.IndexFunc(k.committed, func(c change) bool { return c.Path == path }); i >= 0 {
		done = k.committed[i]
	}
	if !done.Files {
		s.ledger.check(&s.target)
	}
	spares := tree{root: noDir}
	defer spares.close()
	for _, inside := range []bool{false, true} {
		err := s.findWork(inside, false)
		if isGone(err) || errors.Is(err, os.ErrPermission) {
			continue
		}
		if err != nil {
			return err
		}
		if !keepSpares || unlessGone(k.sortSpares(ctx, s, done)) != nil && ctx.Err() == nil {
			if err := s.removeSpares(ctx); err != nil {
				return err
			}
		}
		if err := s.clearWork(ctx); err != nil {
			return err
		}
		if root, err := s.hold(s.work.sub(spareName)); err == nil {
			spares.root = root
		}
	}
	s.ledger.settle(&s.target, &spares, done.Files, k.spareLife)
	if !done.Files {
		return nil
	}
	if err := s.completeRecord(ctx, done); err != nil {
		return err
	}
	return s.record.rebase()
}

// sortSpares keeps what may save the next copy work. After an error, no spare may stay.
func (k *Keeper) sortSpares(ctx context.Context, s *site, done change) error {
	if k.committed == nil {
		if err := s.work.removeAll(ctx, basisName); err != nil { // a file that is linked from there would not be saved
			return err
		}
		return s.saveFetched(ctx)
	}
	if done.Path == "" || !s.hasRoomForSpares() {
		return errNoSpare
	}
	if done.Files && done.Inside == s.inside {
		if err := s.saveReplaced(ctx); err != nil {
			return err
		}
	}
	return s.pruneSpares(ctx, k.spareLife)
}

// completeRecord notes the ctimes that the commit and the tidying have caused. Otherwise the next copy compares these files.
func (s *site) completeRecord(ctx context.Context, c change) error {
	if err := s.target.root.setTime(c.TopTime); err != nil {
		return err
	}
	return s.record.update(true, func(e *entry) error {
		if e.step != place {
			return nil
		}
		*e = e.committed()
		now, err := s.target.stat(e.path)
		if e.path == top {
			now, err = topVersion(s.target.root)
		}
		if err == nil && now.sameAccess(e.ours) && (now.isDir() || now.sameFile(e.ours)) {
			e.ours = now
		}
		return ctx.Err()
	})
}
