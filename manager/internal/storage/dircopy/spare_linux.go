package dircopy

// How does a large file cost only its changed blocks? The version that a commit has replaced stays as a spare, and gets
// the blocks that it lacks. The next copy moves it into the stage, where rsync changes it in place.
//
// The files of a copy that was cut short become spares too. Nothing relies on the content of a spare, which a power loss
// may have damaged: rsync reads all of it.

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// spareMin is the size from which a file gets a spare.
	spareMin = 1 << 20
	// spareLife is how long a spare outlasts the last change of its file. It covers a nightly job.
	spareLife = 25 * time.Hour
	// crampedFor is how long all apps do without spares after a copy of one has lacked room.
	crampedFor = time.Hour
)

// lastFull is the time of that failure.
var lastFull atomic.Pointer[time.Time]

var errNoSpare = errors.New("a spare is of no use here")

func sparePath(path string) string {
	name := digest(path)
	return name[:1] + "/" + name[1:]
}

func (v version) isLarge() bool { return v.isRegular() && min(v.size, v.allocated) >= spareMin }
func (v version) holes() int64  { return max(v.size-v.allocated, 0) }

// hasRoomForSpares is about the open work directory.
func (s *site) hasRoomForSpares() bool {
	if at := lastFull.Load(); at != nil && time.Since(*at) < crampedFor {
		return false
	}
	return roomOf(s.work).admit(amount{bytes: 1}) == nil
}

// stageSpare moves the spare of a file into the stage, if it has one that fits. It returns the bytes that the spare takes.
func (f *fetch) stageSpare(e entry, projects *mirror) (allocated int64, isStaged bool) {
	if !e.theirs.isLarge() || e.theirs.is(linked) {
		return 0, false
	}
	if e.step == compare && !e.theirs.is(restless) { // it is most likely the same, and can stay
		return 0, false
	}
	from, name, err := f.spare.parent(sparePath(e.path))
	if err != nil {
		return 0, false
	}
	spare, _ := from.stat(name) // then there is none
	// A small part of the file, from a cut copy, is of less use than the whole old version.
	if !spare.isLarge() || spare.is(linked) || spare.size < min(e.ours.size, e.theirs.size)/3*2 {
		return 0, false
	}
	if !f.spare.isOnDisk(sparePath(e.path)) {
		return 0, false
	}
	spare, err = blank(from, name, e.theirs)
	// In place, rsync makes no holes. So a file that has got many new ones is written anew.
	if err != nil || e.theirs.holes() > spare.holes()+spare.size/16 {
		_ = from.unlink(name) // otherwise it is a poor basis
		return 0, false
	}
	parent, newName := split(e.path)
	to, err := projects.make(parent)
	if err != nil || from.move(name, to, newName) != nil {
		return 0, false
	}
	return spare.allocated, true
}

// blank gives a spare the size of a file, and removes the attributes that rsync might wrongly keep.
// Its date shows later whether rsync has come to it.
func blank(d dir, name string, like version) (version, error) {
	file, err := openSpare(d, name)
	if err != nil {
		return version{}, err
	}
	defer release(file)
	fd := int(file.Fd())
	if err := file.Truncate(like.size); err != nil {
		return version{}, err
	}
	for _, attribute := range []string{capability, accessACL} {
		_ = unix.Fremovexattr(fd, attribute) // most files have none
	}
	if err := unix.UtimesNanoAt(int(d), name, timesFor(blankTime(like)), unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return version{}, err
	}
	return d.stat(name)
}

// blankTime differs from the file's own. It has whole seconds, which each file system keeps.
func blankTime(v version) int64 { return (v.mtime/1e9 - 2) * 1e9 }

