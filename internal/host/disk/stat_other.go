//go:build !unix

package disk

import (
	"io/fs"
	"os"
)

const HasOwners = false

func Owner(fs.FileInfo) int  { return -1 }
func Group(fs.FileInfo) int  { return -1 }
func Inode(string) uint64    { return 0 }
func FileID(*os.File) string { return "" }
