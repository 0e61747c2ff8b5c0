//go:build !race

package bubble

func limitThreads() (undo func()) { return func() {} }
