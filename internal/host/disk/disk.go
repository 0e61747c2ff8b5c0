// Package disk has the operations on files that several packages need: writes that survive a crash, and the owner of a file.
package disk

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// Missing reports whether a file does not exist. It is false in case of doubt.
func Missing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// ReadJSON decodes a file into v. It returns false, and no error, only if the file does not exist.
func ReadJSON(path string, v any) (found bool, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, cmp.Or(err, json.Unmarshal(text, v))
}

// Replace replaces a file. After a crash, either the old or the new file is there.
func Replace(path string, data []byte) error { return ReplaceVia(path+".next", path, data) }

// ReplaceVia is like Replace. The caller names the temporary file.
func ReplaceVia(temporary, path string, data []byte) error {
	if err := WriteSynced(temporary, data); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// WriteSynced writes a file that only this user can read, and returns when the data is safely on the disk.
func WriteSynced(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// SyncDir makes the changes in a directory survive a power failure. It does nothing where directories have no sync.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err = d.Sync(); hasNoSync(err) {
		err = nil
	}
	return errors.Join(err, d.Close())
}

// hasNoSync tells a file system that can't sync directories from a disk that has failed. Windows denies each such call.
func hasNoSync(err error) bool {
	if runtime.GOOS == "windows" {
		return true
	}
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
