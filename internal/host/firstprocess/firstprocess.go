// Package firstprocess is about a program that is process 1 of a container.
//
// The kernel discards a SIGKILL that process 1 gets from any process of its container, and that process must reap all orphans.
// So a program that starts processes of its own calls Main. Any other program can stay process 1: see leaseclock.NewKill.
package firstprocess

import (
	"errors"
	"os"
	"runtime/debug"
	"slices"
)

// Check returns an error if nothing could end this process when it stands still. As process 1 it needs the signal
// handlers of Go's runtime, which a program in another language lacks.
func Check() error {
	if os.Getpid() == 1 && isLibrary() {
		return errors.New("this program is process 1, and its Go code is a library, so the kernel can't end it when its lease ends. " +
			"Give the container an init process: docker run --init, init: true in Compose, or shareProcessNamespace: true in Kubernetes")
	}
	return nil
}

func isLibrary() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-buildmode" && (s.Value == "c-archive" || s.Value == "c-shared")
	})
}
