//go:build !unix

package private

import "io/fs"

// hasOwner says whether a file's owner and mode mean anything on this system.
const hasOwner = false

func checkOwner(string, fs.FileInfo) error { return nil }

func ownedByRoot(fs.FileInfo) bool { return false }
