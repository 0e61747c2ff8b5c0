package dircopy

// How does a large file cost only its changed blocks? The standby says what it has, and the holder sends the blocks that differ.
// They go into the spare, which gets the rest from the target. rsync then only sets the attributes.

import (
	"encoding/gob"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// patchMin is the size from which a file may be patched.
	patchMin = 1 << 20
	// holesMin is the number of bytes in holes from which rsync is too slow, because it reads and sends them.
	holesMin = 4 << 20
)

// patchRequest follows a patchFrame. The holder's patchAnswer follows, and then each blockChange.
type patchRequest struct {
	Path  string
	Inode int64 // as listed
	Size  int64 // of the standby's file
	Has   sumsDigest
	Spare map[int64]uint64 // the blocks in which the spare differs from that, if a cut copy may have left it
}

type patchAnswer struct {
	Declines  bool // rsync must do it
	WantsSums bool // the digest is unknown. The standby sends its pages, and gets another answer
	Size      int64
}

type blockChange struct {
	Number int64
	Sum    uint64
	Data   []byte // empty for zeros, and if the spare has it
}

var errStale = errors.New("the file is not what its sums say")

func (v version) mayBePatched() bool { return v.isRegular() && v.size >= patchMin && !v.is(linked) }

// isWorthPatching leaves the many files of a first copy or of a comparison to rsync, which needs no round trip for each.
func (e entry) isWorthPatching(isKnown bool) bool {
	switch {
	case !e.theirs.mayBePatched():
		return false
	case e.theirs.holes() > holesMin:
		return true
	case !e.ours.isRegular() || e.ours.size < patchMin:
		return false
	}
	return isKnown || e.step == transfer || e.theirs.is(restless|shadowed) || e.theirs.size > largeFile
}

// patching is the work on one file.
type patching struct {
	*fetch
	entry
	account  *account
	projects *mirror

	old, out  *os.File // the target's file, and the spare; nil: there is none
	oldSums   *sums
	outSums   *sums
	wanted    *sums
	size      int64
	knewSpare bool
	isStaged  bool
}

// patch returns the method by which rsync must finish a file. That is "whole" if nothing could be done.
func (f *fetch) patch(e entry, projects *mirror) (method, error) {
	p := patching{fetch: f, entry: e, account: f.ledger.open(e.path), projects: projects, oldSums: newSums(), outSums: newSums()}
	defer p.close()
	if err := p.openOld(); err != nil {
		return whole, f.talk.advance() // rsync needs no old file
	}
	p.openSpare()
	changes, err := p.ask()
	if err != nil {
		return whole, err
	}
	if changes == nil {
		return whole, p.giveUp()
	}
	if err := p.receive(changes); err != nil {
		return whole, err
	}
	if !p.isStaged && e.step == compare && p.size == p.account.target.size {
		p.keepOld()
		return relink, nil
	}
	err = p.complete()
	if errors.Is(err, errStale) || err == io.EOF {
		return whole, p.giveUp()
	}
	return finish, err
}

func (p *patching) close() {
	for _, file := range []*os.File{p.old, p.out} {
		if file != nil {
			release(file)
		}
	}
}

func (p *patching) openOld() error {
	if !p.ours.isRegular() {
		p.account.target = summed{}
		return nil
	}
	d, name, err := p.target.parent(p.path)
	if err != nil {
		return err
	}
	if p.old, err = d.file(name); err != nil {
		return err
	}
	p.account.target, err = p.sumsOf(p.old, p.account.target)
	p.oldSums = p.account.target.sums
	return err
}

// sumsOf reads a file unless it is known.
func (f *fetch) sumsOf(file *os.File, known summed) (summed, error) {
	now, err := dir(file.Fd()).stat("")
	if err != nil || !now.isRegular() {
		return summed{}, errStale
	}
	if known.sumsFor(now, f.key) != nil {
		return known, nil
	}
	found, err := f.talk.readSums(f.key, ownContent{file}, now.size, f.talk.advance)
	if err != nil {
		return summed{}, err
	}
	return summed{now, f.key, found}, nil
}

