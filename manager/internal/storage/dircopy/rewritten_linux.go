package dircopy

// Is a busy file rewritten in place? Then it is a database, whatever its format, because a blurred copy mixes old and new blocks.
// A log only grows, or is emptied. A file that is replaced by a rename is another file each time.

import (
	"context"
	"hash/maphash"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

const (
	// rewrittenMin is in bytes. A smaller file, such as a status or a lock, is written and copied in one piece.
	rewrittenMin = block
	busyFor      = 10 * time.Minute // after the last change
	suspectsMax  = 256

	// One rewrite proves nothing: a log may have been rotated, and an append sets the time before the size.
	rewritesMin = 2
	// A new suspect gets these looks at once. Later searches give it one each.
	firstLooks = 10
	lookPause  = 100 * time.Millisecond

	sampleCount = 32
	sampleSize  = 4 << 10
)

var hashSeed = maphash.MakeSeed()

// Search looks for the databases in some data, and remembers its busy files from one call to the next.
// The zero value is ready. Only one method may run at a time, and each may hang.
type Search struct {
	Waited time.Duration // how long the last call has slept between its looks

	suspects map[string]*suspect
}

// suspect is a busy file.
type suspect struct {
	dir, path string
	born      unix.StatxTimestamp // a new file may get the inode of the one that it replaces
	seen      version
	sample    uint64

	looks, rewrites int // the rewrites since the file has last changed in another way
}

func (s *suspect) isRewritten() bool { return s.rewrites >= rewritesMin }

// inquiry is one call of a Search.
type inquiry struct {
	*Search
	Scope
	ctx  context.Context
	last map[string]*suspect
}

func (s *Search) begin(ctx context.Context, scope Scope) *inquiry {
	in := &inquiry{s, scope, ctx, s.suspects}
	s.suspects, s.Waited = map[string]*suspect{}, 0
	return in
}

func (in *inquiry) header(f found) string {
	if in.InProcess {
		return readHeaderInChild(in.ctx, f)
	}
	return readHeader(f)
}

// FindRewritten returns a busy file that is rewritten in place and not left out, or "".
func (s *Search) FindRewritten(ctx context.Context, scope Scope) string {
	in := s.begin(ctx, scope)
	for _, path := range scope.Paths {
		root, err := resolve(path, false)
		if err != nil {
			continue
		}
		_, _ = walk(root, skipping(scope.Except), func(f found) error { // the copy reports what it can't read
			in.note(path, f)
			return ctx.Err()
		})
		root.close()
	}
	if all := in.rewritten(); len(all) > 0 {
		return all[0]
	}
	return ""
}

// note reports whether a file is a suspect. One that has been rewritten remains so while it rests.
func (in *inquiry) note(dir string, f found) bool {
	if !f.isRegular() || f.size < rewrittenMin {
		return false
	}
	path := filepath.Join(dir, f.path)
	s := in.last[path]
	isBusy := time.Since(time.Unix(0, f.mtime)) < busyFor
	// Many files that were written once must not crowd out one that was written a moment ago.
	hasRoom := len(in.suspects) < suspectsMax || time.Since(time.Unix(0, f.mtime)) < writeTime && len(in.suspects) < 4*suspectsMax
	if (s == nil || !s.isRewritten()) && (!isBusy || !hasRoom) {
		return false
	}
	if s == nil {
		s = &suspect{dir: dir, path: f.path}
	}
	in.suspects[path] = s
	in.look(s, f.in, f.name)
	return true
}

// rewritten watches the new suspects for a moment, and returns the whole paths of all that are rewritten.
func (in *inquiry) rewritten() (paths []string) {
	var watched []*suspect
	for _, s := range in.suspects {
		watched = append(watched, s)
	}
	for in.Runs {
		watched = slices.DeleteFunc(watched, func(s *suspect) bool { return s.isRewritten() || s.looks >= firstLooks })
		if len(watched) == 0 || !async.Sleep(in.ctx, lookPause) {
			break
		}
		in.Waited += lookPause
		for _, s := range watched {
			in.lookAgain(s)
		}
	}
	for path, s := range in.suspects {
		if s.isRewritten() {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

func (in *inquiry) lookAgain(s *suspect) {
	root, _ := resolve(s.dir, false) // then the look finds no file
	defer root.close()
	t := tree{root: root}
	defer t.close()
	d, name, _ := t.parent(s.path)
	in.look(s, d, name)
}

// look compares a file with the last look at it.
func (in *inquiry) look(s *suspect, d dir, name string) {
	s.looks++
	now, _ := d.stat(name) // a missing file is another one
	var x unix.Statx_t
	_ = unix.Statx(int(d), name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &x) // without that time, the inode must do
	isSameFile := now.isRegular() && now.inode == s.seen.inode && x.Btime == s.born
	// A store through a mapping sets no time. So some of the looks also read a file that seems to rest.
	mayRest := now.look() == s.seen.look() && s.looks < firstLooks && s.looks != firstLooks/2
	if isSameFile && (s.isRewritten() || mayRest) {
		return
	}
	oldPart, whole := in.samples(d, name, s.seen.size, now.size)
	switch {
	case !isSameFile || now.size < s.seen.size:
		s.rewrites = 0
	case oldPart != s.sample || now.size == s.seen.size && now.mtime != s.seen.mtime:
		s.rewrites++
	case now.size > s.seen.size:
		s.rewrites = 0
	}
	s.born, s.seen, s.sample = x.Btime, now, whole
}

// samples returns the checksums of some blocks below each of two sizes. They show the rewrites of a file that also grows, or is mapped.
func (in *inquiry) samples(d dir, name string, oldSize, newSize int64) (oldPart, whole uint64) {
	if in.InProcess {
		return 0, 0
	}
	file, err := d.file(name)
	if err != nil {
		return 0, 0
	}
	defer release(file)
	sum := func(size int64) uint64 {
		var hash maphash.Hash
		hash.SetSeed(hashSeed)
		var buffer [sampleSize]byte
		for at := int64(0); at < size; at += max(size/sampleCount, sampleSize) {
			n, _ := file.ReadAt(buffer[:min(sampleSize, size-at)], at) // the next look notices if it has shrunk
			_, _ = hash.Write(buffer[:n])                              // can't fail
		}
		return hash.Sum64()
	}
	oldPart = sum(oldSize)
	if newSize == oldSize {
		return oldPart, oldPart
	}
	return oldPart, sum(newSize)
}
