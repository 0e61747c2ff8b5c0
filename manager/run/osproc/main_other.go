//go:build !linux

package osproc

// Main must be the first call in main, or in TestMain, of every program that uses a Runner. On this
// system it does nothing.
func Main() {}
