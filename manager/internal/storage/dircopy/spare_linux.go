package dircopy

// How is a large file replaced without writing all of it? The version that a commit has replaced stays as a spare.
// The next copy moves it into the stage, and patches it there. The files of a copy that was cut short become spares too.

import (
	"context"
	"errors"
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

func (v version) isLarge() bool { return v.isRegular() && v.data() >= spareMin }
func (v version) data() int64   { return min(v.size, v.allocated) }
func (v version) holes() int64  { return max(v.size-v.allocated, 0) }

// hasRoomForSpares is about the open work directory.
func (s *site) hasRoomForSpares() bool {
	if at := lastFull.Load(); at != nil && time.Since(*at) < crampedFor {
		return false
	}
	return roomOf(s.work).admit(amount{bytes: 1}) == nil
}

// blank removes the attributes of a patched file that rsync might wrongly keep. Its date shows later whether rsync has come to it.
func blank(file *os.File, like version) error {
	fd := int(file.Fd())
	for _, attribute := range []string{capability, accessACL} {
		_ = unix.Fremovexattr(fd, attribute) // most files have none
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, procPath(fd), timesFor(blankTime(like)), 0)
}

// blankTime differs from the file's own. It has whole seconds, which each file system keeps.
func blankTime(v version) int64 { return (v.mtime/1e9 - 2) * 1e9 }

// openSpare fails if the file has another name, or if another program has it open. That may be a backup that has begun
// before the file was replaced.
func openSpare(d dir, name string) (*os.File, error) {
	if v, err := d.stat(name); err != nil || !v.isRegular() || v.is(linked) {
		return nil, errNoSpare
	}
	file, err := d.openOwn(name)
	if err != nil {
		return nil, err
	}
	if err := awaitSoleUse(int(file.Fd())); err != nil {
		release(file)
		return nil, err
	}
	return file, nil
}

// openOwn opens a regular file in the work directory for writing. It may have the app's mode.
func (d dir) openOwn(name string) (*os.File, error) {
	if err := unix.Fchmodat(int(d), name, 0o600, 0); err != nil {
		return nil, err
	}
	fd, err := d.open(name, unix.O_RDWR|unix.O_NONBLOCK)
	if err != nil {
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

// isOnDisk syncs a file, and removes it if that fails. No copy writes a block again that is right in the cache.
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

// saveReplaced keeps the large files that a commit has replaced by patched ones. The basis still has them.
func (s *site) saveReplaced(ctx context.Context) error {
	root, err := s.hold(s.work.sub(basisName))
	if err != nil {
		return err
	}
	basis := tree{root: root}
	defer basis.close()
	spares, err := s.openSpares()
	if err != nil {
		return err
	}
	defer spares.close()
	return s.record.each(func(e entry) error {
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
		if !old.isLarge() || old.is(linked) || !e.staged.isLarge() || !s.ledger.isPatched(e.path) {
			return ctx.Err()
		}
		return moveBetween(&basis, spares, e.path, sparePath(e.path))
	})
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
