package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/regent/regent/manager/run/private"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
)

// driftMax is the largest difference in speed between two clocks at which leases are safe. So each
// clock may be off by half of this value.
const driftMax = 1e-3

func checkWallClock(difference time.Duration) Check {
	if difference.Abs() > time.Minute {
		return warning("wall clock", "start a time service, so that the times in logs are right. Failover works without one",
			"differs by %v from the clock of the NATS server", difference.Round(time.Second))
	}
	return ok("wall clock", "agrees with the clock of the NATS server within a minute")
}

// ClockRate checks the speed of this machine's clock. Only the speed matters for failover, because
// leases are durations.
func ClockRate() Check {
	rate, err := drift()
	switch {
	case err != nil:
		return skipped("clock rate", "regent can't read the speed of this clock: %v", err)
	case rate > driftMax/2 || rate < -driftMax/2:
		return failed("clock rate", "make the time service correct the clock more slowly: the speeds of two clocks may differ by at most 0.1 %",
			"the time service changes the speed of the clock by %+.0f parts per million", rate*1e6)
	}
	return ok("clock rate", "the time service changes the speed of the clock by %+.0f parts per million", rate*1e6)
}

// Warden checks whether a warden can kill the apps of a dead node.
func Warden() Check {
	if runtime.GOOS != "linux" {
		return warning("warden", "if only the node's process dies, other nodes take its apps over when its lease has ended", "there is no warden on %s", runtime.GOOS)
	}
	cgroup, err := samehost.CreateCgroup(policy.Nonce(fmt.Sprint("doctor-", os.Getpid())))
	cgroup.Remove()
	if err != nil {
		return warning("warden", "let the node write to a cgroup of its own (systemd: Delegate=yes)",
			"can't kill processes that leave their process group (%v)", err)
	}
	return ok("warden", "cgroups of version 2 are writable, so the warden can kill everything that an app has started")
}

// spaceMin is the free disk space, in bytes, needed for a voter's store and some other files.
const spaceMin = 256 << 20

// DataDir checks the data directory of a node.
func DataDir(dir string) Check {
	const name = "data directory"
	at := dir // the directory, or its nearest parent that exists
	info, err := os.Stat(at)
	for err != nil && filepath.Dir(at) != at {
		at = filepath.Dir(at)
		info, err = os.Stat(at)
	}
	if err != nil || !info.IsDir() {
		return failed(name, "choose another --data", "%s is not a directory", at)
	}
	var exposed error
	if at == dir {
		if _, err := private.Tree(dir); err != nil {
			return failed(name, "a node would refuse to use this directory. Fix the directory, or choose another with --data", "%v", err)
		}
		exposed = private.Parents(dir)
	}
	probe, err := os.CreateTemp(at, ".regent-doctor-*")
	if err != nil {
		return failed(name, "let this user write there, or choose another --data", "%v", err)
	}
	_, _ = probe.Close(), os.Remove(probe.Name())
	free, err := freeSpace(at)
	switch {
	case exposed != nil:
		return warning(name, private.ParentsHint, "%v", exposed)
	case err != nil:
		return ok(name, "%s can be written", dir)
	case free < spaceMin:
		return warning(name, "free some disk space: a voter needs to write to this disk", "%s has %d MiB free", dir, free>>20)
	}
	return ok(name, "%s can be written, %d MiB free", dir, free>>20)
}
