package disk

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Options say how a file is written. By default, only this user can read the file, and it survives a power failure.
type Options struct {
	Mode    fs.FileMode // the permissions, regardless of the umask
	Like    fs.FileInfo // the file gets the owner, the group and the permissions of this one
	NoSync  bool        // for a file that means nothing after a boot
	KeepOld bool        // if the file exists, it stays, and the error is fs.ErrExist

	// Temporary is the path of the draft. With a fixed path, crashes leave at most one draft behind, but
	// there must be only one writer. The default is a random name beside the file.
	Temporary string
}

// Write creates or replaces a file. Nobody sees half a file: after a crash, either the old or the new one is there.
func Write(path string, data []byte, o Options) error {
	draft, err := NewDraft(path, data, o)
	if err != nil {
		return err
	}
	return draft.Commit()
}

// Replace is Write for a file that has only one writer.
func Replace(path string, data []byte) error {
	return Write(path, data, Options{Temporary: path + ".next"})
}

// WriteSynced writes a file in place, so the file keeps its inode. It returns when the data is safely on the disk.
func WriteSynced(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = Options{}.fill(file, data)
	return errors.Join(err, file.Close())
}

// Draft is a complete file that is not in its place yet. Call Commit or Discard.
type Draft struct {
	path    string
	options Options
}

// NewDraft is the first half of Write.
func NewDraft(path string, data []byte, o Options) (Draft, error) {
	flags := os.O_CREATE | os.O_TRUNC | os.O_WRONLY
	if o.Temporary == "" {
		o.Temporary = filepath.Join(filepath.Dir(path), ".regent-"+rand.Text())
		flags |= os.O_EXCL
	}
	file, err := os.OpenFile(o.Temporary, flags, 0o600)
	if err != nil {
		return Draft{}, err
	}
	draft := Draft{path, o}
	err = o.fill(file, data)
	if closeErr := file.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		_ = draft.Discard()
		return Draft{}, err
	}
	return draft, nil
}

func (o Options) fill(file *os.File, data []byte) error {
	if o.Like != nil && HasOwners {
		if err := file.Chown(Owner(o.Like), Group(o.Like)); err != nil {
			return err
		}
	}
	if _, err := file.Write(data); err != nil {
		return err
	}
	if o.Like != nil {
		o.Mode = o.Like.Mode().Perm()
	}
	if o.Like != nil || o.Mode != 0 {
		if err := file.Chmod(o.Mode); err != nil {
			return err
		}
	}
	if o.NoSync {
		return nil
	}
	return file.Sync()
}

// Name returns the path of the draft.
func (d Draft) Name() string { return d.options.Temporary }

// Discard removes the draft.
func (d Draft) Discard() error { return os.Remove(d.Name()) }

// Commit puts the draft in its place. After a failure, the draft is gone too.
func (d Draft) Commit() error {
	move := os.Rename
	if d.options.KeepOld {
		move = os.Link
	}
	err := move(d.Name(), d.path)
	if err != nil || d.options.KeepOld {
		_ = d.Discard()
	}
	if err != nil || d.options.NoSync {
		return err
	}
	err = SyncDir(filepath.Dir(d.path))
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "open" && errors.Is(err, fs.ErrPermission) {
		return nil // a user may be allowed to write into a directory, but not to open it
	}
	return err
}
