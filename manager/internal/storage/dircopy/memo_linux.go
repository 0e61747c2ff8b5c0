package dircopy

// What does the holder remember of large files between two questions? The sums that it has sent, so that a standby needs only
// their digest. And those that it has just read, so that all standbys share one reading.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
)

const (
	memoLife    = 5 * time.Minute // after its last use
	readingLife = time.Minute
	memoMax     = 32 << 30 // bytes of files, whose sums take 16 MiB
	sentMax     = 3        // versions of one file
)

// memo may be used from any goroutine. Nobody changes the sums in it. The zero value is ready.
type memo struct {
	mu       sync.Mutex
	versions []sentVersion    // the oldest first
	readings []*sharedReading // the same
	expiry   *time.Timer
}

type sentVersion struct {
	file   inodeOf
	digest sumsDigest
	sums   *sums
}

// occasion tells two readings of one version apart. While the app runs, it may write without a new ctime.
type occasion struct {
	isLast bool
	epoch  int64 // of the camera
}

type sharedReading struct {
	file inodeOf
	version
	occasion
	began time.Time

	steps atomic.Int64
	done  chan struct{}
	sums  *sums // valid after done; nil: it has failed
}

// use needs the lock.
func (m *memo) use() {
	if m.expiry == nil {
		m.expiry = time.AfterFunc(memoLife, m.clear)
	}
	m.expiry.Reset(memoLife)
	m.readings = slices.DeleteFunc(m.readings, func(r *sharedReading) bool { return time.Since(r.began) > readingLife && async.Closed(r.done) })
	m.readings = newest(m.readings, func(r *sharedReading) int64 { return r.data() })
	m.versions = newest(m.versions, func(v sentVersion) int64 { return v.sums.bytes() })
}

// newest drops the oldest of a list until the others fit into memoMax. It keeps the last one.
func newest[T sentVersion | *sharedReading](all []T, bytesOf func(T) int64) []T {
	const countMax = 1000
	var total int64
	for i, each := range slices.Backward(all) {
		if total > memoMax || len(all)-i > countMax {
			return slices.Delete(all, 0, i+1)
		}
		total += bytesOf(each)
	}
	return all
}

func (m *memo) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.versions = nil
	m.readings = nil
	if m.expiry != nil {
		m.expiry.Stop()
	}
}

func (m *memo) noteSent(file inodeOf, digest sumsDigest, s *sums) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isOfFile := func(v sentVersion) bool { return v.file == file }
	m.versions = slices.DeleteFunc(m.versions, func(v sentVersion) bool { return isOfFile(v) && v.digest == digest })
	count := 0
	for _, v := range m.versions {
		if isOfFile(v) {
			count++
		}
	}
	if count == sentMax {
		oldest := slices.IndexFunc(m.versions, isOfFile)
		m.versions = slices.Delete(m.versions, oldest, oldest+1)
	}
	m.versions = append(m.versions, sentVersion{file, digest, s})
	m.use()
}

// sent returns nil for an unknown digest.
func (m *memo) sent(file inodeOf, digest sumsDigest) *sums {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.versions {
		if v.file == file && v.digest == digest {
			return v.sums
		}
	}
	return nil
}

// share calls read(), unless another standby's talk does that for the same version.
func (m *memo) share(t *talk, file inodeOf, v version, when occasion, read func(advance func() error) (*sums, error)) (*sums, error) {
	r, isNew := m.readingOf(file, v, when)
	if isNew {
		defer close(r.done)
		found, err := read(func() error {
			r.steps.Add(1)
			return t.advance()
		})
		if err == nil {
			r.sums = found
		}
		return found, err
	}
	for last := int64(0); !async.ReceiveWithin(t.ctx, r.done, 10*pollEvery); {
		if t.ctx.Err() != nil {
			return nil, context.Cause(t.ctx)
		}
		if now := r.steps.Load(); now != last {
			last = now
			_ = t.advance() // the next wait fails too
		}
	}
	if r.sums == nil {
		return read(t.advance)
	}
	return r.sums, nil
}

func (m *memo) readingOf(file inodeOf, v version, when occasion) (_ *sharedReading, isNew bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.use()
	for _, r := range m.readings {
		if r.file == file && r.sameState(v) && r.occasion == when {
			return r, false
		}
	}
	r := &sharedReading{file: file, version: v, occasion: when, began: time.Now(), done: make(chan struct{})}
	m.readings = append(m.readings, r)
	return r, true
}
