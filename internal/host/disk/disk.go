// Package disk has the operations on files that several packages need: writes that survive a crash, and the owner of a file.
package disk

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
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
	if err != nil {
		return true, err
	}
	return true, json.Unmarshal(text, v)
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
