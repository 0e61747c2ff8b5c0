//go:build !unix

package disk

import "os"

// Unlock closes a locked file.
func Unlock(f *os.File) { _ = f.Close() }

// TryLock keeps nobody out on this system.
func TryLock(*os.File) bool { return true }
