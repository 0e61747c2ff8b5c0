package warden

import (
	"fmt"
	"os"
)

// Cgroups returns why this process can't put each app in its own cgroup, or nil if it can.
func Cgroups() error {
	c, err := openCgroups(fmt.Sprintf("regent-doctor-%d", os.Getpid()))
	if err != nil {
		return err
	}
	c.close()
	return nil
}
