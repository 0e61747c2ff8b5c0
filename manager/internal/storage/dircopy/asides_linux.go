package dircopy

// Where do set-aside files rest until a user removes them? A commit leaves them in a wrapper near the data, which only the node's user
// can enter. That does not stop a service of root, or of the node's own user. So the wrapper then moves to the vault, far from all
// that a service reads. It stays near the data only if that is on another file system.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// originFile is in each wrapper of the vault, whose path no longer tells where the files come from.
const originFile = "origin.json"

// Asides has the set-aside directories of all apps of a node, also of those that it no longer has. Only one method may run at a time.
// Each one may hang.
type Asides struct {
	stateDirs string // has the directory of each Keeper
	vault     string
	sizes     map[string]amount // by the ID
}

// NewAsides does no I/O. It makes the vault when it needs it.
func NewAsides(stateDirs, vault string) *Asides {
	return &Asides{stateDirs: stateDirs, vault: vault, sizes: map[string]amount{}}
}

// resting is a directory that no commit fills.
type resting struct {
	appdata.Aside
	isWrapped bool   // version 0.6.0 has made no wrapper
	index     string // the keeper's file that names it; empty in the vault
}

// outermost returns the directory that has nothing but these files.
func (r resting) outermost() string {
	if r.isWrapped {
		return filepath.Dir(r.Path)
	}
	return r.Path
}

// nearData reads a path that asidePath has made, or version 0.6.0. It fails for any other one, so nothing else is ever removed.
func nearData(path string) (r resting, ok bool) {
	home, name := filepath.Split(path)
	mark := strings.LastIndex(name, asideMark)
	if mark < 0 || !filepath.IsAbs(path) {
		return r, false
	}
	at, err := time.Parse(asideDate, name[mark+len(asideMark):])
	if err != nil {
		return r, false
	}
	r.Path, r.Time = path, at
	home = filepath.Clean(home)
	r.ID, r.isWrapped = strings.CutPrefix(filepath.Base(home), wrapperPrefix)
	if r.isWrapped {
		home = filepath.Dir(home)
	} else {
		r.ID = asideID(path)
	}
	r.From = home
	if dataName := name[:mark]; dataName != insideName && appdata.IsData(dataName) {
		r.From = filepath.Join(home, dataName)
	}
	return r, true
}

// all includes the directories that a user has removed by hand. It also reports whether a commit is filling another one.
func (a *Asides) all() (all []resting, isFilling bool) {
	keepers, _ := os.ReadDir(a.stateDirs) // a node without copies has none
	for _, keeper := range keepers {
		app, err := node.Untoken(keeper.Name())
		if err != nil {
			continue
		}
		index := filepath.Join(a.stateDirs, keeper.Name(), asideFile)
		paths := readPaths(index)
		if len(paths) == 0 {
			continue
		}
		// A commit writes its journal before the index, so this order misses none.
		var j journal
		_, _ = disk.ReadJSON(filepath.Join(a.stateDirs, keeper.Name(), journalFile), &j) // no commit goes on with a damaged one
		fresh := readPaths(filepath.Join(a.stateDirs, keeper.Name(), freshFile))
		for _, path := range paths {
			r, ok := nearData(path)
			r.IsFresh = slices.Contains(fresh, path)
			r.App, r.index = policy.App(app), index
			if ok && r.Time.Equal(j.Time.Truncate(time.Millisecond)) {
				isFilling = true
			} else if ok {
				all = append(all, r)
			}
		}
	}
	wrappers, _ := os.ReadDir(a.vault) // it exists only while it is needed
	for _, wrapper := range wrappers {
		r := resting{isWrapped: true}
		path := filepath.Join(a.vault, wrapper.Name())
		if found, err := disk.ReadJSON(filepath.Join(path, originFile), &r.Aside); found && err == nil {
			r.ID, r.Path = wrapper.Name(), filepath.Join(path, filepath.Base(r.Path))
			all = append(all, r)
		}
	}
	return all, isFilling
}

