package storage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// This file reads and writes the stamp in a directory. The directory belongs to the app, which may put anything in
// the place of the stamp. All calls may hang.

// sizeMax limits the bytes of a stamp.
const sizeMax = 4 << 10

// Dir is one directory of an app's data.
type Dir struct {
	Name   string                                // as in the configuration
	Locate func(context.Context) (string, error) // returns its path on this machine, or "" if it has none yet
	Mount  bool
	MaxLag time.Duration
	Late   bool           // see appdata.Found
	Kept   bool           // the same
	Except appdata.Except // what its copies leave out
}

// ErrLate is the answer of Dir.Locate if only a start can find the directory.
var ErrLate = errors.New("it is on a disk that is not mounted here")

// opened is a Dir at one moment.
type opened struct {
	appdata.Found

	root   *os.Root // nil: the directory is missing or unreadable
	path   string
	info   fs.FileInfo
	file   string
	device uint64 // of a missing directory: that of its nearest parent
	late   bool   // see ErrLate
}

// open reads the directory. Close the result.
func (d Dir) open(ctx context.Context, app policy.App) *opened {
	o := &opened{Found: appdata.Found{Name: d.Name, Mount: d.Mount, MaxLag: d.MaxLag, Late: d.Late, Kept: d.Kept}, file: FileName(app)}
	path, err := d.Locate(ctx)
	if err != nil {
		o.Unreadable, o.OutOfSight, o.late = err.Error(), true, errors.Is(err, ErrLate)
		return o
	}
	o.path = path
	if o.info, err = os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		o.Empty, o.Missing, o.device = true, true, deviceAbove(path)
	} else if err == nil && !o.info.IsDir() {
		o.Unreadable, o.IsFile = syscall.ENOTDIR.Error(), true
	} else if err == nil {
		err = orAsOwner(o.info, func() error { return o.read(path) })
		o.Unreadable = cause(err)
		o.Unwritable = cause(orAsOwner(o.info, func() error { return checkWritable(path) }))
	} else {
		o.Unreadable, o.IsFile = cause(err), errors.Is(err, syscall.ENOTDIR)
	}
	o.OutOfSight = o.Unreadable != "" && err != nil && !errors.Is(err, syscall.EIO)
	return o
}

func deviceAbove(path string) uint64 {
	parent := filepath.Dir(path)
	if info, err := os.Stat(parent); err == nil {
		return deviceOf(info)
	} else if parent == path {
		return 0
	}
	return deviceAbove(parent)
}

func (o *opened) close() {
	if o.root != nil {
		_ = o.root.Close()
	}
}

func (o *opened) read(path string) (err error) {
	o.close()
	if o.root, err = os.OpenRoot(path); err != nil {
		return err
	}
	dir, err := o.root.Open(".")
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	info, err := dir.Stat()
	if err != nil {
		return err
	}
	o.info, o.device = info, deviceOf(info)
	if o.Stamp, err = o.readStamp(); err != nil {
		return err
	}
	if err := o.readInterim(); err != nil {
		return err
	}
	for {
		names, err := dir.Readdirnames(1)
		if o.Empty = err == io.EOF; o.Empty {
			return nil
		} else if err != nil || appdata.IsData(names[0]) {
			return err
		}
	}
}

// readStamp returns no stamp for a file that no node has written. It sets Original and Copied.
func (o *opened) readStamp() (none appdata.Stamp, _ error) {
	if info, err := o.root.Lstat(o.file); errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return none, nil
	}
	f, err := o.root.OpenFile(o.file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if err != nil {
		return none, err
	}
	defer func() { _ = f.Close() }()
	var s appdata.File
	text, err := readIfRegular(f, sizeMax)
	if err != nil || json.Unmarshal(text, &s) != nil || !s.Valid() {
		return none, err
	}
	o.Original = isIn(s, f) || o.isRemote()
	if s.File == (appdata.FileID{}) {
		o.Copied = o.copyBegan(f)
	}
	return s.Stamp, nil
}

// readIfRegular reads up to size bytes. It reads nothing from a pipe or a device, where a read could wait for ever.
// A deadline can't replace this look: Go applies it to each file that can be polled, and so to all files on FUSE.
func readIfRegular(f *os.File, size int64) ([]byte, error) {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(f, size))
}

// write replaces the stamp, and returns when it is safely on the disk. It never opens an existing file, so a link
// can't lead it elsewhere. The stamp belongs to the directory's owner, so that this user can copy it.
func (o *opened) write(s appdata.Stamp) error {
	if o.root == nil {
		return errors.New(cmp.Or(o.Unreadable, "the directory is missing"))
	}
	return orAsOwner(o.info, func() error {
		next := o.file + ".new"
		_ = o.root.Remove(next)
		f, err := o.root.OpenFile(next, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		_ = f.Chmod(0o644) // the umask may have removed bits
		giveToOwner(f, o.info)
		text, err := policy.EncodeJSON(appdata.File{Stamp: s, File: identify(f)})
		if err == nil {
			_, err = f.Write(append(text, '\n'))
		}
		if err == nil {
			err = f.Sync()
		}
		if closeErr := f.Close(); err == nil {
			err = closeErr
		}
		if err == nil {
			err = o.root.Rename(next, o.file)
		}
		if err != nil {
			_ = o.root.Remove(next)
			return err
		}
		return syncDir(o.root)
	})
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// overwrite replaces the stamp in its own file, which needs no room on most file systems. It changes no file but the one that
// the node has made for the last stamp.
func (o *opened) overwrite(s appdata.Stamp) error {
	return orAsOwner(o.info, func() error {
		f, err := o.root.OpenFile(o.file, os.O_RDWR|syscall.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		var old appdata.File
		if !info.Mode().IsRegular() || info.Size() > sizeMax || json.NewDecoder(f).Decode(&old) != nil || old.File != identify(f) {
			return syscall.ENOSPC
		}
		text, err := policy.EncodeJSON(appdata.File{Stamp: s, File: old.File})
		if err != nil {
			return err
		}
		if _, err := f.WriteAt(fmt.Appendf(nil, "%-*s\n", info.Size()-1, text), 0); err != nil {
			return err
		}
		return f.Sync()
	})
}

// removeStamp returns when the removal is safely on the disk.
func (o *opened) removeStamp() error {
	return orAsOwner(o.info, func() error {
		if err := o.root.Remove(o.file); err != nil {
			return err
		}
		return syncDir(o.root)
	})
}

// cause returns an error without its path, or "".
func cause(err error) string {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	if err == nil {
		return ""
	}
	return err.Error()
}
