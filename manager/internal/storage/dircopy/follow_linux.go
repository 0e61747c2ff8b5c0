package dircopy

// How does a pass bring the shadow of one file up to date?

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// follow brings the shadow of one file up to date.
func (t *take) follow(v *view, it item, p *pass) error {
	f := v.files[it.inode]
	if f != nil && f.pass == t.serial { // under another name
		return nil
	}
	isDoubted := t.doubts(v, it)
	from := f.startFor(it.version, isDoubted)
	if f != nil {
		f.pass, f.path = t.serial, it.path
		f.isRevised = f.isRevised || f.seen.mtime != it.mtime
		f.closeLater()
	}
	if from < 0 {
		return nil
	}
	path := v.wholePath(it.path)
	file, err := pin(v.data, it.path, it.inode)
	if file == nil {
		p.moving = append(p.moving, path)
		return about(path, err)
	}
	if p.defers && isDoubted && from == 0 && f.canWait(file, p.deferred) {
		release(file)
		p.deferred += f.lastChurn
		p.unsure = path
		return nil
	}
	if f == nil {
		p.hasNew = true
		if f, err = t.adopt(v, it, file); err != nil {
			release(file)
			return err
		}
	}
	f.later = file
	f.isDirect = f.isDirect || t.isDirect(it)
	if err := t.admit(v, path, min(it.size, it.allocated)-f.bytes()); err != nil {
		return err
	}
	f.seen, f.doubted, f.unread = it.version, true, from // it stays doubted if the reading fails
	err = t.read(v, it, from, it.size, &p.effort)
	p.hasChanges = p.hasChanges || f.changed
	isPaused := !t.deadline.IsZero()
	if isPaused && t.outlastsPause(v, it) {
		p.unsettled = append(p.unsettled, unsettled{v, it})
	} else if from == 0 {
		f.closeLater()
	}
	if err == io.EOF {
		p.moving = append(p.moving, path)
		return nil
	}
	if err != nil {
		return err
	}
	if !isPaused && isDoubted && f.changed { // only two equal readings show that a file was so between them
		p.unsure = path
	}
	f.doubted = isDoubted
	return nil
}

// canWait reports whether a file needs no reading before a pause. Such a reading brings it into the cache, and leaves the
// pause only as many changed blocks as can wait in memory.
func (f *busyFile) canWait(pinned *os.File, othersChurn int64) bool {
	if f == nil || f.bytes() < smallFile || othersChurn+f.lastChurn > heldMax {
		return false
	}
	file, err := openPinned(pinned)
	if err != nil {
		return false
	}
	defer release(file)
	return isCached(file, f.size, f.bytes())
}

// unsettled is a file that may have changed during a pause without a new ctime.
type unsettled struct {
	*view
	item
}

// settle reads such files again, until none of them has changed in a whole round.
func (t *take) settle(p *pass) error {
	const roundsMax = 3
	for round := 0; round < roundsMax && (round == 0 || p.unsure != ""); round++ {
		p.unsure = ""
		for _, u := range p.unsettled {
			f := u.files[u.inode]
			err := t.read(u.view, u.item, f.unread, u.size, &p.effort)
			if err != nil && err != io.EOF {
				return err
			}
			if err != nil || f.changed {
				p.unsure = u.wholePath(u.item.path)
			}
		}
	}
	return nil
}

