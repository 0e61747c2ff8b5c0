//go:build !unix

package cred

import "io/fs"

func ownedByOtherUser(fs.FileInfo) bool { return false }
