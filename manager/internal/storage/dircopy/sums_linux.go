package dircopy

// How do two machines know the same content without reading it? Each block of a large file has a sum.

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/minio/highwayhash"
)

const (
	block      = 16 << 10
	piece      = 16 * block // is read at once, and stays in the processor's cache
	pageBlocks = 64
	pageSize   = pageBlocks * block
)

var zeros [block]byte

// hashKey is secret, so that no user of an app can make two blocks with one sum.
type hashKey [highwayhash.Size]byte

// ownKey is that of all sums for which this process is the holder.
var ownKey = newKey()

func newKey() (key hashKey) {
	rand.Read(key[:])
	return key
}

// sumOf is 0 only for zeros, so a hole needs no sums.
func (k *hashKey) sumOf(data []byte) uint64 {
	if bytes.Equal(data, zeros[:len(data)]) {
		return 0
	}
	return highwayhash.Sum64(data, k[:]) | 1
}

// unknownSum is that of no block, because all others are odd or 0.
const unknownSum = 2

// page has the sums of blocks that follow each other.
type page [pageBlocks]uint64

// sums describe the content of one file. Its size is not a part of them.
type sums struct {
	pages map[int64]*page // a hole has none
	count int64           // of the blocks that are not zeros
}

func newSums() *sums { return &sums{pages: map[int64]*page{}} }

// sumsFrom takes the pages of a peer.
func sumsFrom(pages map[int64]page) *sums {
	s := newSums()
	for index, p := range pages {
		for i, sum := range p {
			s.set(index*pageBlocks+int64(i), sum)
		}
	}
	return s
}

// export returns a copy of the pages.
func (s *sums) export() map[int64]page {
	pages := map[int64]page{}
	for index, p := range s.pages {
		pages[index] = *p
	}
	return pages
}

func (s *sums) clone() *sums {
	c := &sums{pages: make(map[int64]*page, len(s.pages)), count: s.count}
	for index, p := range s.pages {
		c.pages[index] = new(*p)
	}
	return c
}

func (s *sums) bytes() int64 { return s.count * block }

func (s *sums) page(index int64) page {
	if p := s.pages[index]; p != nil {
		return *p
	}
	return page{}
}

func (s *sums) at(number int64) uint64 {
	if p := s.pages[number/pageBlocks]; p != nil {
		return p[number%pageBlocks]
	}
	return 0
}

func (s *sums) set(number int64, sum uint64) {
	old := s.at(number)
	if sum == old {
		return
	}
	index := number / pageBlocks
	if s.pages[index] == nil {
		s.pages[index] = &page{}
	}
	s.pages[index][number%pageBlocks] = sum
	if old == 0 {
		s.count++
	}
	if sum != 0 {
		return
	}
	s.count--
	if *s.pages[index] == (page{}) {
		delete(s.pages, index)
	}
}

// filled returns the blocks with data from one number up to another. The range may be far larger than all data of the file.
func (s *sums) filled(first, end int64) (numbers []int64) {
	var indexes []int64
	if (end-first)/pageBlocks < int64(len(s.pages)) {
		for index := first / pageBlocks; index*pageBlocks < end; index++ {
			indexes = append(indexes, index)
		}
	} else {
		indexes = slices.Sorted(maps.Keys(s.pages))
	}
	for _, index := range indexes {
		for i, sum := range s.page(index) {
			if n := index*pageBlocks + int64(i); sum != 0 && first <= n && n < end {
				numbers = append(numbers, n)
			}
		}
	}
	return numbers
}

// truncate forgets the blocks that begin at a size or later.
func (s *sums) truncate(size int64) {
	const blocksMax = 1 << 49
	for _, n := range s.filled(blocksIn(size), blocksMax) {
		s.set(n, 0)
	}
}

func blocksIn(size int64) int64 { return size/block + min(size%block, 1) }

// differences yields the numbers of the blocks that differ, in their order. The caller may change a block that it has got.
func (s *sums) differences(other *sums) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		indexes := slices.AppendSeq(slices.Collect(maps.Keys(s.pages)), maps.Keys(other.pages))
		slices.Sort(indexes)
		for _, index := range slices.Compact(indexes) {
			theirs := other.page(index)
			for i, sum := range s.page(index) {
				if sum != theirs[i] && !yield(index*pageBlocks+int64(i)) {
					return
				}
			}
		}
	}
}

// sumsDigest names a content.
type sumsDigest [sha256.Size]byte

func (s *sums) digest() sumsDigest {
	hash := sha256.New()
	var text []byte
	for _, index := range slices.Sorted(maps.Keys(s.pages)) {
		text = binary.LittleEndian.AppendUint64(text[:0], uint64(index))
		for _, sum := range s.pages[index] {
			text = binary.LittleEndian.AppendUint64(text, sum)
		}
		hash.Write(text)
	}
	return sumsDigest(hash.Sum(nil))
}