// openSpare fails if the file has another name, or if another program has it open. That may be a backup that has begun
// before the file was replaced.
func openSpare(d dir, name string) (*os.File, error) {
	if v, err := d.stat(name); err != nil || !v.isRegular() || v.is(linked) {
		return nil, errNoSpare
	}
	if err := unix.Fchmodat(int(d), name, 0o600, 0); err != nil {
		return nil, err
	}
	fd, err := d.open(name, unix.O_RDWR|unix.O_NONBLOCK)
	if err != nil {
		return nil, err
	}
	if err := awaitSoleUse(fd); err != nil {
		dir(fd).close()
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// awaitSoleUse asks for a lease, which the kernel grants only to the sole user of a file. Each child that the node forks
// has the node's own descriptors for a moment, also those that the node has closed since.
func awaitSoleUse(fd int) (err error) {
	for wait := time.Millisecond; wait < 300*time.Millisecond; wait *= 2 {
		if _, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK); err != unix.EAGAIN {
			break
		}
		time.Sleep(wait)
	}
	if err != nil {
		return err
	}
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
	return err
}

// openSpares makes the directory if it is missing. Close the result.
func (s *site) openSpares() (*tree, error) {
	root, err := s.hold(s.work.make(spareName))
	return &tree{root: root, create: true}, err
}

// saveFetched keeps what rsync has fetched for a copy that was cut short.
func (s *site) saveFetched(ctx context.Context) error {
	stage, err := s.hold(s.work.sub(stageName))
	if err != nil {
		return err
	}
	spares, err := s.openSpares()
	if err != nil {
		return err
	}
	defer spares.close()
	_, err = walk(stage, skipping(), func(f found) error {
		if ctx.Err() != nil || !f.isRegular() || f.is(linked) {
			return ctx.Err()
		}
		d, name, err := spares.parent(sparePath(f.path))
		if err != nil {
			return err
		}
		if old, err := d.stat(name); err != nil || old.size > f.size {
			return err
		}
		f.in.allowWrites()
		uncache(f.in, f.name)
		return f.in.move(f.name, d, name)
	})
	return err
}

// isOnDisk syncs a file, and removes it if that fails. rsync won't write a block again that is right in the cache.
func (t *tree) isOnDisk(path string) bool {
	d, name, err := t.parent(path)
	if err != nil {
		return false
	}
	file, err := d.file(name)
	if err != nil {
		return false
	}
	defer release(file)
	if file.Sync() == nil {
		return true
	}
	uncache(d, name)
	_ = d.unlink(name) // the next reader sees the disk anyway
	return false
}

// uncache lets the next reader see what the disk has. A write may have failed, and only the sync of that copy was told.
func uncache(d dir, name string) {
	if fd, err := d.open(name, unix.O_NONBLOCK); err == nil { // otherwise rsync can't read it either
		_ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) // it can't fail for a regular file
		dir(fd).close()
	}
}

// removeSpares does not wait until the kernel has freed their blocks, because an app may wait for it.
func (s *site) removeSpares(ctx context.Context) error {
	const heldMax = 100 // descriptors
	var held []dir
	defer func() {
		go func() {
			for _, fd := range held {
				fd.close()
			}
		}()
	}()
	if root, err := s.hold(s.work.sub(spareName)); err == nil {
		_, _ = walk(root, skipping(), func(f found) error { // the removal reports errors
			if f.size < 32*spareMin || len(held) == heldMax {
				return nil
			}
			fd, err := f.in.open(f.name, unix.O_PATH)
			if err == nil {
				held = append(held, dir(fd))
			}
			return err
		})
	}
	return s.work.removeAll(ctx, spareName)
}

// saveReplaced keeps the large files that a commit has replaced, and returns their paths. The basis still has them.
func (s *site) saveReplaced(ctx context.Context) (paths []string, _ error) {
	root, err := s.hold(s.work.sub(basisName))
	if err != nil {
		return nil, err
	}
	basis := tree{root: root}
	defer basis.close()
	spares, err := s.openSpares()
	if err != nil {
		return nil, err
	}
	defer spares.close()
	err = s.record.each(func(e entry) error {
		isSame := e.step == keep || e.staged.sameFile(e.ours)
		if isSame || !e.ours.isLarge() && !e.staged.isLarge() {
			return nil
		}
		d, name, err := spares.parent(sparePath(e.path))
		if err != nil {
			return err
		}
		if err := d.unlink(name); err != nil {
			return err
		}
		old, _ := basis.stat(e.path) // then there is none
		if !old.isLarge() || old.is(linked) || !e.staged.isLarge() || e.staged.is(linked) {
			return ctx.Err()
		}
		paths = append(paths, e.path)
		return moveBetween(&basis, spares, e.path, sparePath(e.path))
	})
	return paths, err
}

