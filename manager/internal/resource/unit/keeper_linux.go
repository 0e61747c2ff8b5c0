package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/trouble"
)

// Keep keeps the unit stopped unless it runs as an app, until ctx ends. It returns after its first round.
func (k Keeper) Keep(ctx context.Context) {
	if err := systemd.Use(ctx, k.Unit); err != nil {
		k.Log.Error("the node can't manage the unit", "err", err)
		return
	}
	var logged, timer string
	var mounts trouble.Trouble
	var inOrder string // what look() saw before the last round, if that has succeeded
	var keptAt time.Time
	round := func() {
		seen := k.look(ctx)
		if seen != "" && seen == inOrder && time.Since(keptAt) < keepEvery {
			return
		}
		if now, err := MountWarning(ctx, k.Unit, systemd.WorkMax); err == nil {
			k.Remark(now)
			if now != mounts && now.Text != "" {
				k.Log.Warn(now.Sentence())
			}
			mounts = now
		}
		timer = k.remarkTimer(ctx, timer)
		err := k.keepOnce(ctx)
		inOrder, keptAt = seen, time.Now()
		if err != nil {
			inOrder = ""
		}
		if err != nil && err.Error() != logged && ctx.Err() == nil {
			k.Log.Error("the unit can't run as an app", "err", err)
		}
		logged = fmt.Sprint(err)
	}
	round()
	go func() {
		for async.Sleep(ctx, async.UntilBeat(lookEvery)) {
			inTurn(ctx, round)
		}
	}()
}

const (
	lookEvery = 10 * time.Second
	keepEvery = 5 * time.Minute // how often the keeper works although nothing has changed
)

// turn keeps a hundred keepers from asking systemd at once, after a daemon-reload. Other questions would have to wait.
var turn = make(chan struct{}, 1)

func inTurn(ctx context.Context, round func()) {
	if !async.Send(ctx, turn, struct{}{}) {
		return
	}
	done := async.Go(round)
	async.ReceiveWithin(ctx, done, systemd.Tick) // it may wait for a stop
	<-turn
	<-done
}

// look describes the files of a unit that runs as its app, or that is stopped with its sockets. Otherwise it returns "".
func (k Keeper) look(ctx context.Context) (seen string) {
	_ = withService(ctx, k.Unit, systemd.WorkMax, func(s conn) error {
		settings, err := s.Settings()
		if err != nil || !s.stateFrom(settings.All).Gated || disk.Missing(dropInOf(k.Unit)) || !disk.Missing(bolt.Of(k.Unit)) {
			return err
		}
		runs := !disk.Missing(systemd.Condition.Of(k.Unit))
		if !runs && !s.restsWithSockets() {
			return nil
		}
		var lastStart unix.Stat_t // a run may begin and end between two looks
		_ = unix.Stat(systemd.Variables.Of(k.Unit), &lastStart)
		seen = fmt.Sprintln(runs, lastStart.Mtim, settings.Files)
		return nil
	})
	return seen
}

// restsWithSockets reports whether the unit and its sockets have stopped, have not failed, and have no job.
func (s conn) restsWithSockets() bool {
	if loaded, err := s.IsLoaded(); !loaded {
		return err == nil
	}
	triggers, err := systemd.UnitProperty[[]string](s.Conn, "TriggeredBy")
	return err == nil && !slices.ContainsFunc(append(onlySockets(triggers), s.Name), func(name string) bool {
		g, _ := s.Other(name).Glance()
		return g.Active != "inactive" || g.Job != 0
	})
}

func (k Keeper) keepOnce(ctx context.Context) error {
	if closed, err := systemd.Gate.Lock(k.Unit, unix.LOCK_SH); err == nil {
		defer func() { _ = closed.Close() }()
		if unused, err := systemd.Variables.Lock(k.Unit, unix.LOCK_SH); err == nil {
			_ = unused.Close()
			return k.adopt(ctx)
		}
	}
	k.Remark(trouble.Trouble{Kind: trouble.Stray})
	k.Remark(trouble.Trouble{Kind: trouble.Adopting})
	// The app runs or stops. Without the drop-in, systemd could restart the unit after a kill.
	_ = withService(ctx, k.Unit, systemd.WorkMax, func(s conn) error { _, err := s.installGate(k.Schedule.IsSet()); return err })
	return nil
}

