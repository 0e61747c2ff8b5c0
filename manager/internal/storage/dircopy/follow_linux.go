package dircopy

// How does a pass bring the shadow of one file up to date?

import (
	"bytes"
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
	file, err := v.pin(it)
	if file == nil {
		p.moving = append(p.moving, path)
		return about(path, err)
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
	err = t.read(v, it, from, it.size)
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
			err := t.read(u.view, u.item, f.unread, u.size)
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
func (v *view) pin(it item) (*os.File, error) {
	t := tree{root: v.data}
	defer t.close()
	d, name, err := t.parent(it.path)
	if err != nil {
		return nil, unlessGone(err)
	}
	fd, err := d.open(name, unix.O_PATH)
	if err != nil {
		return nil, unlessGone(err)
	}
	if now, err := dir(fd).stat(""); err != nil || now.inode != it.inode || !now.isRegular() {
		dir(fd).close()
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// adopt gives a file its place in the shadow, unless no pause could ever read it.
func (t *take) adopt(v *view, it item, file *os.File) (*busyFile, error) {
	if size := min(it.size, it.allocated); t.timeFor(size) > 2*t.scene.PauseMax {
		tooLarge := tooLargeFile{inodeOf{v.source.Path, it.inode}, v.wholePath(it.path), size}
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
	f := &busyFile{path: it.path, sums: map[int64]uint64{}, pass: t.serial, doubted: true}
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

// read compares a part of a file, and patches the shadow. During a pause, the patches wait in memory.
func (t *take) read(v *view, it item, from, to int64) error {
	f := v.files[it.inode]
	c, err := openContent(t.ctx, f.later, from, t.scene.InProcess)
	if err != nil {
		return about(v.wholePath(it.path), err)
	}
	defer release(c)
	before := f.bytes()
	f.changed = false
	r := reading{busyFile: f, buffer: t.buffer, advance: t.step}
	var broken error
	r.put = func(p patch) error {
		f.held = append(f.held, patch{p.at, bytes.Clone(p.data)})
		t.held += int64(len(p.data))
		if t.held > heldMax || t.deadline.IsZero() && t.held > 4*piece {
			broken = t.flush(v, it.inode, false)
		}
		return broken
	}
	err = r.compare(c, from, to)
	if to == it.size {
		if err != nil { // blocks up to this size may have sums now
			to = max(to, f.size)
		}
		f.resize(to)
	}
	v.bytes += f.bytes() - before
	if r.bytes > 8<<20 {
		t.speed = float64(r.bytes) / r.took.Seconds()
	}
	if broken == nil && t.deadline.IsZero() {
		broken = t.flush(v, it.inode, true)
	}
	if broken != nil {
		v.forget(it.inode) // its sums no longer describe it
		return broken
	}
	f.isDirty = !t.deadline.IsZero()
	if err == io.EOF || err == errPauseOver {
		return err
	}
	return about(v.wholePath(it.path), err)
}

// readRest compares the parts of large files that the pass has left out. It returns a file that has changed there.
func (t *take) readRest(v *view) (missed string, _ error) {
	for _, it := range v.busy {
		f := v.files[it.inode]
		if f == nil || f.unread == 0 {
			continue
		}
		err := t.read(v, it, 0, f.unread)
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
			if failure := t.flush(v, inode, true); failure != nil {
				v.forget(inode)
				err = failure
			}
		}
	}
	t.held = 0
	return err
}

// flush writes the patches of a file. At the end of a reading, it also sets the size.
func (t *take) flush(v *view, inode int64, isEnd bool) error {
	const syncEvery = 8 << 20 // bytes; otherwise the next sync of a voter would wait for all of them
	f := v.files[inode]
	_ = unix.Fchmodat(int(v.store), nameOf(inode), 0o600, 0) // it may be new, or have the app's mode
	fd, err := v.store.open(nameOf(inode), unix.O_WRONLY|unix.O_CREAT)
	if err != nil {
		return orFull(err)
	}
	out := os.NewFile(uintptr(fd), "the shadow")
	defer release(out)
	for _, p := range f.held {
		if _, err := out.WriteAt(p.data, p.at); err != nil {
			return orFull(err)
		}
		t.held -= int64(len(p.data))
		t.unsynced += int64(len(p.data))
	}
	f.held = nil
	if isEnd {
		f.isDirty = false
		return out.Truncate(f.size)
	}
	if t.unsynced < syncEvery || !t.deadline.IsZero() {
		return nil
	}
	t.unsynced = 0
	// Only this call learns of a failed write, after which the shadow may differ from its sums.
	err = unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return orFull(err)
	}
	if err := roomOf(v.store).admit(amount{bytes: 1}); err != nil {
		return fmt.Errorf(noRoomText, quote(v.source.Path), err)
	}
	return nil
}
