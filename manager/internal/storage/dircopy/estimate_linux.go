package dircopy

// How long would a pause for some data take on this machine? "regent apply" asks that before there has been one.

import (
	"context"
	"os"
	"time"
)

// EstimatePause returns the bytes of the databases that have changed lately, and how long a pause needs to read them.
// Both are 0 if that is surely far below the limit. Don't call it for data on which this process has locks.
func EstimatePause(ctx context.Context, scope Scope, limit time.Duration) (bytes int64, needs time.Duration) {
	const slowest = 0.3e9 // bytes per second
	var largest busySample
	defer largest.close()
	for _, path := range scope.Paths {
		if db, _ := FindDatabase(ctx, path, scope.Except); db.Kind != "" { // a copy reports what can't be read
			bytes += largest.search(ctx, path, scope)
		}
	}
	if largest.file == nil || float64(bytes)/slowest < limit.Seconds()/2 {
		return 0, 0
	}
	var child reader
	defer child.close()
	cost := sample(ownContent{largest.file}, largest.size, &child, ctx.Err)
	if cost.bytes == 0 {
		return 0, 0
	}
	return bytes, time.Duration(float64(cost.busy) * float64(bytes) / float64(cost.bytes))
}

// busySample is the largest busy file so far.
type busySample struct {
	file *os.File
	version
}

func (s *busySample) close() {
	if s.file != nil {
		release(s.file)
	}
}

// search returns the bytes of the busy files in a directory.
func (s *busySample) search(ctx context.Context, path string, scope Scope) (bytes int64) {
	root, err := resolve(path, false)
	if err != nil {
		return 0
	}
	defer root.close()
	_, _ = walk(root, skipping(scope.Except), func(f found) error { // a part is better than nothing
		// A server's logs have smaller files, of which only one is busy at a time.
		if !f.isRegular() || f.data() <= largeFile || time.Since(time.Unix(0, f.mtime)) > busyFor {
			return ctx.Err()
		}
		bytes += f.data()
		if f.data() <= s.data() {
			return nil
		}
		if file, err := f.in.file(f.name); err == nil {
			s.close()
			*s = busySample{file, f.version}
		}
		return nil
	})
	return bytes
}

// sample returns what it costs to read the begin of a file from the cache. The result is zero after an error.
func sample(c content, size int64, by *reader, advance func() error) effort {
	const sampleMax = 128 << 20 // more than the processor's caches have
	var r reading
	for range 2 { // the first reading brings it into the cache
		r = reading{key: ownKey, sums: newSums(), reader: by, advance: advance}
		if r.compare(c, 0, min(size, sampleMax)) != nil {
			return effort{}
		}
	}
	return r.effort
}