// Hide puts all directories out of the reach of services. Call it again and again, because an app may run chown -R or chmod -R.
// It reports whether a commit is filling a directory, which needs a later call.
func (a *Asides) Hide() (isFilling bool, failure error) {
	all, isFilling := a.all()
	for _, r := range all {
		if disk.Missing(r.Path) {
			a.sweep(r)
		} else {
			failure = errors.Join(failure, about(r.Path, a.hide(r)))
		}
	}
	return isFilling, failure
}

func (a *Asides) hide(r resting) error {
	home, err := resolve(filepath.Dir(r.outermost()), false)
	if err != nil {
		return err
	}
	defer home.close()
	if !r.isWrapped {
		wrapped, err := wrap(home, r)
		if err != nil { // as on a full disk
			return errors.Join(err, home.shut(filepath.Base(r.Path)))
		}
		r = wrapped
	}
	name := filepath.Base(r.outermost())
	if v, err := home.stat(name); err != nil || v.permissions() == unlistable && v.user() == os.Geteuid() {
		return err
	}
	if err := home.shut(name); err != nil || r.index == "" {
		return err
	}
	if err := a.moveToVault(home, r); err != nil || os.Geteuid() == 0 {
		return err
	}
	return unlessGone(home.chmod(name, unlistable))
}

// unlistable is the mode of a wrapper that stays near the data, if the node is not root. The app has the same user then. It can't
// learn the name in the wrapper, which has a time in milliseconds. But a person who has the path can still read the files.
const unlistable = 0o300