// pin opens a file without reading it. The result is nil if another file has taken its place.
func pin(root dir, path string, inode int64) (*os.File, error) {
	t := tree{root: root}
	defer t.close()
	d, name, err := t.parent(path)
	if err != nil {
		return nil, unlessGone(err)
	}
	fd, err := d.open(name, unix.O_PATH)
	if err != nil {
		return nil, unlessGone(err)
	}
	if now, err := dir(fd).stat(""); err != nil || now.inode != inode || !now.isRegular() {
		dir(fd).close()
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// adopt gives a file its place in the shadow, unless no pause could ever read it.
func (t *take) adopt(v *view, it item, file *os.File) (*busyFile, error) {
	if t.timeFor(it.data()) > 2*t.scene.PauseMax {
		t.sampleSpeed(file, it.size)
	}
	if size := it.data(); t.timeFor(size) > 2*t.scene.PauseMax {
		tooLarge := t.tooLargeOf(v, it, size)
		if time.Now().Before(t.tooLarge[tooLarge.inodeOf].until) {
			return nil, tooLarge
		}
		async.Sleep(t.ctx, 20*tick)
		if now, _ := dir(file.Fd()).stat(""); now.mtime != it.mtime && now.size == it.size {
			return nil, tooLarge
		}
	}
	if err := v.open(v.data); err != nil {
		return nil, fmt.Errorf("can't keep a shadow of %s: %w", quote(v.source.Path), err)
	}
	if err := v.store.unlink(nameOf(it.inode)); err != nil {
		return nil, err
	}
	f := &busyFile{path: it.path, sums: newSums(), pass: t.serial, doubted: true}
	v.files[it.inode] = f
	return f, nil
}

// admit keeps the reserve of the disk free. If it can't, the app gets all room of the shadow back.
func (t *take) admit(v *view, path string, bytes int64) error {
	need := amount{bytes: bytes + t.held, inodes: 1}
	room := roomOf(v.store)
	if bytes <= 0 || v.bytes+need.bytes <= trifle.bytes && room.free.bytes > 16*trifle.bytes {
		return nil
	}
	err := room.admit(need)
	if err == nil {
		return nil
	}
	v.forgetAll()
	return fmt.Errorf(noRoomText, quote(path), err)
}

// read compares a part of a file, and patches the shadow. During a pause, the changed blocks wait in memory.
func (t *take) read(v *view, it item, from, to int64, total *effort) error {
	f := v.files[it.inode]
	c, err := openContent(t.ctx, f.later, from, t.scene.InProcess)
	if err != nil {
		return about(v.wholePath(it.path), err)
	}
	defer release(c)
	r := reading{key: ownKey, sums: f.sums, reader: t.reader, advance: t.step, changed: f.noteChange}
	isPaused := !t.deadline.IsZero()
	if isPaused {
		r.urgent = true
		r.out = &f.held
		r.wrote = func(bytes int64) error { return t.hold(v, it.inode, bytes) }
	} else {
		out, err := v.openShadow(it.inode)
		if err != nil {
			return err
		}
		defer release(out)
		r.out = out
		r.wrote = func(bytes int64) error { return t.pace(v, out, bytes) }
	}
	before := f.bytes()
	f.changed = false
	err = r.compare(c, from, to)
	total.add(r.effort)
	if to == it.size {
		if err != nil && to < f.size && to%block != 0 { // the sum of that block may describe only its begin
			f.sums.set(to/block, unknownSum)
		}
		if err != nil { // blocks up to this size may have sums now
			to = max(to, f.size)
		}
		f.resize(to)
	}
	v.bytes += f.bytes() - before
	f.isDirty = true
	isCutShort := err == io.EOF || err == errPauseOver || errors.Is(err, context.Cause(t.ctx))
	if err != nil && !isCutShort {
		v.forget(it.inode) // its sums may no longer describe it
		return explainReading(v.wholePath(it.path), err)
	}
	if isPaused {
		return err
	}
	if broken := v.flush(it.inode); broken != nil {
		v.forget(it.inode)
		return broken
	}
	return err
}

// readRest compares the parts of large files that the pass has left out. It returns a file that has changed there.
func (t *take) readRest(v *view) (missed string, _ error) {
	for _, it := range v.busy {
		f := v.files[it.inode]
		if f == nil || f.unread == 0 {
			continue
		}
		err := t.read(v, it, 0, f.unread, &effort{})
		if err != nil && err != io.EOF {
			return "", err
		}
		f.unread = 0
		if err != nil || f.changed {
			f.doubted = true
			return v.wholePath(it.path), nil
		}
	}
	return "", nil
}

func (t *take) flushAll() (err error) {
	for _, v := range t.views {
		for inode, f := range v.files {
			if !f.isDirty {
				continue
			}
			if failure := v.flush(inode); failure != nil {
				v.forget(inode)
				err = failure
			}
		}
	}
	t.held = 0
	return err
}

// hold limits the blocks that wait in memory.
func (t *take) hold(v *view, inode int64, bytes int64) error {
	t.held += bytes
	if t.held <= heldMax {
		return nil
	}
	f := v.files[inode]
	t.held -= int64(len(f.held)) * block
	out, err := v.openShadow(inode)
	if err != nil {
		return err
	}
	defer release(out)
	return f.held.writeTo(out)
}

func (s *shadow) openShadow(inode int64) (*os.File, error) {
	_ = unix.Fchmodat(int(s.store), nameOf(inode), 0o600, 0) // it may be new, or have the app's mode
	fd, err := s.store.open(nameOf(inode), unix.O_WRONLY|unix.O_CREAT)
	if err != nil {
		return nil, orFull(err)
	}
	return os.NewFile(uintptr(fd), "the shadow"), nil
}

// flush ends a reading. It writes the held blocks, and sets the size.
func (s *shadow) flush(inode int64) error {
	f := s.files[inode]
	out, err := s.openShadow(inode)
	if err != nil {
		return err
	}
	defer release(out)
	if err := f.held.writeTo(out); err != nil {
		return err
	}
	f.isDirty = false
	return out.Truncate(f.size)
}

// pace follows the writes to a shadow while the app runs.
func (t *take) pace(v *view, out *os.File, bytes int64) error {
	const syncEvery = 8 << 20 // bytes; otherwise the next sync of a voter would wait for all of them
	t.unsynced += bytes
	if t.unsynced < syncEvery {
		return nil
	}
	t.unsynced = 0
	// Only this call learns of a failed write, after which the shadow may differ from its sums.
	err := unix.SyncFileRange(int(out.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return orFull(err)
	}
	return roomOf(v.store).admit(amount{bytes: 1})
}

func explainReading(path string, err error) error {
	if errors.Is(err, ErrFull) {
		return fmt.Errorf(noRoomText, quote(path), err)
	}
	return about(path, err)
}
