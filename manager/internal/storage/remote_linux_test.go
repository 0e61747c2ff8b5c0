package storage

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestNetworkFileSystemsAreRecognized(t *testing.T) {
	const mounts = `22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
40 22 0:51 / /srv/a\040b rw - nfs4 nas:/export rw,vers=4.2
41 22 0:52 / /srv/nfs rw - tmpfs nfs rw
42 22 0:53 / /srv/g rw - fuse.glusterfs g:/v rw
`
	for device, want := range map[uint64]bool{unix.Mkdev(8, 1): false, unix.Mkdev(0, 51): true, unix.Mkdev(0, 52): false, unix.Mkdev(0, 53): true, unix.Mkdev(0, 5): false} {
		if got := isRemote(mounts, device); got != want {
			t.Errorf("device %d:%d: got %v", unix.Major(device), unix.Minor(device), got)
		}
	}
}
