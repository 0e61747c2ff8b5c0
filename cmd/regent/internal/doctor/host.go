package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
)

// This file checks the machine on which the command runs.

func checkWallClock(difference time.Duration) Check {
	if difference.Abs() > time.Minute {
		return warning("wall clock", hintDate, "differs by %v from the clock of the NATS server", difference.Round(time.Second))
	}
	return ok("wall clock", "agrees with the clock of the NATS server within a minute")
}

// ClockRate checks the speed of this machine's clock.
func ClockRate() Check { return slew("clock rate", "this machine", samehost.ClockSlew()) }

// Warden checks whether a warden could kill the apps of a node that starts from this shell.
func Warden() Check {
	if runtime.GOOS != "linux" {
		return warning("warden", "if only the node's process dies, other nodes take its apps over when its lease has ended", "there is no warden on %s", runtime.GOOS)
	}
	cgroup, err := samehost.CreateCgroup(policy.Nonce(fmt.Sprint("doctor-", os.Getpid())))
	cgroup.Remove()
	if err != nil {
		return warning("warden", hintCgroup, "can't kill processes that leave their process group (%v)", err)
	}
	return ok("warden", wardenWorks)
}

// DataDir checks the data directory of a node that does not run yet.
func DataDir(dir string) Check {
	const name = "data directory"
	dir = private.InVolume(dir)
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
	d := samehost.ExamineDisk(at)
	if d.Write == checkup.WriteOK {
		d.Dir = dir
	}
	c := disk(name, "this machine", d)
	if c.Result == OK && exposed != nil {
		return warning(name, private.ParentsHint, "%v", exposed)
	}
	return c
}
