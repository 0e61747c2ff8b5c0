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
	"github.com/regent/regent/policy/resource/service"
)

// watch returns nil when ctx ends, and an error when the unit crashes. A stop or a restart through systemd is no crash. systemd
// gets a question only if the main process or the stop marker is gone, so the unit survives a hang of systemd.
// seen is the marker of the start.
func watch(ctx context.Context, name string, kind service.Kind, st *service.State, seen os.FileInfo, p *presence) error {
	if kind == service.Job {
		return awaitJob(ctx, name, st, seen)
	}
	stirs := systemd.NewStirs()
	for unit := samehost.Unit(name); ctx.Err() == nil; {
		if os.SameFile(seen, markerOf(name)) && st.RunsIn(unit.Processes()) {
			stirs.Await(ctx)
			continue
		}
		err := awaitReturn(ctx, name, kind, st, p)
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		seen = markerOf(name)
		p.returned(ctx, *st)
		async.Sleep(ctx, systemd.Tick)
	}
	return nil
}

// awaitReturn returns nil as soon as the unit runs again. If whoever has stopped the unit does not start it, awaitReturn does.
func awaitReturn(ctx context.Context, name string, kind service.Kind, st *service.State, p *presence) error {
	defer systemd.StayAwake(name)()
	for away := (service.Absence{Since: time.Now(), ByPackage: procinfo.Installing()}); ; async.Sleep(ctx, 2*systemd.Tick) {
		s, err := look(ctx, name, *st)
		if *st = s.State; ctx.Err() != nil {
			return ctx.Err()
		}
		p.follow(s)
		switch away.Next(time.Now(), s) {
		case service.KeepWaiting:
		case service.SuspectShutdown:
			hurryNode(ctx, name)
		case service.AnnounceWait:
			fmt.Printf("%s was stopped through systemd. regent starts it in %v, or after the installation of packages\n", name, service.StartWait)
		case service.Resume:
			return nil
		case service.MarkAndResume:
			_ = withService(ctx, name, systemd.WorkMax, conn.restartAux) // after a failure, the next tick tries again
			return nil
		case service.StartIfRequirementsAreBack:
			if requirementsAreBack(ctx, name, *st) {
				return startAgain(ctx, name, kind, st)
			}
		case service.StartNow:
			return startAgain(ctx, name, kind, st)
		case service.FailUnlessMovedOn:
			if now, err := stateOf(ctx, name); err != nil || !now.HasMovedOn(*st) {
				return st.Ending(name)
			}
		case service.FailAsEnded:
			return st.Ending(name)
		case service.FailAsSilent:
			return err
		case service.FailAsOverdue:
			return fmt.Errorf("%s was stopped through systemd, and has not come back within %v", name, service.ReturnMax)
		}
	}
}

// look reads the facts in the order that service.Sight describes. The error is that of systemd.
func look(ctx context.Context, name string, last service.State) (service.Sight, error) {
	st, err := stateWithJob(ctx, name)
	if err != nil {
		st = last
	}
	s := service.Sight{State: st, Silent: err != nil}
	s.Runs = st.RunsIn(samehost.Unit(name).Processes())
	s.Marked = markerOf(name) != nil
	if !s.Silent && !s.Busy && !s.Runs && !s.Marked && s.Active != "active" { // only a stopped unit waits for it, and /var may hang
		s.Installing = procinfo.Installing()
	}
	return s, err
}

// startAgain starts a unit that somebody has stopped through systemd.
func startAgain(ctx context.Context, name string, kind service.Kind, st *service.State) (err error) {
	fmt.Printf("nobody has started %s again, so regent does\n", name)
	ctx, cancel := context.WithTimeout(ctx, service.UpgradeWait)
	defer cancel()
	if *st, err = start(ctx, name, kind); ctx.Err() != nil {
		return fmt.Errorf("%s has not started within %v", name, service.UpgradeWait)
	}
	return err
}

// requirementsAreBack reports whether the unit has stopped along with a unit that it requires, and that unit runs again.
// systemd passes on the stop, but not the start. During an installation, the unit's own files may be next.
func requirementsAreBack(ctx context.Context, name string, st service.State) (back bool) {
	_ = withService(ctx, name, systemd.AnswerMax, func(s conn) error {
		for _, required := range st.Requires {
			other, err := s.other(required).state()
			if err != nil || other.Active != "active" {
				back = false
				return err
			}
			back = back || other.ActiveFrom > st.ActiveUntil
		}
		return nil
	})
	return back && !procinfo.Installing()
}

// hurryNode tells the node of a shutdown. systemd would never do so if the unit is ordered after the node: it waits for the
// unit, and the unit waits for the node.
func hurryNode(ctx context.Context, name string) {
	_ = withService(ctx, name, systemd.AnswerMax, func(s conn) error {
		node := os.Getppid()
		if !s.ShutsDown() || node == 1 {
			return nil
		}
		own, err := s.UnitOf(node)
		if st, _ := s.other(own).state(); err != nil || st.Active != "active" {
			return err
		}
		waitsFor := reach(own, func(unit string) []string {
			if st, _ := s.other(unit).state(); st.Busy {
				return st.Before
			}
			return nil
		})
		if slices.Contains(waitsFor, name) {
			_ = unix.Kill(node, unix.SIGTERM)
		}
		return nil
	})
}
