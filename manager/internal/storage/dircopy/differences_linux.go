package dircopy

// Which blocks does the holder send for a patch? The sums of its shadow say that. Any other file is read for its sums.

import (
	"bufio"
	"encoding/gob"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/appdata"
)

var errDamagedShadow = errors.New("its shadow is damaged. If that goes on, check the owner's disk")

// original is the holder's version of a file.
type original struct {
	content
	sums     *sums
	size     int64
	isSparse bool
	shadows  *shadows // nil: it is in the data
}

// patchTalk is the holder's end of one patch.
type patchTalk struct {
	patchRequest
	talk   *talk
	source Source
	memo   *memo

	from   *gob.Decoder
	to     *gob.Encoder
	buffer *bufio.Writer
}

func (s Source) sendPatch(t *talk, root dir, q question, taken *instant, camera *Camera) error {
	both := &stream{talk: t}
	p := patchTalk{talk: t, source: s, memo: &camera.memo, from: gob.NewDecoder(both), buffer: bufio.NewWriterSize(both, frameMax)}
	p.to = gob.NewEncoder(p.buffer)
	if err := p.from.Decode(&p.patchRequest); err != nil {
		return err
	}
	if s.TopOnly || !isDataPath(p.Path) {
		return errBadFrame
	}
	var o *original
	if q.Instant {
		o = taken.shadows.original(s.Path, p.Inode)
	} else {
		o = p.readOriginal(root, occasion{q.Last, camera.epoch.Load()})
	}
	err := p.answer(o)
	if errors.Is(err, errDamagedShadow) {
		o.shadows.isDamaged.Store(true)
		camera.epoch.Add(1)
	}
	if err != nil {
		return about(p.Path, err)
	}
	if err := p.buffer.Flush(); err != nil {
		return err
	}
	return t.send(endFrame, nil)
}

func isDataPath(path string) bool {
	names := strings.Split(path, "/")
	isOdd := func(name string) bool { return name == "" || name == "." || name == ".." }
	return appdata.IsData(names[0]) && !slices.ContainsFunc(names, isOdd)
}

// original returns nil if the shadow has yielded its room.
func (all *shadows) original(source string, inode int64) *original {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.of[source]
	f := s.files[inode]
	if f == nil {
		return nil
	}
	file, err := s.store.file(nameOf(inode))
	if err != nil {
		return nil
	}
	return &original{ownContent{file}, f.sums.clone(), f.size, f.seen.holes() > holesMin, all}
}

// readOriginal returns nil after an error, which rsync then explains.
func (p *patchTalk) readOriginal(root dir, when occasion) *original {
	file, _ := pin(root, p.Path, p.Inode)
	if file == nil {
		return nil
	}
	defer release(file)
	now, err := dir(file.Fd()).stat("")
	if err != nil {
		return nil
	}
	open := func() (content, error) { return openContent(p.talk.ctx, file, 0, p.source.InProcess && !when.isLast) }
	read := func(advance func() error) (*sums, error) {
		c, err := open()
		if err != nil {
			return nil, err
		}
		defer release(c)
		return p.talk.readSums(ownKey, c, now.size, advance)
	}
	var found *sums
	if when.isLast || p.isQuiet(file, now) {
		found, err = p.memo.share(p.talk, p.file(), now, when, read)
	} else {
		found, err = read(p.talk.advance)
	}
	if err != nil {
		return nil
	}
	c, err := open()
	if err != nil {
		return nil
	}
	return &original{content: c, sums: found, size: now.size, isSparse: now.holes() > holesMin}
}

func (p *patchTalk) isQuiet(file *os.File, now version) bool {
	return p.talk.search.recent().doubts(found{version: now, in: dir(file.Fd()), path: p.Path}, time.Now()) == 0
}

func (p *patchTalk) file() inodeOf { return inodeOf{p.source.Path, p.Inode} }

func (p *patchTalk) answer(o *original) error {
	if o == nil {
		return p.to.Encode(patchAnswer{Declines: true})
	}
	defer release(o)
	digest := o.sums.digest()
	theirs := o.sums
	if digest != p.Has {
		var err error
		if theirs, err = p.theirSums(); err != nil {
			return err
		}
	}
	if !o.isSparse && hasMoved(o.sums, theirs, min(o.size, p.Size)) {
		return p.to.Encode(patchAnswer{Declines: true})
	}
	p.memo.noteSent(p.file(), digest, o.sums)
	if err := p.to.Encode(patchAnswer{Size: o.size}); err != nil {
		return err
	}
	buffer := make([]byte, block)
	for n := range o.sums.differences(theirs) {
		change := blockChange{Number: n, Sum: o.sums.at(n)}
		if change.Sum != 0 && change.Sum != p.Spare[n] {
			if err := o.read(&change, buffer); err != nil {
				return err
			}
		}
		if err := p.to.Encode(change); err != nil {
			return err
		}
	}
	return nil
}

func (p *patchTalk) theirSums() (*sums, error) {
	if known := p.memo.sent(p.file(), p.Has); known != nil {
		return known, nil
	}
	if err := p.to.Encode(patchAnswer{WantsSums: true}); err != nil {
		return nil, err
	}
	if err := p.buffer.Flush(); err != nil {
		return nil, err
	}
	var pages map[int64]page
	if err := p.from.Decode(&pages); err != nil {
		return nil, err
	}
	for index := range pages {
		if index < 0 || index > p.Size/pageSize {
			return nil, errBadFrame
		}
	}
	return sumsFrom(pages), nil
}

// hasMoved reports whether the last third of a common size differs in each block, as in a dump that has got a new line.
// Only rsync finds content at another offset.
func hasMoved(ours, theirs *sums, size int64) bool {
	end := size / block
	for n := end - end/3; n < end; n++ {
		if ours.at(n) == theirs.at(n) {
			return false
		}
	}
	return end >= 3
}

// read sends a block of the data as it is now. The standby learns from the file's times that it has changed.
func (o *original) read(change *blockChange, buffer []byte) error {
	at := change.Number * block
	change.Data = buffer[:min(block, o.size-at)]
	n, err := o.ReadAt(change.Data, at)
	if err != nil && err != io.EOF {
		return err
	}
	clear(change.Data[n:])
	sum := ownKey.sumOf(change.Data)
	if sum != change.Sum && o.shadows != nil {
		return errDamagedShadow
	}
	change.Sum = sum
	return nil
}
