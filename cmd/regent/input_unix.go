//go:build unix

package main

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// mayReadInput is false for a job in the background of a terminal. The kernel would stop such a job at its first read.
func mayReadInput(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return true
	}
	foreground, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	own, _ := unix.Getpgid(0)
	return err != nil || foreground == own
}
