//go:build !linux

package warden

import (
	"os"

	"github.com/regent/regent/manager/local/samehost"
)

// Main does nothing on this system.
func Main(Connect) {}

func openWatchdog(Options) (*os.File, error) { return nil, ErrNone }

func startProcess(*feeder) (*os.Process, samehost.Group, *os.File, error) {
	return nil, samehost.Group{}, nil, ErrNone
}
