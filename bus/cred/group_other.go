//go:build !linux

package cred

import (
	"io/fs"
	"os"
)

func checkGroup(*os.File, fs.FileInfo) error { return errMode }
