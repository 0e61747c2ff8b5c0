package unit

import (
	"os"
	"strings"

	"github.com/regent/regent/manager/internal/resource/systemd"
)

// How does a frozen unit stay still, although its stand-in lives? A file bolts the gate. The drop-in also reads that file as
// variables, and it has one that is too long for the kernel. So systemd can't execute ExecStop or ExecReload either.

const bolt systemd.File = ".frozen"

// Bolt keeps systemd from executing any command of the unit. If the unit is killed, the bolt stays until it has stopped.
func Bolt(name string) error {
	const pagesMax = 32 // MAX_ARG_STRLEN
	return os.WriteFile(bolt.Of(name), []byte("REGENT_FROZEN="+strings.Repeat("x", pagesMax*os.Getpagesize())+"\n"), 0o600)
}

// Unbolt undoes Bolt.
func Unbolt(name string) { _ = os.Remove(bolt.Of(name)) }