// openSpare ignores errors, because the file can be written anew.
func (p *patching) openSpare() {
	known := p.account.spare
	p.account.spare = summed{}
	d, name, err := p.spare.parent(sparePath(p.path))
	if err != nil {
		return
	}
	before, _ := d.stat(name) // then there is none
	p.knewSpare = known.sumsFor(before, p.key) != nil
	if !before.exists() || !p.knewSpare && !p.spare.isOnDisk(sparePath(p.path)) {
		return
	}
	file, err := openSpare(d, name)
	if err != nil {
		_ = d.unlink(name) // otherwise it is a poor basis
		return
	}
	if p.knewSpare {
		known.version, _ = d.stat(name) // it has a new mode. After an error, it is read
	}
	if p.account.spare, err = p.sumsOf(file, known); err != nil {
		release(file)
		return
	}
	p.out = file
	p.outSums = p.account.spare.sums
}

// ask returns nil if the holder declines.
func (p *patching) ask() (*gob.Decoder, error) {
	request := patchRequest{Path: p.path, Inode: p.theirs.inode, Size: p.account.target.size, Has: p.oldSums.digest()}
	if !p.knewSpare {
		request.Spare = map[int64]uint64{}
		for n := range p.outSums.differences(p.oldSums) {
			if sum := p.outSums.at(n); sum != 0 {
				request.Spare[n] = sum
			}
		}
	}
	if err := sendJSON(p.talk, patchFrame, p.questionAbout(p.theirs.is(shadowed) && p.isInstant)); err != nil {
		return nil, err
	}
	both := &stream{talk: p.talk}
	to := gob.NewEncoder(both)
	from := gob.NewDecoder(both)
	var answer patchAnswer
	if err := to.Encode(request); err != nil {
		return nil, err
	}
	if err := from.Decode(&answer); err != nil {
		return nil, err
	}
	if answer.WantsSums {
		if err := to.Encode(p.oldSums.export()); err != nil {
			return nil, err
		}
		if err := from.Decode(&answer); err != nil {
			return nil, err
		}
	}
	if answer.Declines {
		_, err := io.Copy(io.Discard, both)
		return nil, err
	}
	p.size = answer.Size
	return from, nil
}

// receive stages the file at the first change.
func (p *patching) receive(changes *gob.Decoder) error {
	p.wanted = p.oldSums.clone()
	for buffer := make([]byte, block); ; {
		c := blockChange{Data: buffer[:0]}
		if err := changes.Decode(&c); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if c.Number < 0 || len(c.Data) > block || c.Sum != 0 && c.Number >= blocksIn(p.size) {
			return errBadFrame
		}
		if err := p.moveToStage(); err != nil {
			return err
		}
		p.wanted.set(c.Number, c.Sum)
		if len(c.Data) == 0 {
			continue
		}
		if _, err := p.out.WriteAt(c.Data, c.Number*block); err != nil {
			return err
		}
		p.outSums.set(c.Number, c.Sum)
		p.meter.add(len(c.Data))
		if err := p.wrote(int64(len(c.Data))); err != nil {
			return err
		}
	}
}

// moveToStage takes the spare, or makes an empty file.
func (p *patching) moveToStage() error {
	if p.isStaged {
		return nil
	}
	parent, name := split(p.path)
	to, err := p.projects.make(parent)
	if err != nil {
		return err
	}
	to.allowWrites()
	has := p.account.spare.allocated
	p.account.spare = summed{}
	if p.out == nil || moveBetween(&p.spare, &p.stage, sparePath(p.path), p.path) != nil { // it may belong to another quota
		has = 0
		if err := p.create(to, name); err != nil {
			return err
		}
	}
	p.isStaged = true
	p.meter.expected += p.theirs.data()
	if err := p.admit(amount{bytes: p.theirs.data() - has}); err != nil {
		return err
	}
	p.outSums.truncate(p.size)
	return p.out.Truncate(p.size)
}

func (p *patching) create(d dir, name string) error {
	fd, err := d.open(name, unix.O_CREAT|unix.O_EXCL|unix.O_RDWR)
	if err != nil {
		return err
	}
	if p.out != nil {
		release(p.out)
	}
	p.out = os.NewFile(uintptr(fd), name)
	p.outSums = newSums()
	return nil
}

