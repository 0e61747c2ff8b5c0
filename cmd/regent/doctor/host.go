package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/regent/regent/manager/run/private"
	"github.com/regent/regent/manager/run/warden"
)

// driftMax is the difference in speed between two clocks that leases allow. Each clock may have
// half of it.
const driftMax = 1e-3

// Clock checks the speed of this machine's clock and its difference from a server's clock. Only the
// speed matters for failover, because leases are durations.
func Clock(ahead time.Duration, known bool) []Check {
	checks := []Check{clockRate()}
	switch {
	case !known:
	case ahead.Abs() > time.Minute:
		checks = append(checks, warning("wall clock", "start a time service, so that the times in logs are right. Failover works without it",
			"it differs by %v from that of the NATS server", ahead.Round(time.Second)))
	default:
		checks = append(checks, ok("wall clock", "it agrees with that of the NATS server within a minute"))
	}
	return checks
}

func clockRate() Check {
	rate, err := drift()
	switch {
	case err != nil:
		return skipped("clock rate", "can't be read here: %v", err)
	case rate > driftMax/2 || rate < -driftMax/2:
		return failed("clock rate", "make the time service correct the clock more slowly: leases allow for one in a thousand between two machines",
			"the time service changes its rate by %+.0f parts in a million", rate*1e6)
	}
	return ok("clock rate", "the time service changes its rate by %+.0f parts in a million", rate*1e6)
}

// Warden checks whether a warden can kill the apps of a dead node.
func Warden() Check {
	if runtime.GOOS != "linux" {
		return warning("warden", "if only the node's process dies, other nodes take its apps over when its lease has ended", "there is no warden on %s", runtime.GOOS)
	}
	if err := warden.Cgroups(); err != nil {
		return warning("warden", "let the node write to a cgroup of its own (systemd: Delegate=yes)",
			"it can't kill processes that leave their process group (%v)", err)
	}
	return ok("warden", "cgroups of version 2 are writable: it kills everything that an app has started")
}

// spaceMin is enough for a voter's store and some other files.
const spaceMin = 256 << 20

// DataDir checks the data directory of a node.
func DataDir(dir string) Check {
	const name = "data directory"
	at := dir
	for {
		info, err := os.Stat(at)
		if err == nil && !info.IsDir() {
			return failed(name, "choose another --data", "%s is not a directory", at)
		}
		if err == nil {
			break
		}
		parent := filepath.Dir(at)
		if parent == at {
			return failed(name, "choose another --data", "%v", err)
		}
		at = parent
	}
	var exposed error
	if at == dir {
		if _, err := private.Tree(dir); err != nil {
			return failed(name, "a node does not start with this directory", "%v", err)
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
		return warning(name, "make room: a voter needs to write to this disk", "%s has %s free", dir, megabytes(free))
	}
	return ok(name, "%s can be written, %s free", dir, megabytes(free))
}

func megabytes(n uint64) string { return fmt.Sprintf("%d MiB", n>>20) }
