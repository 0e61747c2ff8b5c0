package storage

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

func TestNetworkFileSystemsAreRecognized(t *testing.T) {
	mounts := []procinfo.Mount{
		{Device: "8:1", Type: "ext4"},
		{Device: "0:51", Type: "nfs4"},
		{Device: "0:52", Type: "tmpfs", Source: "nfs"},
		{Device: "0:53", Type: "fuse.glusterfs"},
	}
	for device, want := range map[uint64]bool{unix.Mkdev(8, 1): false, unix.Mkdev(0, 51): true, unix.Mkdev(0, 52): false, unix.Mkdev(0, 53): true, unix.Mkdev(0, 5): false} {
		if got := isRemote(mounts, device); got != want {
			t.Errorf("device %d:%d: got %v", unix.Major(device), unix.Minor(device), got)
		}
	}
}
