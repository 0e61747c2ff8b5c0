package storage

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// Do two nodes see the same directories, or copies? A rehearsal wants more proof than original.go has.
// So each node leaves a mark with a new name, and the other one looks for it at once.
// All calls may hang.

// Mark is an empty file. Like a stamp, it does not count as data.
type Mark struct {
	App  policy.App
	Name string // may have letters, digits and "-"
	Dirs []Dir  // those that only a start can find are left out
}

// each returns the name of the first directory for which do() fails, or "".
func (m Mark) each(ctx context.Context, do func(root *os.Root, file string) error) (failed string) {
	for _, d := range m.Dirs {
		o := d.open(ctx, m.App)
		if !o.late && (o.root == nil || orAsOwner(o.info, func() error { return do(o.root, o.file+".mark-"+m.Name) }) != nil) {
			failed = cmp.Or(failed, d.Name)
		}
		o.close()
	}
	return failed
}

// Put leaves the mark in each directory that takes it.
func (m Mark) Put(ctx context.Context) {
	m.each(ctx, func(root *os.Root, file string) error {
		f, err := root.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		if err == nil {
			return f.Close()
		} else if errors.Is(err, fs.ErrExist) { // two names lead to one directory
			return nil
		}
		return err
	})
}

// Lacking returns a directory that lacks the mark, or "".
func (m Mark) Lacking(ctx context.Context) string {
	return m.each(ctx, func(root *os.Root, file string) error { _, err := root.Lstat(file); return err })
}

// Remove takes the mark away.
func (m Mark) Remove(ctx context.Context) { m.each(ctx, (*os.Root).Remove) }

// StampDisks stamps the directories of a running app now, if one of them is a mount. No other node then starts the app on a
// clone of that disk, however young the clone is.
func (st *Stamper) StampDisks(ctx context.Context, app policy.App, dirs []Dir) error {
	found, ok := st.owners.Load(app)
	if !ok || !slices.ContainsFunc(dirs, func(d Dir) bool { return d.Mount }) {
		return nil
	}
	o := found.(*owner)
	return o.inTurn(ctx, func(ctx context.Context) error {
		if !o.runs.Load() {
			return errors.New("the app does not run")
		}
		o.last = time.Time{}
		if err := o.refresh(ctx, dirs, running); err != nil || !o.unsaved {
			return err
		}
		return errStore
	})
}
