package samehost

import (
	"fmt"
	"os"
	"strings"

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

// readText returns the content of a file without the space around it, or "" after an error.
func readText(path string) string {
	content, _ := os.ReadFile(path)
	return strings.TrimSpace(string(content))
}