// adopt leaves the unit stopped behind its gate, and ready for a start. The caller has a shared lock of the gate.
func (k Keeper) adopt(ctx context.Context) (err error) {
	var before service.State
	_ = os.Remove(emptyStartOf(k.Unit)) // a killed cleanup leaves it
	refusal := withService(ctx, k.Unit, systemd.WorkMax, func(s conn) (err error) { before, err = s.installGate(k.Schedule.IsSet()); return err })
	if refusal != nil && !before.Gated && before.Load != "masked" && before.Load != "not-found" { // such a unit may still run
		return refusal
	}
	ran := runsOutsideSlice(before, k.Unit) || before.IsOneshot() && before.Active == "active"
	if ran && before.IsOneshot() {
		_ = os.WriteFile(earlierWork.Of(k.Unit), nil, 0o600)
	}
	if ran {
		logins := unmarkedLogins(before)
		k.stopEarlierCopy(ctx, before)
		endLogins(ctx, logins, k.Stop.Timeout)
	} else if before.Active != "inactive" || before.Busy || len(before.Sockets) > 0 {
		err = withService(ctx, k.Unit, k.Stop.Timeout, func(s conn) error { return s.stopAfterSkip(min(systemd.AnswerMax, k.Stop.Timeout/2)) })
	} else { // skipped starts count for systemd's limit of starts
		_ = systemd.With(ctx, k.Unit, k.Stop.Timeout, systemd.Conn.ResetFailed)
	}
	if err != nil || ran { // with KillMode=process, a stop leaves processes
		err = withService(ctx, k.Unit, systemd.WorkMax, func(s conn) error {
			_ = s.Kill() // fails if nothing is left
			return s.stop()
		})
	}
	if err == nil {
		samehost.Unit(k.Unit).Unseal()
		Unbolt(k.Unit)
		err = k.checkEarlierWork(ctx)
	}
	if err == nil {
		k.Remark(trouble.Trouble{Kind: trouble.Stray})
		k.Remark(trouble.Trouble{Kind: trouble.Adopting})
	}
	if refusal == nil && !before.Gated {
		refusal = errNoGate(k.Unit)
	}
	return cmp.Or(err, refusal)
}

// runsOutsideSlice reports whether the unit was started without the drop-in, and has not stopped yet.
func runsOutsideSlice(st service.State, name string) bool {
	return st.Active != "inactive" && st.Active != "failed" && st.Cgroup != string(cgroup.Root) && !strings.Contains(st.Cgroup, systemd.SliceOf(name))
}

// stopEarlierCopy stops a unit that ran before it became an app. The caller kills what is left.
func (k Keeper) stopEarlierCopy(ctx context.Context, st service.State) {
	limited, waiting := ctx, Stopping(ctx, k.Unit)
	if !k.HasOwnStopTime() {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, k.Stop.Timeout)
		defer cancel()
		waiting = fmt.Sprintf("%s is stopping, for up to %v (stop.timeout)", k.Unit, k.Stop.Timeout)
	}
	k.Log.Info("the node waits for a unit that ran before it became an app: " + waiting)
	k.Remark(trouble.Trouble{Kind: trouble.Adopting, Text: waiting, Advice: "It ran before it became an app"})
	err := stopInOwnTime(limited, k.Unit, st)
	if errors.Is(err, systemd.ErrSilent) && limited.Err() != nil {
		err = fmt.Errorf("not stopped within the stop timeout (%v)", k.Stop.Timeout)
	}
	switch {
	case ctx.Err() != nil, k.checkEarlierWork(ctx) != nil && err == nil:
	case err == nil:
		k.Log.Warn("the unit was already running: the node has stopped it. From now on it runs only as the app")
	default:
		k.Log.Warn("the unit was already running, and had to be killed. From now on it runs only as the app", "cause", err)
		k.Remark(trouble.KilledInStop(err))
	}
}
