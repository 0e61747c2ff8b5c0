package osproc

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A file lease makes the kernel hold up each open and exec, as a hanging file server does.
func TestProgramOnAHangingDiskDoesNotFreezeTheProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer closeAll(file)
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skip("SKIPPED: no file leases: ", err)
	}
	begin, done := time.Now(), make(chan error)
	go func() {
		_, err := Once(t.Context(), []string{path}, 10)
		done <- err
	}()
	for lease := unix.F_WRLCK; lease == unix.F_WRLCK; lease, _ = unix.FcntlInt(file.Fd(), unix.F_GETLEASE, 0) {
		runtime.Gosched() // until somebody waits for the file
	}
	runtime.GC()                                          // it needs all of Go's scheduler
	if took := time.Since(begin); took > 40*time.Second { // the kernel breaks a lease after 45 s
		t.Errorf("the process was frozen for %v", took)
	}
	closeAll(file)
	if err := <-done; err != nil {
		t.Error(err)
	}
}
