//go:build !unix

package cred

import "io/fs"

func ofSomebodyElse(fs.FileInfo) bool { return false }
