package dircopy

// How does a standby find out what it must fetch, remove and set aside?

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/policy/appdata"
)

// ownFiles lists the target.
func (f *fetch) ownFiles(skip filter, add func(entry) error) error {
	v, err := topVersion(f.target.root)
	if err != nil {
		return err
	}
	f.change.Inode = v.inode
	if err := add(entry{path: top, ours: v}); err != nil {
		return err
	}
	_, err = walk(f.target.root, skip, func(file found) error {
		if err := f.talk.advance(); err != nil {
			return err
		}
		return add(entry{path: file.path, ours: file.version})
	})
	if errors.Is(err, errTooDeep) || errors.Is(err, errTooLong) {
		return fmt.Errorf("on the standby: %w", err)
	}
	return err
}

// recordOwnFiles makes a record for a former owner: what is no newer than its stamp has reached the next owner.
// That must be noted before a copy changes the ctimes.
func (f *fetch) recordOwnFiles(stampName string) error {
	own, err := f.target.root.stat(stampName)
	if err != nil || !own.isRegular() || f.unique {
		return err
	}
	covered := own.mtime
	if f.until != 0 {
		covered = min(covered, f.until.UTC().UnixNano())
	}
	former := read(f.former.each)
	defer former.stop()
	newer := "" // the last name that is newer than the stamp; a moved directory brings files with old ctimes
	return f.record.write(true, func(add func(entry) error) error {
		return f.ownFiles(f.skipWithheld(), func(e entry) error {
			isNewer := isBelow(e.path, newer)
			if !isNewer && e.path != top && e.ours.ctime > covered {
				isNewer, newer = true, e.path
			}
			if isNewer || !f.ownStamp {
				e = former.take(e.path).committed()
			}
			return add(e)
		})
	})
}

// makePlan asks the holder for its list, and writes the plan that follows from it.
func (f *fetch) makePlan(plan func(listing producer, add func(entry) error) error) error {
	q := f.questionAbout(f.isInstant)
	q.known = f.lastList.known
	if err := sendJSON(f.talk, listFrame, q); err != nil {
		return err
	}
	answer := &stream{talk: f.talk}
	clear(f.links)
	var removedDirs []string // one that is a shelter stays, but only the whole walk shows that
	err := f.plan.write(false, func(add func(entry) error) error {
		return plan(checked(f.lastList.restore(decode(answer))), func(e entry) error {
			if e.step == compare && f.target.hasCapability(e.path) {
				e.step = transfer
			}
			switch {
			case e.step == keep:
				f.noteDatabase(e)
			case e.step == remove && e.ours.isDir() && !f.change.Files:
				removedDirs = append(removedDirs, e.path)
			default:
				f.change.Files = true
			}
			if e.step.needsRsync() && e.theirs.is(linked) {
				f.links[e.theirs.inode] = max(f.links[e.theirs.inode], e.step)
			}
			return add(e)
		})
	})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(removedDirs, func(path string) bool { return !f.shelters[path] }) {
		f.change.Files = true
	}
	if _, err := io.Copy(io.Discard, answer); err != nil {
		return err
	}
	s, err := f.receiveSummary()
	if err != nil {
		return err
	}
	f.stirred, f.change.TopTime = s.Stirred, s.TopTime
	if copy(f.key[:], s.Key) < len(f.key) {
		return fmt.Errorf("the holder is refused: %w", appdata.ErrTooOld)
	}
	return nil
}

// checked refuses a listing that is not a tree of data.
func checked(listing producer) producer {
	return func(add func(entry) error) error {
		lastDir := ""
		err := listing(func(e entry) error {
			if !fitsAfter(lastDir, e) {
				return errBadList
			}
			if e.theirs.isDevice() && os.Geteuid() != 0 {
				return about(e.path, errors.New("only root can copy a device. Move it out of the data"))
			}
			if e.theirs.isDir() {
				lastDir = e.path
			}
			return add(e)
		})
		if err == nil && lastDir == "" {
			return errBadList
		}
		return err
	}
}

func fitsAfter(lastDir string, e entry) bool {
	parent, name := split(e.path)
	switch {
	case lastDir == "":
		return e.path == top && e.theirs.isDir()
	case name == "" || name == "." || name == ".." || strings.Contains(name, "\x00"):
		return false
	case parent == top:
		return name == e.path && appdata.IsData(name)
	}
	return parent == lastDir || isBelow(lastDir, parent)
}

func (f *fetch) noteDatabase(e entry) {
	if e.engine != noEngine && f.database == (Database{}) {
		f.database = Database{engineNames[e.engine], filepath.Join(f.change.Path, e.path)}
	}
}

