package dircopy

// What does a standby do about the files that copy_except leaves out? They are in no list, so no commit touches them.
// But if the holder lacks their directory, the commit sets it aside with them. Otherwise it would return with the next move.

import (
	"os"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
)

// isLeftOut judges a name by the result of its stat.
func isLeftOut(except appdata.Except, path string, v version, err error) bool {
	switch {
	case err != nil: // such as a broken mount
		return except.LeavesOut(path, true)
	case !v.exists():
		return except.LeavesOut(path, true) && except.LeavesOut(path, false)
	}
	return except.LeavesOut(path, v.isDir())
}

// filter tells a walk what to skip. It gets the result of a stat.
type filter func(path string, v version, err error) bool

func skipping(all ...appdata.Except) filter {
	return func(path string, v version, err error) bool {
		return slices.ContainsFunc(all, func(e appdata.Except) bool { return isLeftOut(e, path, v, err) })
	}
}

// skipAndShelter is the filter for the target. It notes the directories that must stay for a mount, even if the holder has removed them.
func (f *fetch) skipAndShelter(path string, v version, err error) bool {
	if !isLeftOut(f.except, path, v, err) {
		return false
	}
	if err == nil && !v.is(mounted) {
		return true
	}
	for d, _ := split(path); d != top && !f.shelters[d]; d, _ = split(d) {
		f.shelters[d] = true
	}
	return true
}

// NoteLeftOut is for the holder, before it serves a directory. The files that it leaves out never reach the next owner.
// It must know that when it is a standby again, although the key may be gone by then.
func (k *Keeper) NoteLeftOut(s Source) error {
	texts := s.Except.Texts()
	if len(texts) == 0 {
		return nil
	}
	k.noting.Lock()
	defer k.noting.Unlock()
	l := k.listsOf(s.Path)
	all := l.readWithheld()
	if slices.ContainsFunc(all, func(old []string) bool { return slices.Equal(old, texts) }) {
		return nil
	}
	if err := os.MkdirAll(k.stateDir, 0o700); err != nil {
		return err
	}
	return save(l.withheld, append(all, texts))
}

func (l lists) readWithheld() (all [][]string) {
	_, _ = disk.ReadJSON(l.withheld, &all) // the present patterns still count
	return all
}

// skipWithheld skips all that this node may have left out while it was the holder.
func (f *fetch) skipWithheld() filter {
	all := []appdata.Except{f.except}
	for _, texts := range f.readWithheld() {
		if e, err := appdata.ParseExcept(texts); err == nil {
			all = append(all, e)
		}
	}
	return skipping(all...)
}
