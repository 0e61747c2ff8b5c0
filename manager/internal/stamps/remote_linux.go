package stamps

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// remoteTypes has the file systems that several machines mount at once. Nobody can tell that of FUSE, so it counts.
var remoteTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "gfs2", "ocfs2", "lustre", "afs", "9p", "virtiofs", "beegfs", "gpfs", "fuse"}

func (o *opened) isRemote() bool {
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	return isRemote(string(mounts), o.device)
}

func isRemote(mountinfo string, device uint64) bool {
	number := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	for line := range strings.Lines(mountinfo) {
		mount, source, _ := strings.Cut(line, " - ")
		if fields := strings.Fields(mount); len(fields) > 2 && fields[2] == number {
			kind, _, _ := strings.Cut(source, " ")
			kind, _, _ = strings.Cut(kind, ".")
			return slices.Contains(remoteTypes, kind)
		}
	}
	return false
}