// chmod also works for a directory that its owner can't read.
func (d dir) chmod(name string, mode uint32) error {
	fd, err := d.open(name, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer dir(fd).close()
	return unix.Chmod(procPath(fd), mode)
}

// openWrapper makes a wrapper readable. The next Hide undoes that.
func openWrapper(home dir, name string) (dir, error) {
	if v, _ := home.stat(name); v.permissions() == unlistable {
		_ = home.chmod(name, 0o700) // then the next line fails too
	}
	return home.sub(name)
}

// shut gives a directory to the node's user alone. The mode also masks each entry of an ACL.
func (d dir) shut(name string) error {
	sub, err := d.sub(name)
	if err != nil {
		return err
	}
	defer sub.close()
	v, err := sub.stat("")
	if err != nil || v.user() == os.Geteuid() && v.mode&0o077 == 0 {
		return err
	}
	if err := unix.Fchown(int(sub), os.Geteuid(), os.Getegid()); err != nil {
		return err
	}
	return unix.Fchmod(int(sub), 0o700)
}

func moveDurably(from dir, name string, to dir, newName string) error {
	if err := from.move(name, to, newName); err != nil {
		return err
	}
	return errors.Join(to.sync(), from.sync())
}

// moveToVault leaves the wrapper where it is if no rename can move it. A copy could fill the disk of a voter.
func (a *Asides) moveToVault(home dir, r resting) error {
	above, err := resolve(filepath.Dir(a.vault), false)
	if err != nil {
		return nil
	}
	defer above.close()
	if above.device() != home.device() {
		return nil
	}
	vault, err := above.private(filepath.Base(a.vault), true)
	if err != nil { // a node that is not root may lack the right
		return nil
	}
	defer vault.close()
	name := filepath.Base(r.outermost())
	if err := noteOrigin(home, name, r.Aside); err != nil {
		return err
	}
	if err := above.sync(); err != nil {
		return err
	}
	err = moveDurably(home, name, vault, r.ID)
	if errors.Is(err, unix.EXDEV) { // a bind mount, a quota or encryption
		return nil
	}
	if err != nil {
		return err
	}
	return dropPath(r.index, r.Path)
}

func noteOrigin(home dir, wrapperName string, origin appdata.Aside) error {
	wrapper, err := home.private(wrapperName, false)
	if err != nil {
		return err
	}
	defer wrapper.close()
	path := filepath.Join(procPath(int(wrapper)), originFile)
	if !disk.Missing(path) {
		return nil
	}
	text, err := json.Marshal(origin)
	if err != nil {
		return err
	}
	return disk.Replace(path, text)
}

// sweep removes the wrapper of a directory that is gone, unless somebody has put other files there. A path whose wrapper is missing
// too stays in the index, because its disk may just not be mounted. A failure leaves only litter.
func (a *Asides) sweep(r resting) {
	if !r.isWrapped {
		return
	}
	home, err := resolve(filepath.Dir(r.outermost()), false)
	if err != nil {
		return
	}
	defer home.close()
	name := filepath.Base(r.outermost())
	wrapper, err := openWrapper(home, name)
	if err != nil {
		return
	}
	defer wrapper.close()
	if names, _ := wrapper.names(); slices.Equal(names, []string{originFile}) {
		_ = wrapper.unlink(originFile)
	}
	if home.rmdir(name) == nil && r.index != "" {
		_ = dropPath(r.index, r.Path)
	}
	_ = unix.Rmdir(a.vault)
}

// List returns the directories, the oldest first. It measures each one only once, unless it must measure anew.
func (a *Asides) List(ctx context.Context, measureAnew bool) (list []appdata.Aside) {
	all, _ := a.all()
	all = slices.DeleteFunc(all, func(r resting) bool { return disk.Missing(r.Path) })
	slices.SortStableFunc(all, func(x, y resting) int { return x.Time.Compare(y.Time) })
	sizes, totals := map[string]amount{}, map[uint64]amount{}
	rooms, devices := make([]room, len(all)), make([]uint64, len(all))
	for i, r := range all {
		size, isKnown := a.sizes[r.ID]
		if !isKnown || measureAnew {
			size = measure(ctx, r.Path)
		}
		sizes[r.ID] = size
		rooms[i], devices[i] = roomAt(filepath.Dir(r.outermost()))
		totals[devices[i]] = totals[devices[i]].plus(size)
	}
	if ctx.Err() == nil {
		a.sizes = sizes
	}
	for i, r := range all {
		free, reserve, total := rooms[i].free, rooms[i].reserve, totals[devices[i]]
		r.Bytes, r.Files = sizes[r.ID].bytes, sizes[r.ID].inodes
		r.RoomIsShort = appdata.RoomIsShort(free.bytes, reserve.bytes, total.bytes) || appdata.RoomIsShort(free.inodes, reserve.inodes, total.inodes)
		list = append(list, r.Aside)
	}
	return list
}

// roomAt finds no limit if it can't open the directory.
func roomAt(path string) (room, uint64) {
	d, _ := resolve(path, false)
	defer d.close()
	return roomOf(d), d.device()
}

// measure counts all but directories. It skips what it can't read.
func measure(ctx context.Context, root string) (size amount) {
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		var s unix.Stat_t
		if err == nil && !entry.IsDir() && unix.Lstat(path, &s) == nil {
			size = size.plus(amount{bytes: int64(s.Blocks) * 512, inodes: 1})
		}
		return ctx.Err()
	})
	return size
}

// Remove deletes the directory with this ID. It follows no link, and fails at a mount point.
func (a *Asides) Remove(ctx context.Context, id string) error {
	all, _ := a.all()
	i := slices.IndexFunc(all, func(r resting) bool { return r.ID == id && !disk.Missing(r.Path) })
	if i < 0 {
		return fmt.Errorf("%w with the ID %s", ErrNoAside, id)
	}
	r := all[i]
	parent, err := resolve(filepath.Dir(r.outermost()), false)
	if err == nil && r.isWrapped {
		defer parent.close()
		parent, err = openWrapper(parent, filepath.Base(r.outermost()))
	}
	if err != nil {
		return about(r.Path, err)
	}
	defer parent.close()
	if err := parent.removeAll(ctx, filepath.Base(r.Path)); err != nil {
		return about(r.Path, err)
	}
	a.sweep(r)
	return nil
}
