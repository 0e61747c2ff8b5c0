package unit

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/run/samehost"
)

// watch returns nil when ctx ends, and an error when the unit crashes. A stop or a restart through systemd is no crash. systemd
// gets a question only if the main process or the witness is gone, so the unit survives a hang of systemd. seen is the witness of the start.
func watch(ctx context.Context, name string, kind Kind, st *state, seen os.FileInfo) error {
	if kind == Job {
		return awaitJob(ctx, name, st)
	}
	for unit := samehost.Unit(name); async.Sleep(ctx, tick); {
		if os.SameFile(seen, witnessOf(name)) && st.runsIn(unit.Processes()) {
			continue
		}
		if err := awaitReturn(ctx, name, kind, st); err != nil && ctx.Err() == nil {
			return err
		}
		seen = witnessOf(name)
	}
	return nil
}

// awaitReturn returns nil as soon as the unit runs again. If whoever has stopped the unit does not start it, awaitReturn does.
func awaitReturn(ctx context.Context, name string, kind Kind, st *state) error {
	var stopped time.Time
	var run string // the invocation that was stopped
	for begin, byPackage := time.Now(), installsPackages(); ; async.Sleep(ctx, 2*tick) {
		now, err := stateOf(ctx, name)
		if err == nil {
			*st = now
		}
		runs := st.runsIn(samehost.Unit(name).Processes())
		switch {
		case ctx.Err() != nil, err != nil && !runs && witnessOf(name) != nil:
			return cmp.Or(ctx.Err(), err)
		case time.Since(begin) > InterruptionMax && (st.active == "activating" || !runs && st.active != "deactivating"): // a stop has its own limit
			return fmt.Errorf("%s was stopped through systemd, and has not come back within %v", name, InterruptionMax)
		case err != nil: // systemd may be in the same upgrade
		case st.busy || st.active == "deactivating" && runs:
			if st.active == "active" && time.Since(begin) > orderMax {
				hurryNode(ctx, name)
			}
		case runs && witnessOf(name) != nil:
			return nil
		case runs:
			_ = withService(ctx, name, WorkMax, service.accompanyAgain) // after a failure, the next tick tries again
			return nil
		case st.active == "active" && hasMovedOn(ctx, name, *st): // a stop may have come between the state and the processes
		case witnessOf(name) != nil, st.active == "active", st.active == "failed" && !stopped.IsZero() && st.invocation != run:
			return st.ending(name)
		case stopped.IsZero():
			stopped, run = time.Now(), st.invocation
			fmt.Printf("%s was stopped through systemd. regent starts it in %v, or after the installation of packages\n", name, startWait)
		case waitIsOver(time.Since(stopped), byPackage, installsPackages()) || requirementsAreBack(ctx, name, *st):
			fmt.Printf("nobody has started %s again, so regent does\n", name)
			limited, cancel := context.WithTimeout(ctx, upgradeWait)
			if *st, err = start(limited, name, kind); limited.Err() != nil {
				err = fmt.Errorf("%s has not started within %v", name, upgradeWait)
			}
			cancel()
			return err
		}
	}
}

// hasMovedOn reports whether systemd has stopped or restarted the unit since it was in a state, or is about to.
func hasMovedOn(ctx context.Context, name string, old state) bool {
	now, err := stateOf(ctx, name)
	return err == nil && (now.busy || now.active != old.active || now.invocation != old.invocation)
}

// installsPackages reports whether dpkg, apt or rpm has its lock. It takes no lock itself.
func installsPackages() bool {
	locks := []string{"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"}
	return slices.ContainsFunc(locks, func(path string) bool {
		f, err := os.Open(path)
		if err != nil {
			return false
		}
		defer func() { _ = f.Close() }()
		lock := unix.Flock_t{Type: unix.F_RDLCK}
		return unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
	})
}

// requirementsAreBack reports whether the unit has stopped along with a unit that it requires, and that unit runs again.
// systemd passes on the stop, but not the start. During an installation, the unit's own files may be next.
func requirementsAreBack(ctx context.Context, name string, st state) (back bool) {
	_ = withService(ctx, name, AnswerMax, func(s service) error {
		for _, required := range st.requires {
			other, err := s.other(required).state()
			if err != nil || other.active != "active" {
				back = false
				return err
			}
			back = back || other.activeFrom > st.activeUntil
		}
		return nil
	})
	return back && !installsPackages()
}

// hurryNode tells the node of a shutdown. systemd would never do so if the unit is ordered after the node: it waits for the
// unit, and the unit waits for the node.
func hurryNode(ctx context.Context, name string) {
	_ = withService(ctx, name, AnswerMax, func(s service) error {
		node := os.Getppid()
		if !s.shutsDown() || node == 1 {
			return nil
		}
		own, err := s.GetUnitNameByPID(s.ctx, uint32(node))
		if st, _ := s.other(own).state(); err != nil || st.active != "active" {
			return err
		}
		waitsFor := reach(own, func(unit string) []string {
			if st, _ := s.other(unit).state(); st.busy {
				return st.before
			}
			return nil
		})
		if slices.Contains(waitsFor, name) {
			_ = unix.Kill(node, unix.SIGTERM)
		}
		return nil
	})
}

func (s service) shutsDown() bool {
	p, err := s.SystemStateContext(s.ctx)
	return err == nil && p.Value.Value() == "stopping"
}
