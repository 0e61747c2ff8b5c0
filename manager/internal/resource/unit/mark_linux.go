package unit

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
)

// markLine returns the line of the drop-in that lets regent follow the unit's processes into a login: see logins.Mark.
// The unit keeps its mark until the next boot, and usually gets the same one then.
func markLine(name string) string {
	mark := logins.ClaimMark(samehost.Unit(name).Service())
	if mark == 0 {
		return ""
	}
	return fmt.Sprintf("TimerSlackNSec=%d\n", mark)
}

// withLabel adds the mark to the variables of a unit. Only this form of it survives a real-time policy.
func withLabel(name string, env []string) []string {
	return logins.ClaimMark(samehost.Unit(name).Service()).Label(env)
}

// unmarkedLogins returns the logins of a unit that was started before it became an app. Only their parents lead to them, so
// call it before the stop.
func unmarkedLogins(st service.State) []logins.Login {
	var roots, all []int
	if strings.HasSuffix(st.Cgroup, ".service") { // otherwise the unit has no cgroup
		roots = cgroup.Dir(st.Cgroup).Members()
	}
	if st.MainPID > 1 {
		roots = append(roots, st.MainPID)
	}
	for _, pid := range roots {
		all = append(all, procinfo.Descendants(pid, math.MaxInt)...)
	}
	return logins.OpenedFor(all)
}

// HasLostItsWork reports whether a unit that is no app yet has left its work to processes that neither systemd nor regent can find.
func HasLostItsWork(name string) bool {
	var st service.State
	err := withService(context.Background(), name, systemd.AnswerMax, func(s conn) error {
		all, err := s.traces()
		st = s.stateFrom(all)
		return err
	})
	if err != nil || !st.StopsOnlyItsCgroup() {
		return false
	}
	return !strings.HasSuffix(st.Cgroup, ".service") || cgroup.Dir(st.Cgroup).Empty()
}

// endLogins ends the work that systemd's stop has missed. It gets SIGTERM, and is killed after the limit.
func endLogins(ctx context.Context, all []logins.Login, limit time.Duration) {
	for _, l := range all {
		for _, pid := range l.Processes() {
			if name := procinfo.Name(pid); name != "su" && name != "runuser" { // they would kill their child after 2 s
				_ = unix.Kill(pid, unix.SIGTERM)
			}
		}
	}
	began := time.Now()
	for _, l := range all {
		for !cgroup.Dir(l).Empty() && async.Sleep(ctx, systemd.Tick/10) {
			if time.Since(began) > limit {
				cgroup.Dir(l).Kill()
			}
		}
	}
}
