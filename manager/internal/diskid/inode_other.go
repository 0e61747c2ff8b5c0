//go:build !unix

package diskid

func inode(string) uint64 { return 0 }
