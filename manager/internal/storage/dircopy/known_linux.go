package dircopy

// How do quiet files stay off the network? Both ends cut the holder's list into pieces, at names that a hash picks.
// The standby sends the digests of the pieces in its record. Where the holder finds them again, it sends only a reference.

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
)

const (
	digestSize = 16
	digestsMax = 2500 // they fit into one frame
	// The mean number of names in a piece. A longer list gets longer pieces.
	pieceMin, pieceMax = 128, 1 << 15
)

// known is the part of a question that says what the standby has of the list.
type known struct {
	Piece   uint32 `json:"piece,omitempty"`
	Digests []byte `json:"digests,omitempty"`
}

type pieceDigest [digestSize]byte

// cut calls visit for each piece of a list. The entries are valid until it returns.
func cut(list producer, mean uint32, visit func(pieceDigest, []entry) error) error {
	var entries []entry
	var text []byte
	flush := func() error {
		if len(entries) == 0 {
			return nil
		}
		sum := sha256.Sum256(text)
		err := visit(pieceDigest(sum[:digestSize]), entries)
		entries, text = entries[:0], text[:0]
		return err
	}
	err := list(func(e entry) error {
		entries = append(entries, e)
		at := len(text)
		text = append(text, e.path...)
		isPicked := crc32.ChecksumIEEE(text[at:])%mean == 0
		text = append(text, 0)
		for _, n := range e.theirs.numbers() {
			text = binary.LittleEndian.AppendUint64(text, uint64(n))
		}
		// The record has other numbers for the top than the holder has sent.
		if isPicked || e.path == top || len(entries) == int(8*mean) {
			return flush()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// reference stands for pieces that follow each other in the record. It has the last path of the last one.
// The holder's lists have no staged files, so that field is free for the number of the first, counted from 1.
func reference(first int, lastPath string) entry {
	return entry{path: lastPath, staged: version{inode: int64(first + 1)}}
}

// shorten is the holder's end.
func (k known) shorten(list producer) producer {
	if k.Piece == 0 || k.Piece > pieceMax {
		return list
	}
	numbers := map[pieceDigest]int{}
	for i := range len(k.Digests) / digestSize {
		numbers[pieceDigest(k.Digests[i*digestSize:])] = i
	}
	return func(add func(entry) error) error {
		var first, count int // the known pieces that are not yet sent
		var lastPath string
		refer := func() error {
			if count == 0 {
				return nil
			}
			count = 0
			return add(reference(first, lastPath))
		}
		err := cut(list, k.Piece, func(digest pieceDigest, entries []entry) error {
			number, isKnown := numbers[digest]
			if !isKnown || number != first+count {
				if err := refer(); err != nil {
					return err
				}
				first = number
			}
			if isKnown {
				count++
				lastPath = entries[len(entries)-1].path
				return nil
			}
			for _, e := range entries {
				if err := add(e); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		return refer()
	}
}

// recollection is the standby's end.
type recollection struct {
	known
	list       producer // the holder's list as of the last commit
	firstPaths []string // of each piece
}

var errManyPieces = errors.New("too many pieces")

// recollect takes a record that stays as it is while the result is in use. What a damaged one lacks comes from the holder.
func recollect(record producer, advance func() error) *recollection {
	r := &recollection{}
	r.list = func(add func(entry) error) error {
		return record(func(e entry) error {
			e = e.committed()
			if !e.theirs.exists() {
				return nil
			}
			return add(entry{path: e.path, theirs: e.theirs})
		})
	}
	for mean := uint32(pieceMin); mean <= pieceMax; mean *= 4 {
		r.known, r.firstPaths = known{Piece: mean}, nil
		err := cut(r.list, mean, func(digest pieceDigest, entries []entry) error {
			if len(r.firstPaths) == digestsMax {
				return errManyPieces
			}
			r.Digests = append(r.Digests, digest[:]...)
			r.firstPaths = append(r.firstPaths, entries[0].path)
			return advance()
		})
		if err != errManyPieces {
			break
		}
	}
	return r
}

// restore undoes shorten.
func (r *recollection) restore(short producer) producer {
	return func(add func(entry) error) error {
		old := read(r.list)
		defer old.stop()
		previous := top
		return short(func(e entry) error {
			after := previous
			previous = e.path
			number := e.staged.inode - 1
			if number == -1 {
				return add(e)
			}
			if number < 0 || number >= int64(len(r.firstPaths)) {
				return errBadList
			}
			first := r.firstPaths[number]
			if first != top && !before(after, first) {
				return errBadList
			}
			for next := old.take(first); next.theirs.exists() && !before(e.path, next.path); next = old.pop() {
				if err := add(next); err != nil || next.path == e.path {
					return err
				}
			}
			return errBadList
		})
	}
}
