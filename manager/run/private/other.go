//go:build !unix

package private

import "io/fs"

const hasOwner = false

func owner(fs.FileInfo) int { return -1 }

func group(fs.FileInfo) int { return -1 }
