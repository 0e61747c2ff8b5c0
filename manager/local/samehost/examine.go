package samehost

import (
	"errors"
	"os"
	"runtime"
	"syscall"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/checkup"
)

// System describes this machine.
func System() checkup.System {
	return checkup.System{OS: runtime.GOOS, Arch: runtime.GOARCH, Kernel: procinfo.Sysctl("kernel/osrelease"), CPUs: runtime.NumCPU()}
}

// ExamineDisk measures the disk of a directory, and writes a small file there. Only a write shows a
// used-up quota, a lack of inodes, or a file system that has turned read-only.
func ExamineDisk(dir string) checkup.Disk {
	d := checkup.Disk{Dir: dir}
	d.Free, d.Total = diskSpace(dir)
	f, err := os.CreateTemp(dir, ".regent-doctor-*")
	if err == nil {
		_, err = f.Write(make([]byte, 32<<10))
		err = errors.Join(err, f.Close())
		_ = os.Remove(f.Name())
	}
	switch {
	case err == nil:
		d.Write = checkup.WriteOK
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		d.Write = checkup.WriteNoSpace
	case errors.Is(err, syscall.EROFS):
		d.Write = checkup.WriteReadOnly
	default:
		d.Write = checkup.WriteFails
	}
	return d
}
