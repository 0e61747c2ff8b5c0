package dircopy

// A commit has happened once its journal is on the disk. Each later step can be repeated after a crash.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/disk"
)

type journal struct {
	StampName string    `json:"stamp_name"`
	Time      time.Time `json:"time"`
	Changes   []change  `json:"changes"`
}

// change is the part of a commit for one target.
type change struct {
	Path    string `json:"path"`
	Inode   int64  `json:"-"`      // of the target; some file systems give it another after a boot
	Files   bool   `json:"files"`  // more than the stamp changes
	Inside  bool   `json:"inside"` // the work directory is in the target
	Stamped bool   `json:"stamped"`
	TopTime int64  `json:"top_time"`
	Fresh   bool   `json:"fresh,omitempty"` // see appdata.Aside.IsFresh
}

func (j journal) nextStamp() string { return j.StampName + ".next" }

// Commit turns all targets into the new copy, each with its stamp, or without one for nil.
// If it is cut short, all targets have the old copy, or Recover gives all the new one. A half changed target has no stamp.
func (f *Fetched) Commit(stampName string, stamps [][]byte) error {
	k := f.keeper
	return orFull(k.alone(context.Background(), func() error {
		if k.fetched != f {
			return errors.New("the fetched copy is no longer there")
		}
		if len(stamps) != len(f.changes) {
			return fmt.Errorf("%d stamps don't fit %d directories", len(stamps), len(f.changes))
		}
		k.fetched = nil
		return k.commit(journal{StampName: stampName, Time: time.Now(), Changes: f.changes}, stamps)
	}))
}

// FindObstacle returns the error with which a Commit with [NoStamp] would fail before it changes anything.
func (f *Fetched) FindObstacle() error {
	k := f.keeper
	j := journal{StampName: NoStamp, Time: time.Now(), Changes: f.changes}
	return orFull(k.alone(context.Background(), func() error {
		for _, c := range j.Changes {
			if err := k.at(c, func(s *site) error { return s.prepareStamp(j, c, nil) }); err != nil {
				return err
			}
		}
		return nil
	}))
}

func (k *Keeper) commit(j journal, stamps [][]byte) error {
	oneStep := len(j.Changes) == 1 && !j.Changes[0].Files
	for i, c := range j.Changes {
		j.Changes[i].Stamped = stamps[i] != nil
		err := k.at(c, func(s *site) error {
			s.ledger.check(&s.target)
			if err := s.prepareStamp(j, c, stamps[i]); err != nil || oneStep {
				return err
			}
			return s.target.root.sync()
		})
		if err != nil {
			return err
		}
	}
	if oneStep {
		return k.carryOut(j)
	}
	if err := save(k.file(journalFile), j); err != nil {
		return err
	}
	if err := k.carryOut(j); err != nil {
		return err
	}
	return k.dropJournal()
}

func (k *Keeper) recover() error {
	var j journal
	found, err := disk.ReadJSON(k.file(journalFile), &j)
	if err == nil && !found {
		return nil
	}
	if err == nil {
		err = k.carryOut(j)
	}
	if err != nil && j.StampName == NoStamp { // nothing else keeps an app from half of these files
		return fmt.Errorf("the last restore can't be completed: %w. Fix that first", err)
	}
	if err != nil {
		return fmt.Errorf("the last copy can't be completed: %w. Fix that, or give the copy up by removing %s", err, k.file(journalFile))
	}
	return k.dropJournal()
}

func (k *Keeper) dropJournal() error {
	if err := k.interrupt(); err != nil {
		return err
	}
	if err := os.Remove(k.file(journalFile)); err != nil {
		return err
	}
	return disk.SyncDir(k.stateDir)
}

// at does one step in a target.
func (k *Keeper) at(c change, do func(*site) error) error {
	if err := k.interrupt(); err != nil {
		return err
	}
	s, err := k.openSite(c.Path, nil)
	if err != nil {
		return about(c.Path, err)
	}
	defer s.close()
	return about(c.Path, do(s))
}

func (k *Keeper) carryOut(j journal) error {
	for _, c := range j.Changes {
		if !c.Files || disk.Missing(string(k.listsOf(c.Path).plan)) {
			continue
		}
		if err := k.at(c, func(s *site) error { return k.replaceFiles(s, j, c) }); err != nil {
			return err
		}
	}
	for _, c := range j.Changes {
		if err := k.at(c, func(s *site) error { return s.placeStamp(j, c) }); err != nil {
			return err
		}
	}
	k.committed = j.Changes
	return nil
}

// prepareStamp writes the stamp under another name, while a failure still leaves the old copy whole.
func (s *site) prepareStamp(j journal, c change, text []byte) error {
	root := s.target.root
	v, err := root.stat("")
	if err != nil {
		return err
	}
	if v.inode != c.Inode {
		return errors.New("another directory has taken its place")
	}
	if c.Files {
		if err := s.openWork(c.Inside, false); err != nil {
			return about(s.workName, err)
		}
	}
	if err := s.findObstacle(j, c); err != nil {
		return err
	}
	if err := root.unlink(j.nextStamp()); err != nil || text == nil {
		return err
	}
	fd, err := root.open(j.nextStamp(), unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY)
	if err != nil {
		return err
	}
	file := os.NewFile(uintptr(fd), j.nextStamp())
	defer release(file)
	plan := read(s.plan.each)
	defer plan.stop()
	if plan.head.step == place {
		v = plan.head.staged
	}
	if err := unlessDenied(unix.Fchown(fd, v.user(), v.group())); err != nil {
		return err
	}
	if err := file.Chmod(0o644); err != nil {
		return err
	}
	if _, err := file.Write(text); err != nil {
		return err
	}
	return file.Sync()
}

func (k *Keeper) replaceFiles(s *site, j journal, c change) error {
	if err := s.openWork(c.Inside, false); err != nil {
		return about(s.workName, err)
	}
	if err := s.target.root.unlink(j.StampName); err != nil {
		return err
	}
	if err := s.target.root.sync(); err != nil {
		return err
	}
	if err := apply(k, s, j.Time, c.Fresh); err != nil {
		return err
	}
	if err := k.interrupt(); err != nil {
		return err
	}
	if err := os.Rename(string(s.plan), string(s.record)); err != nil {
		return err
	}
	return disk.SyncDir(k.stateDir)
}

func (s *site) placeStamp(j journal, c change) (err error) {
	root := s.target.root
	if c.Stamped {
		err = unlessGone(root.move(j.nextStamp(), root, j.StampName))
	} else {
		err = root.unlink(j.StampName)
	}
	if err != nil {
		return err
	}
	if err := root.setTime(c.TopTime); err != nil {
		return err
	}
	return root.sync()
}
