package osproc

// What happens to the work that a script starts through su, runuser or sudo? Package logins says how it stays with
// its app. A cleanup needs none of this, because regent-cleanup kills all its descendants.

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
)

func (c *child) claimMark() {
	if c.mark == 0 {
		c.mark = logins.ClaimMark(c.group.Cgroup)
	}
}

func (programBody) followLogins(i *run.Instance, c *child) (end func()) {
	c.claimMark()
	if c.mark == 0 {
		return func() {}
	}
	stop := logins.Follow(c.group.Cgroup)
	return func() {
		stop()
		stuck := time.AfterFunc(stuckAfter, func() {
			if pid := c.group.Survivor(); pid != 0 {
				i.MarkStuck(pid)
			}
		})
		waitWhile(c.killOutsiders)
		stuck.Stop()
		c.mark.Release()
	}
}

// followLogins leaves the kill to the seal, which for a oneshot unit comes only after its ExecStop. The drop-in sets the mark.
func (b unitBody) followLogins(*run.Instance, *child) (end func()) {
	return logins.Follow(samehost.Unit(b.Unit).Service())
}

// followLogins has nothing to do, because a container can't reach the machine's logind.
func (projectBody) followLogins(*run.Instance, *child) (end func()) { return func() {} }

// warnOfLogins tells once that a node can't follow the command of a job. Scripts from a crontab often change their user.
func (r *Runner) warnOfLogins(s run.Start, c *child) {
	if s.Due.IsZero() || r.Command.Unit != "" || r.Output == nil || !c.mark.MissesLogins() {
		return
	}
	if !r.warnedOfLogins.Swap(true) {
		r.Output("regent: warning: the node can't follow a run into a login, as with su -, runuser -l or sudo -i, so two such runs can overlap. "+
			"That needs root, CAP_SYS_NICE and cgroups of version 2", true)
	}
}

// killOutsiders kills the processes that have left the child's group. It reports whether one was in a login.
func (c *child) killOutsiders() (inLogin bool) {
	c.group.Cgroup.Kill() // first, so that it opens no further login
	return c.mark != 0 && logins.Kill(c.group.Cgroup)
}

// signalStop sends the stop signal to the child's group, and to the work that runs as another user.
func (c *child) signalStop(sig syscall.Signal, call execCall) {
	if c.group.Cgroup == "" || call.StandIn != nil {
		c.signal(sig)
		return
	}
	user := os.Getuid()
	if len(call.IDs) > 0 {
		user = call.IDs[0]
	}
	targets, groups := procinfo.StopTargets(procinfo.Members(c.processes()), c.group.PGID, user)
	c.stopping = groups[1:]
	for _, target := range targets {
		_ = unix.Kill(target, sig)
		_ = unix.Kill(target, unix.SIGCONT) // a stopped process handles no signal
	}
}

// processes returns those in the cgroup and in the logins. The node may move one back meanwhile, so the cgroup comes last.
func (c *child) processes() (pids []int) {
	pids = logins.Processes(c.group.Cgroup)
	pids = append(pids, c.group.Cgroup.Processes()...)
	slices.Sort(pids)
	return slices.Compact(pids)
}

// workStops reports whether a process outside of the child's group still needs the stop timeout.
func (c *child) workStops() bool {
	return slices.ContainsFunc(c.stopping, func(group int) bool {
		members, _ := samehost.Members(group)
		return len(members) > 0
	})
}

var errInLogin = errors.New("one of its processes has left its cgroup for a login")

// fetchMax is how long a freeze waits for a login that is still opening. The kill that follows must fit into the lease too.
const fetchMax = 50 * time.Millisecond

// haltWithLogins calls halt(), which freezes the cgroup, until no process of the app is outside.
func haltWithLogins(ctx context.Context, app cgroup.Dir, halt func() error) error {
	for began := time.Now(); ; {
		err := halt()
		if !logins.Fetch(app) {
			return err
		}
		if time.Since(began) > fetchMax && checkLogins(app) != nil || !async.Sleep(ctx, time.Millisecond) {
			return errInLogin
		}
	}
}

// checkLogins fails if logind has moved a process since the freeze. That happens if su had just asked for its login.
func checkLogins(app cgroup.Dir) error {
	if len(logins.All()[app]) > 0 {
		return errInLogin
	}
	return nil
}
