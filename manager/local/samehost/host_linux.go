package samehost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

// Host identifies this host: processes with the same Host see the same process table. Containers may
// share machine-id and boot-id, so the PID namespace is included too. Host fails with ErrNoProof if a
// living process could look absent from here.
func Host() (policy.Host, error) {
	h := policy.Host{
		MachineID: readText("/etc/machine-id"), // may be missing: the boot-id is random enough
		BootID:    procinfo.BootID(),
	}
	if unix.Access("/etc/machine-id", unix.R_OK) != nil {
		h.MachineID = readText("/var/lib/dbus/machine-id")
	}
	var namespace unix.Stat_t
	if unix.Stat("/proc/self/ns/pid", &namespace) != nil || namespace.Ino == 0 || h.BootID == "" {
		return policy.Host{}, fmt.Errorf("%w: the boot-id or the PID namespace is unknown", ErrNoProof)
	}
	h.PIDNamespace = namespace.Ino
	if err := procinfo.CheckTable(); err != nil {
		return policy.Host{}, fmt.Errorf("%w: %w", ErrNoProof, err)
	}
	return h, nil
}

// isOwnCgroup reports whether dir is a cgroup (version 2) of this user. A missing directory passes,
// because nothing runs in it.
func isOwnCgroup(dir string) bool {
	var file unix.Stat_t
	var system unix.Statfs_t
	if err := unix.Lstat(dir, &file); err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return file.Mode&unix.S_IFMT == unix.S_IFDIR && int(file.Uid) == os.Geteuid() &&
		unix.Statfs(dir, &system) == nil && system.Type == unix.CGROUP2_SUPER_MAGIC
}