func (p *patching) wrote(bytes int64) error { return p.pacer.wrote(p.talk.ctx, p.work, bytes) }

// complete gives the staged file the blocks that the target has already.
func (p *patching) complete() error {
	if err := p.moveToStage(); err != nil {
		return err
	}
	for _, r := range runsOf(p.outSums, p.wanted) {
		if err := p.fill(r); err != nil {
			return err
		}
	}
	if p.outSums.digest() != p.wanted.digest() {
		return errStale
	}
	if err := blank(p.out, p.theirs); err != nil {
		return err
	}
	staged, err := dir(p.out.Fd()).stat("")
	if err != nil {
		return err
	}
	p.account.staged = summed{staged, p.key, p.outSums}
	p.blanks[p.path] = true
	p.lendOld() // it becomes the next spare
	return nil
}

// blockRun is a range of blocks that a file lacks.
type blockRun struct {
	first, end int64
	isZeros    bool
}

func runsOf(has, wants *sums) (runs []blockRun) {
	for n := range has.differences(wants) {
		isZeros := wants.at(n) == 0
		if last := len(runs) - 1; last >= 0 && runs[last].end == n && runs[last].isZeros == isZeros {
			runs[last].end++
		} else {
			runs = append(runs, blockRun{n, n + 1, isZeros})
		}
	}
	return runs
}

func (p *patching) fill(run blockRun) error {
	from := run.first * block
	to := run.end * block
	r := reading{key: p.key, sums: p.outSums, out: p.out, reader: &p.talk.reader, advance: p.talk.advance, wrote: p.wrote}
	if !run.isZeros && p.old == nil {
		return errStale
	}
	if !run.isZeros {
		return r.compareData(ownContent{p.old}, from, min(to, p.size))
	}
	if unix.Fallocate(int(p.out.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, to-from) == nil {
		r.out = nil // otherwise it gets zeros
	}
	if err := r.clear(from, to); err != nil || to <= p.size {
		return err
	}
	return p.out.Truncate(p.size)
}

// keepOld is for a file with the same content. The sums of one that rests are not worth their memory.
func (p *patching) keepOld() {
	p.lendOld()
	if !p.theirs.is(restless|shadowed) && !p.knewSpare {
		delete(p.ledger, p.path)
	}
}

// lendOld links the target's file into the basis, which changes its ctime.
func (p *patching) lendOld() {
	if p.old == nil {
		return
	}
	before, _ := dir(p.old.Fd()).stat("") // after an error, the sums are of no file
	p.lendBasis(p.entry, false)
	if before.sameState(p.account.target.version) {
		p.account.target.version, _ = dir(p.old.Fd()).stat("")
	} else {
		p.account.target = summed{}
	}
}

// giveUp leaves the file to rsync, for which the target's file is a better basis than its predecessor.
func (p *patching) giveUp() error {
	delete(p.ledger, p.path)
	if p.isStaged {
		return p.stage.remove(p.path)
	}
	if p.knewSpare {
		return p.spare.remove(sparePath(p.path))
	}
	return nil
}

// cutBack removes what rsync has appended to a patched file. That may be the end of another file, which has taken its place.
func (f *fetch) cutBack(e entry, staged version) (isCut bool, _ error) {
	patched := f.ledger[e.path].staged
	if !staged.isRegular() || staged.inode != patched.inode || staged.size <= patched.size {
		return false, nil
	}
	d, name, err := f.stage.parent(e.path)
	if err != nil {
		return false, err
	}
	file, err := d.openOwn(name)
	if err != nil {
		return false, err
	}
	defer release(file)
	if err := file.Truncate(patched.size); err != nil {
		return false, err
	}
	if err := dir(file.Fd()).setMode(staged.permissions()); err != nil {
		return false, err
	}
	return true, unix.UtimesNanoAt(int(d), name, timesFor(e.theirs.mtime), unix.AT_SYMLINK_NOFOLLOW)
}