func (f *fetch) firstPlan(listing producer, add func(entry) error) error {
	record := read(f.record.each) // what a missing or damaged record lacks counts as foreign
	defer record.stop()
	otherNames := false
	own := func(add func(entry) error) error { return f.ownFiles(f.skipAndShelter, add) }
	return join(own, listing, func(e, listed entry) error {
		e.theirs = listed.theirs
		last := record.take(e.path).committed()
		if e.path == top {
			e.theirs.sum = f.namesOfBoth(e.theirs.sum)
			otherNames = e.theirs.sum != last.theirs.sum
		}
		if f.unique {
			last = entry{}
		} else if otherNames {
			last.theirs = version{}
		}
		e.decide(last)
		if e.step == compare && f.families.of(e.path) != "" { // the copy needs a file of its own
			e.step = transfer
		}
		if e.sumSuffices(last) {
			e.step = f.stepBySum(e)
		}
		return add(e)
	})
}

// namesOfBoth changes when a file that has not changed may need another owner here, or other attributes.
func (f *fetch) namesOfBoth(theirs int64) int64 {
	if f.numericIDs {
		return recordRevision
	}
	return 2*theirs + namesSum() + recordRevision // the 2 tells the two machines apart
}

func (f *fetch) stepBySum(e entry) step {
	d, name, err := f.target.parent(e.path)
	if err != nil {
		return transfer
	}
	if sum, err := f.files.sum(d, name); err != nil || sum != e.theirs.sum {
		return transfer
	}
	return keep
}

// widerPlan adds the names that the copy lacks. What the copy has stays as it is, so the passes get shorter.
func (f *fetch) widerPlan(listing producer, add func(entry) error) error {
	file := "" // the last name that the copy has, and that is no directory
	return join(f.plan.each, listing, func(e, listed entry) error {
		if e.theirs.exists() && !e.step.needsRsync() {
			if !e.theirs.isDir() {
				file = e.path
			}
			return add(e)
		}
		if isBelow(e.path, file) {
			listed = entry{}
		}
		if e.theirs.exists() && e.theirs.sameFile(listed.theirs) && (f.skips == 0 || e.path == f.skipped.path) {
			f.skipped = e
			f.skips++
		}
		e.theirs = listed.theirs
		e.step = stepFrom(e.ours, e.theirs)
		if !e.theirs.exists() && !e.ours.exists() {
			return nil
		}
		return add(e)
	})
}

// seal settles what is set aside, and makes the plan and the stage durable.
func (f *fetch) seal() error {
	if err := f.judgeFamilies(); err != nil {
		return err
	}
	replaced := "" // the last name that becomes a file, so that nothing can stay below it
	err := f.plan.update(true, func(e *entry) error {
		if e.step == place && !e.staged.isDir() {
			replaced = e.path
		}
		if isBelow(e.path, replaced) {
			e.step = remove
		} else if f.hasEscaped(*e) {
			e.step, e.theirs = keep, version{}
		} else if e.step == remove && f.shelters[e.path] {
			e.ours.traits |= shelter
		}
		if e.step != remove {
			f.noteDatabase(*e)
		}
		if e.step == keep {
			return nil
		}
		if f.isMirror {
			f.noteForeign(*e)
			e.origin = copied
		} else if f.families[f.families.of(e.path)] || f.wouldBeLost(*e) {
			e.origin = foreign
			f.change.Fresh = f.change.Fresh && e.ours.ctime <= f.freshUntil.UnixNano()
		} else {
			e.origin = copied
		}
		return f.talk.advance()
	})
	if err != nil {
		return err
	}
	if err := f.written.sync(&f.stage); err != nil {
		return err
	}
	for _, d := range []dir{f.twin, f.work, f.home} {
		if err := d.sync(); err != nil {
			return err
		}
	}
	return nil
}

// isBare reports whether the patterns have left nothing to copy.
func (f *fetch) isBare() (bool, error) {
	if f.except.Equal(appdata.Except{}) {
		return false, nil
	}
	err := f.plan.each(func(e entry) error {
		if e.path != top && e.step != remove {
			return fs.SkipAll
		}
		return nil
	})
	if err == fs.SkipAll {
		return false, nil
	}
	return err == nil, err
}

// hasEscaped reports whether the app may have renamed a file faster than the passes could follow.
// Then the old file is better than none.
func (f *fetch) hasEscaped(e entry) bool {
	if e.step == remove {
		return !e.ours.isDir() && f.vanished[e.ours.look()]
	}
	return e.step.needsRsync()
}

// wouldBeLost reports whether the target's file may have a content that exists nowhere else.
func (f *fetch) wouldBeLost(e entry) bool {
	switch {
	case e.origin == copied || !e.ours.hasContent():
		return false
	case e.origin == touched && e.ours.look() != e.staged.look(): // the holder's file has changed after all
		return false
	case e.ours.kind() != e.staged.kind() || e.ours.size != e.staged.size:
		return true
	case e.ours.sameFile(e.staged) && e.staged.is(linked): // rsync has found them equal
		return false
	}
	var known account
	if a := f.ledger[e.path]; a != nil {
		known = *a
	}
	ours, err := f.identify(&f.target, e.path, e.ours, known.target)
	if err != nil {
		return true
	}
	staged, err := f.identify(&f.stage, e.path, e.staged, known.staged)
	return err != nil || ours != staged
}

// recordRevision makes the next copy compare all files, if a standby's record has another one.
// The copies of 0.5.0 may lack a capability, or have a removed ACL.
const recordRevision = 1
