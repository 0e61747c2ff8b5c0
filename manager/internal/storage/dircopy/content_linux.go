package dircopy

// How is a change found that leaves no trace in a file's size and times?

import (
	"crypto/sha256"
	"hash/crc32"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

const (
	// writeTime is how long after its ctime a file may still change: a write sets the time first.
	writeTime = 2 * time.Second
	// mappingsLife is how long all apps share one search for mapped files.
	mappingsLife = 5 * time.Second
	// Files up to this age are in the cache, and may have been restless in the copy before the last one.
	// A checksum settles that ten times faster than rsync.
	youngAge           = 2 * time.Minute
	youngBudget budget = 1 << 30
	// openCost is the number of bytes that take as long to read as a file takes to open.
	openCost = 16 << 10
	// holesMax limits the holes of a file that gets a checksum, which reads them.
	holesMax = 1 << 30
)

// mappings are the files that processes could write through memory at one time. Only the first such write sets a ctime.
type mappings struct {
	at     time.Time
	inodes map[int64][]mapping
}

type mapping struct {
	pid    int
	device uint64
	name   string
}

// writersOf returns the processes that have mapped a file. On overlayfs and Btrfs, a file has two numbers for its device,
// so its name counts too. A file with several names may be mapped under any of them.
func (m mappings) writersOf(path string, v version, in dir) (pids []int) {
	_, name := split(path)
	for _, part := range m.inodes[v.inode] {
		if part.name == strings.ReplaceAll(name, "\n", `\012`) || part.device == in.device() || v.is(linked) && !in.hasOneDevice() {
			pids = append(pids, part.pid)
		}
	}
	return pids
}

// mappingSearch keeps the latest search, because one reads the maps of all processes.
type mappingSearch struct {
	mu     sync.Mutex
	latest mappings
}

// sharedSearch serves all apps of the node.
var sharedSearch mappingSearch

func (s *mappingSearch) recent() mappings { return s.within(mappingsLife) }

func (s *mappingSearch) within(age time.Duration) mappings {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.latest.at) > age {
		s.latest = findMappings()
	}
	return s.latest
}

// hasClockJumped reports whether somebody has set the clock since m was found. The next search is then a new one.
func (s *mappingSearch) hasClockJumped(m mappings) bool {
	now := time.Now()
	if drift := now.Round(0).Sub(m.at.Round(0)) - now.Sub(m.at); drift.Abs() < writeTime/2 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = mappings{}
	return true
}

func findMappings() mappings {
	m := mappings{at: time.Now(), inodes: map[int64][]mapping{}}
	pids, _ := procinfo.All() // without /proc, rsync fails
	for _, pid := range pids {
		for _, part := range procinfo.WritableMappings(pid) { // it may have ended, or be another user's
			m.inodes[int64(part.Inode)] = append(m.inodes[int64(part.Inode)], mapping{pid, part.Device, filepath.Base(part.Path)})
		}
	}
	return m
}

// doubts returns the ways in which a file may change and keep its ctime. One that was mapped after the search has a later ctime.
func (m mappings) doubts(f found, now time.Time) (traits int64) {
	v := f.version
	grain := 2 * tick
	if v.ctime%1e9 == 0 {
		grain += time.Second // this file system has whole seconds
	}
	if v.ctime >= now.UnixNano()-int64(grain) {
		traits |= fresh
	}
	if v.isRegular() && (len(m.writersOf(f.path, v, f.in)) > 0 || v.ctime >= m.at.UnixNano()-int64(writeTime)) {
		traits |= restless
	}
	return traits
}

// budget is the number of bytes that the holder may still read for checksums.
type budget int64

func (b *budget) spend(bytes int64) bool {
	if bytes >= int64(*b)-openCost {
		return false
	}
	*b -= budget(bytes + openCost)
	return true
}

// sumBudget returns how many bytes the last copy reads of files that seem unchanged.
func sumBudget(d dir) budget {
	var s unix.Statfs_t
	_ = unix.Fstatfs(int(d), &s) // then the type is unknown
	switch uint32(s.Type) {
	case unix.TMPFS_MAGIC: // even the first write through memory may set no time
		return math.MaxInt64
	case unix.OVERLAYFS_SUPER_MAGIC: // it may lie on tmpfs
		return 1 << 30
	}
	return 32 << 20
}

// checksum joins the two CRCs that processors compute quickly.
type checksum struct{ ieee, castagnoli uint32 }

func (c *checksum) add(data []byte) {
	c.ieee = crc32.Update(c.ieee, crc32.IEEETable, data)
	c.castagnoli = crc32.Update(c.castagnoli, crc32.MakeTable(crc32.Castagnoli), data)
}

// value is never 0.
func (c *checksum) value() int64 { return int64(c.ieee)<<32 | int64(c.castagnoli) | 1 }

// scanner reads whole files.
type scanner struct {
	advance func() error // is called for each piece
	buffer  []byte
}

func (s *scanner) sum(d dir, name string) (int64, error) {
	var sum checksum
	fd, err := d.open(name, unix.O_NONBLOCK|unix.O_NOCTTY)
	if err != nil {
		return sum.value(), err
	}
	defer func() { _ = unix.Close(fd) }()
	if s.buffer == nil {
		s.buffer = make([]byte, 128<<10)
	}
	for {
		n, err := unix.Read(fd, s.buffer)
		if n <= 0 {
			return sum.value(), err
		}
		sum.add(s.buffer[:n])
		if err := s.advance(); err != nil {
			return sum.value(), err
		}
	}
}

// identify returns what is equal only for equal contents of the same size.
func (f *fetch) identify(t *tree, path string, v version, known summed) (sumsDigest, error) {
	d, name, err := t.parent(path)
	if err != nil {
		return sumsDigest{}, err
	}
	if !v.isRegular() {
		text, err := d.readlink(name)
		return sha256.Sum256([]byte(text)), err
	}
	file, err := d.file(name)
	if err != nil {
		return sumsDigest{}, err
	}
	defer release(file)
	if known, err = f.sumsOf(file, known); err != nil {
		return sumsDigest{}, err
	}
	return known.sums.digest(), nil
}
