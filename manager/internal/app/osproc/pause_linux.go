package osproc

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
)

// thawer is a Groups with a process of its own: see warden.Client.ThawAt.
type thawer interface {
	ThawAt(ctx context.Context, c cgroup.Dir, at time.Duration) (forget func(), _ error)
}

// timerShare is the part of a watchdog's or a healthcheck's time that a pause may take. An app feeds its watchdog after half of it.
const timerShare = 4

var errInterrupted = errors.New("a part of it is stopping or starting")

// pauseTarget returns what a pause of the instance stops.
func (r *Runner) pauseTarget(i *run.Instance, c *child) pause.Target {
	warden, ok := r.Groups.(thawer)
	if !ok {
		return pause.Refusal{Why: errors.New("its node has no warden")}
	}
	lid, limit := r.Command.body().lid(i, c)
	works := lid.CanFreeze()
	marked := c.group.Cgroup
	if r.Command.Unit != "" {
		works = systemdHasFreezer()
		marked = samehost.Unit(r.Command.Unit).Service()
	}
	if !works {
		return pause.Refusal{Why: errors.New("its node has no cgroups that can freeze. That needs Linux 5.2, and root or Delegate=yes")}
	}
	return cgroupTarget{cgroup.Lid(lid), marked, warden, limit}
}

func (programBody) lid(i *run.Instance, c *child) (cgroup.Dir, pauseLimit) {
	return c.group.Cgroup, func() (time.Duration, error) {
		if !async.Closed(i.Started()) {
			return 0, pause.ErrStarting
		}
		return pause.Unlimited, nil
	}
}

func (b unitBody) lid(i *run.Instance, _ *child) (cgroup.Dir, pauseLimit) {
	watchdog := &unitWatchdog{name: b.Unit}
	return samehost.Unit(b.Unit).Cgroup(), func() (time.Duration, error) {
		if !async.Closed(i.Started()) {
			return 0, pause.ErrStarting
		}
		if b.Kind != service.Job && unit.Interruption(b.Unit) != "" {
			return 0, errInterrupted
		}
		return watchdog.pauseMax(i.Ending())
	}
}

// unitWatchdog remembers a unit's WatchdogSec, which a restart through systemd or the unit itself can change.
type unitWatchdog struct {
	name string

	mu    sync.Mutex
	limit time.Duration // 0: unknown
	asked time.Time
}

func (w *unitWatchdog) pauseMax(ctx context.Context) (time.Duration, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.limit == 0 || time.Since(w.asked) > 30*time.Second {
		if limit, err := unit.WatchdogTime(ctx, w.name); err == nil {
			w.limit = shareOf(limit)
		}
		w.asked = time.Now()
	}
	if w.limit == 0 {
		return 0, errors.New("systemd does not tell its WatchdogSec")
	}
	return w.limit, nil
}

func (b projectBody) lid(i *run.Instance, _ *child) (cgroup.Dir, pauseLimit) {
	return samehost.Unit(b.Unit).Cgroup(), func() (time.Duration, error) {
		r := compose.ReadReport(b.Unit)
		mayWaitForever := async.Closed(i.Executed()) && b.awaitsServices() && r.AllRun // see Report.MoreTime
		if !async.Closed(i.Started()) && !mayWaitForever {
			return 0, pause.ErrStarting
		}
		return shareOf(r.CheckTimeout), nil
	}
}

// shareOf takes 0 for no timer.
func shareOf(timer time.Duration) time.Duration {
	if timer == 0 {
		return pause.Unlimited
	}
	return timer / timerShare
}

// cgroupTarget implements pause.Target.
type cgroupTarget struct {
	lid    cgroup.Lid
	marked cgroup.Dir // the lid, or a cgroup below it
	warden thawer
	limit  pauseLimit
}

func (t cgroupTarget) Processes() []int { return cgroup.Dir(t.lid).Processes() }

func (t cgroupTarget) Max() (time.Duration, error) { return t.limit() }

func (t cgroupTarget) Hold(ctx context.Context) (func() bool, error) {
	if t.lid.IsClosed() {
		return nil, errors.New("somebody else has frozen it")
	}
	deadline, _ := ctx.Deadline()
	until := samehost.Boottime() + time.Until(deadline)
	forget, err := t.warden.ThawAt(ctx, cgroup.Dir(t.lid), until)
	if err != nil {
		return nil, err
	}
	thaw := func() {
		if t.lid.Open() { // otherwise the warden does it
			forget()
		}
	}
	var held func() bool
	err = haltWithLogins(ctx, t.marked, func() (err error) {
		held, err = t.lid.Close(ctx)
		return err
	})
	if err != nil {
		thaw()
		return nil, err
	}
	return func() bool {
		defer thaw()
		return checkLogins(t.marked) == nil && held() && samehost.Boottime() < until
	}, nil
}
