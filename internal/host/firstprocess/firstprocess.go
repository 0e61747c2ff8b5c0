// Package firstprocess keeps a program from being process 1 of a container.
//
// The kernel discards a SIGKILL that process 1 gets from its own timer, or from any process of its container. So nothing
// could end a paused node before its lease ends, and its apps would run on beside their successors.
//
// A program that imports this package, and finds itself process 1, therefore starts itself again before main. Process 1
// stays as a small parent, as with "docker run --init": it passes signals on, reaps orphans, and exits with the child's code.
// That must happen before main, which may open ports and files. Import little here, so that few other packages are set up earlier.
package firstprocess

import (
	"errors"
	"fmt"
	"os"
)

// ErrUnkillable is wrapped by the error of Check.
var ErrUnkillable = errors.New("this program is process 1, which the kernel does not kill when its lease ends")

// noChild says why the program has stayed process 1.
var noChild error

// Check returns an error if this is still process 1.
func Check() error {
	if os.Getpid() != 1 {
		return nil
	}
	return fmt.Errorf("%w. It can't start itself as a child: %w. Give the container an init process: "+
		"docker run --init, init: true in Compose, or shareProcessNamespace: true in Kubernetes", ErrUnkillable, noChild)
}
