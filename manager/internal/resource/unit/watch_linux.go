package unit

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
)

// watch returns nil when ctx ends, and an error when the unit crashes. A stop or a restart through systemd is no crash. systemd
// gets a question only if the main process or the stop marker is gone, so the unit survives a hang of systemd.
// seen is the marker of the start.
func watch(ctx context.Context, name string, kind Kind, st *state, seen os.FileInfo) error {
	if kind == Job {
		return awaitJob(ctx, name, st, seen)
	}
	stirs := systemd.NewStirs()
	for unit := samehost.Unit(name); ctx.Err() == nil; {
		if os.SameFile(seen, markerOf(name)) && st.runsIn(unit.Processes()) {
			stirs.Await(ctx)
			continue
		}
		if err := awaitReturn(ctx, name, kind, st); err != nil && ctx.Err() == nil {
			return err
		}
		seen = markerOf(name)
		async.Sleep(ctx, systemd.Tick)
	}
	return nil
}

// awaitReturn returns nil as soon as the unit runs again. If whoever has stopped the unit does not start it, awaitReturn does.
func awaitReturn(ctx context.Context, name string, kind Kind, st *state) error {
	defer systemd.StayAwake()()
	for away := (absence{since: time.Now(), byPackage: procinfo.Installing()}); ; async.Sleep(ctx, 2*systemd.Tick) {
		s, err := look(ctx, name, *st)
		if *st = s.state; ctx.Err() != nil {
			return ctx.Err()
		}
		switch away.next(time.Now(), s) {
		case keepWaiting:
		case suspectShutdown:
			hurryNode(ctx, name)
		case announceWait:
			fmt.Printf("%s was stopped through systemd. regent starts it in %v, or after the installation of packages\n", name, startWait)
		case resume:
			return nil
		case markAndResume:
			_ = withService(ctx, name, systemd.WorkMax, service.restartAux) // after a failure, the next tick tries again
			return nil
		case startIfRequirementsAreBack:
			if requirementsAreBack(ctx, name, *st) {
				return startAgain(ctx, name, kind, st)
			}
		case startNow:
			return startAgain(ctx, name, kind, st)
		case failUnlessMovedOn:
			if now, err := stateOf(ctx, name); err != nil || !now.hasMovedOn(*st) {
				return st.ending(name)
			}
		case failAsEnded:
			return st.ending(name)
		case failAsSilent:
			return err
		case failAsOverdue:
			return fmt.Errorf("%s was stopped through systemd, and has not come back within %v", name, returnMax)
		}
	}
}

// look reads the facts in the order that sight describes. The error is that of systemd.
func look(ctx context.Context, name string, last state) (sight, error) {
	st, err := stateOf(ctx, name)
	if err != nil {
		st = last
	}
	s := sight{state: st, silent: err != nil}
	s.runs = st.runsIn(samehost.Unit(name).Processes())
	s.marked = markerOf(name) != nil
	if !s.silent && !s.busy && !s.runs && !s.marked && s.active != "active" { // only a stopped unit waits for it, and /var may hang
		s.installing = procinfo.Installing()
	}
	return s, err
}

// startAgain starts a unit that somebody has stopped through systemd.
func startAgain(ctx context.Context, name string, kind Kind, st *state) (err error) {
	fmt.Printf("nobody has started %s again, so regent does\n", name)
	ctx, cancel := context.WithTimeout(ctx, upgradeWait)
	defer cancel()
	if *st, err = start(ctx, name, kind); ctx.Err() != nil {
		return fmt.Errorf("%s has not started within %v", name, upgradeWait)
	}
	return err
}

// requirementsAreBack reports whether the unit has stopped along with a unit that it requires, and that unit runs again.
// systemd passes on the stop, but not the start. During an installation, the unit's own files may be next.
func requirementsAreBack(ctx context.Context, name string, st state) (back bool) {
	_ = withService(ctx, name, systemd.AnswerMax, func(s service) error {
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
	return back && !procinfo.Installing()
}

// hurryNode tells the node of a shutdown. systemd would never do so if the unit is ordered after the node: it waits for the
// unit, and the unit waits for the node.
func hurryNode(ctx context.Context, name string) {
	_ = withService(ctx, name, systemd.AnswerMax, func(s service) error {
		node := os.Getppid()
		if !s.ShutsDown() || node == 1 {
			return nil
		}
		own, err := s.UnitOf(node)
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