// pruneSpares follows a commit. It leaves only the spares of large files that still change.
func (s *site) pruneSpares(ctx context.Context, life time.Duration) error {
	root, err := s.hold(s.work.sub(spareName))
	if err != nil {
		return err
	}
	var dirs []string
	_, err = walk(root, skipping(), func(f found) error {
		isInUse := f.isLarge() && !f.is(linked) && time.Since(time.Unix(0, f.ctime)) < life
		if f.isDir() {
			dirs = append(dirs, f.name)
		} else if !isInUse {
			return f.in.unlink(f.name)
		}
		return ctx.Err()
	})
	for _, name := range dirs {
		_ = root.rmdir(name) // it stays if it has a spare
	}
	return err
}

// behind are the paths of one target whose spares lack the changes of the last commit.
type behind struct {
	change
	paths []string
}

// catchUp gives spares the content of the target's files. Otherwise each change would travel twice.
func (s *site) catchUp(ctx context.Context, b behind) error {
	if err := s.findWork(b.Inside, false); err != nil {
		return err
	}
	before, err := s.target.root.stat("")
	if err != nil {
		return err
	}
	root, err := s.hold(s.work.sub(spareName))
	if err != nil {
		return err
	}
	spares := tree{root: root}
	defer spares.close()
	for _, path := range b.paths {
		d, name, err := spares.parent(sparePath(path))
		if err != nil {
			continue // it was pruned
		}
		err = s.patchSpare(ctx, path, d, name)
		if err == nil || err == ctx.Err() {
			continue
		}
		uncache(d, name)
		if err := d.unlink(name); err != nil {
			return err
		}
	}
	if err := s.pruneSpares(ctx, spareLife); err != nil {
		return err
	}
	if err := s.clearWork(ctx); err != nil {
		return err
	}
	return s.target.root.setTime(before.mtime)
}

func (s *site) patchSpare(ctx context.Context, path string, d dir, name string) error {
	spare, err := openSpare(d, name)
	if err != nil {
		return err
	}
	defer release(spare)
	parent, fileName, err := s.target.parent(path)
	if err != nil {
		return err
	}
	file, err := parent.file(fileName)
	if err != nil {
		return err
	}
	defer release(file)
	now, err := dir(file.Fd()).stat("")
	if err != nil || !now.isLarge() {
		return errNoSpare
	}
	changed, err := differingBlocks(ctx, file, spare, now.size)
	if err != nil {
		return err
	}
	if err := roomOf(d).admit(amount{bytes: int64(len(changed)) * blockSize}); err != nil {
		return err
	}
	buffer := make([]byte, blockSize)
	for i, at := range changed {
		data := buffer[:min(blockSize, now.size-at)]
		if _, err := file.ReadAt(data, at); err != nil {
			return err
		}
		if _, err := spare.WriteAt(data, at); err != nil {
			return err
		}
		const portion = 1 << 20 / blockSize // a voter's write may have to wait for one
		if (i+1)%portion != 0 {
			continue
		}
		if err := spare.Sync(); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return spare.Truncate(now.size)
}

// differingBlocks returns the offsets at which a spare differs from a file. If that is a third of the file, the spare would
// save few writes. The content may also have moved, and rsync finds only a part of that when it works in place.
func differingBlocks(ctx context.Context, file, spare io.ReaderAt, size int64) (offsets []int64, _ error) {
	wants, has := make([]byte, piece), make([]byte, piece)
	for at := int64(0); at < size; at += piece {
		length := int(min(piece, size-at))
		if _, err := file.ReadAt(wants[:length], at); err != nil {
			return nil, err
		}
		n, err := spare.ReadAt(has[:length], at)
		if err != nil && err != io.EOF {
			return nil, err
		}
		clear(has[n:])
		for from := 0; from < length; from += blockSize {
			to := min(from+blockSize, length)
			if !bytes.Equal(wants[from:to], has[from:to]) {
				offsets = append(offsets, at+int64(from))
			}
		}
		if int64(len(offsets))*blockSize > size/3 {
			return nil, errNoSpare
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return offsets, nil
}
