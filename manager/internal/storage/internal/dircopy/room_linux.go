package dircopy

// How does a copy share a disk with a voter? It leaves room, and writes to the disk in small portions.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/policy/pace"
)

const (
	trifle   = 1 << 20 // bytes that rsync may take of the reserve, so that a copy that only deletes can free a full disk
	fewSyncs = 32      // up to here, syncing single files is cheaper than syncing what all programs have written
)

// room is the state of a file system, in bytes.
type room struct{ free, reserve int64 }

func roomOf(d dir) room {
	var s unix.Statfs_t
	if unix.Fstatfs(int(d), &s) != nil || s.Blocks == 0 {
		return room{free: math.MaxInt64} // it names no limit
	}
	return room{free: int64(s.Bavail) * int64(s.Bsize), reserve: min(int64(s.Blocks)*int64(s.Bsize)/10, 1<<30)}
}

func (r room) admit(need int64) error {
	if need == 0 || need <= r.free-r.reserve {
		return nil
	}
	return fmt.Errorf("%w: it needs at least %.1f MB, %.1f MB are free, and %.1f MB must stay free",
		ErrFull, float64(need)/1e6, float64(r.free)/1e6, float64(r.reserve)/1e6)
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
	ticker := time.NewTicker(3 * time.Millisecond) // rsync writes less than a portion in that time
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
		disk.Wrote(max(free-now, 0))
		free = now
		if used := first.free - free; used > trifle && free < first.reserve {
			return first.admit(used)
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
