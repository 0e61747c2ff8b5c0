package dircopy

// How does a copy share a disk with a voter? It leaves room, and writes to the disk in small portions.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/pace"
)

// fewSyncs is the number of files up to which syncing each is cheaper than syncing what all programs have written.
const fewSyncs = 32

// amount is room on a file system. Many small files can use all inodes of a disk that is nearly empty.
type amount struct{ bytes, inodes int64 }

var (
	// trifle is what rsync may take of the reserve, so that a copy that only deletes can free a full disk.
	trifle = amount{bytes: 1 << 20, inodes: 256}
	// reserveMax has as many inodes as ext4 makes for its bytes.
	reserveMax = amount{bytes: 1 << 30, inodes: 1 << 16}
)

func (a amount) plus(b amount) amount { return amount{a.bytes + b.bytes, a.inodes + b.inodes} }

// room is the state of a file system.
type room struct{ free, reserve amount }

func roomOf(d dir) room {
	r := room{free: amount{math.MaxInt64, math.MaxInt64}} // unless it names a limit
	var s unix.Statfs_t
	if unix.Fstatfs(int(d), &s) != nil {
		return r
	}
	if s.Blocks != 0 {
		r.free.bytes = int64(s.Bavail) * int64(s.Bsize)
		r.reserve.bytes = min(int64(s.Blocks)*int64(s.Bsize)/10, reserveMax.bytes)
	}
	if s.Files != 0 { // Btrfs has none
		r.free.inodes = int64(min(s.Ffree, math.MaxInt64))
		r.reserve.inodes = int64(min(s.Files/10, uint64(reserveMax.inodes)))
	}
	return r
}

func (r room) admit(need amount) error {
	if need.bytes > 0 && need.bytes > r.free.bytes-r.reserve.bytes {
		missing := need.bytes + r.reserve.bytes - r.free.bytes
		return fmt.Errorf("%w: it needs at least %s, %s are free, and %s must stay free, so %s are missing",
			ErrFull, appdata.SizeWords(need.bytes), appdata.SizeWords(r.free.bytes), appdata.SizeWords(r.reserve.bytes), appdata.SizeWords(missing))
	}
	if need.inodes > 0 && need.inodes > r.free.inodes-r.reserve.inodes {
		return fmt.Errorf("%w: it needs at least %d inodes, %d are free, and %d must stay free (see df -i)",
			ErrFull, need.inodes, r.free.inodes, r.reserve.inodes)
	}
	return nil
}

// usedUntil returns what has been taken since r. A trifle counts as nothing.
func (r room) usedUntil(free amount) (used amount) {
	if bytes := r.free.bytes - free.bytes; bytes > trifle.bytes {
		used.bytes = bytes
	}
	if inodes := r.free.inodes - free.inodes; inodes > trifle.inodes {
		used.inodes = inodes
	}
	return used
}

// orFull lets the kernel's errors about room match ErrFull.
func orFull(err error) error {
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// guardDisk returns when rsync has ended, or must end. It pauses rsync while the disk is behind.
func guardDisk(ctx context.Context, d dir, p *process) (err error) {
	ticker := time.NewTicker(3 * time.Millisecond) // on a fast or busy machine, rsync may write several portions before it pauses
	defer ticker.Stop()
	var syncing chan error
	defer func() {
		if syncing != nil {
			p.signal(unix.SIGKILL)
			err = errors.Join(err, <-syncing) // the kernel reports a failed write only once
		}
	}()
	first := roomOf(d)
	free, began, hasPaused := first.free, time.Now(), false
	var disk pace.Disk
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.done:
			return nil
		case err := <-syncing:
			syncing = nil
			disk.Synced(time.Since(began))
			if err != nil {
				return err
			}
		case <-ticker.C:
		}
		now := roomOf(d).free
		disk.Wrote(max(free.bytes-now.bytes, 0))
		free = now
		if err := first.admit(first.usedUntil(free)); err != nil {
			return err
		}
		if disk.BeginsSync(time.Since(began)) {
			syncing = make(chan error, 1)
			go func(result chan<- error) { result <- unix.Syncfs(int(d)) }(syncing)
		}
		if disk.Pauses() {
			hasPaused = true
			p.signal(unix.SIGSTOP)
		} else if hasPaused { // again and again: a child that is forked during a short pause gets only the SIGSTOP
			p.signal(unix.SIGCONT)
		}
	}
}

// pacer does for the writes of a patch what guardDisk does for rsync. The zero value is ready.
type pacer struct {
	disk  pace.Disk
	began time.Time
	first room
}

func (p *pacer) wrote(ctx context.Context, d dir, bytes int64) error {
	if p.began.IsZero() {
		p.began = time.Now()
		p.first = roomOf(d)
	}
	p.disk.Wrote(bytes)
	for !p.disk.BeginsSync(time.Since(p.began)) {
		if !p.disk.Pauses() {
			return nil
		}
		if !async.Sleep(ctx, tick) {
			return context.Cause(ctx)
		}
	}
	if err := unix.Syncfs(int(d)); err != nil {
		return err
	}
	p.disk.Synced(time.Since(p.began))
	return p.first.admit(p.first.usedUntil(roomOf(d).free))
}

// unsynced collects the paths of changed files and directories.
type unsynced []string

func (u *unsynced) add(path string) {
	if len(*u) <= fewSyncs {
		*u = append(*u, path)
	}
}

func (u unsynced) sync(t *tree) error {
	if len(u) > fewSyncs {
		return unix.Syncfs(int(t.root))
	}
	for _, path := range u {
		d, name, err := t.parent(path)
		if err != nil {
			return about(path, err)
		}
		f, err := d.file(name)
		if err != nil {
			return about(path, err)
		}
		err = f.Sync()
		release(f)
		if err != nil {
			return err
		}
	}
	return t.root.sync()
}
