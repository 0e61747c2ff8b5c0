//go:build !unix

package disk

import "os"

// Unlock closes a locked file.
func Unlock(f *os.File) { _ = f.Close() }
