package unit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/trouble"
)

// Run makes this process the stand-in of the unit, and never returns. It calls started() with the unit's main process, or
// with the reason why the start has failed. It calls changed() when others stop or start the unit through systemd. It calls ended()
// if the started unit ends badly, or by itself. SIGTERM stops the unit.
func (in StandIn) Run(env []string, started func(pid int, failure string), changed func(policy.Presence), ended func(why string)) {
	ctx := systemd.BecomeStandIn()
	in.Kind = cmp.Or(in.Kind, service.Daemon)
	name, kind := in.Unit, in.Kind
	endJournal := followJournal(name, kind)
	if kind != service.Oneshot {
		go systemd.LayTripwires(samehost.Unit(name).Processes)
	}
	k := Keeper{App: in.App, Log: slog.Default(), Remark: func(trouble.Trouble) {}}
	lock, err := openGate(ctx, k, withLabel(name, env))
	if err != nil {
		endJournal()
		started(0, err.Error())
		os.Exit(1)
	}
	noteHalfStarted(name, kind == service.Oneshot)
	st, err := start(ctx, name, kind)
	hasStarted := err == nil
	p := &presence{unit: name, isNeeded: in.IsNeeded, tell: changed}
	if hasStarted {
		noteHalfStarted(name, false)
		marker := markerOf(name) // whoever learns of the start may restart the unit at once
		p.begin(ctx, st)
		started(st.MainPID, "")
		time.AfterFunc(10*time.Second, settleDown)
		err = watch(ctx, name, kind, &st, marker, p)
	}
	_ = os.Remove(systemd.Condition.Of(name))
	_ = unix.Flock(int(lock.Fd()), unix.LOCK_SH)
	p.release() // behind the closed gate, so that a restart which has waited starts nothing
	end := in.stop(ctx.Err() != nil, st, err)
	end.Started = hasStarted
	endJournal()
	if _ = lock.Close(); !hasStarted {
		started(0, cmp.Or(end.Err, ctx.Err()).Error())
	} else if end.HasFinished() {
		ended(name + " has stopped without an error")
	} else if end.Err != nil {
		ended(end.Err.Error())
	}
	os.Exit(end.ExitCode())
}

// settleDown makes a stand-in cheap, which from now on mostly sleeps.
func settleDown() {
	debug.FreeOSMemory()
	samehost.RelaxTimers(5 * time.Millisecond)
}

// openGate prepares the unit for its start, and returns the lock of the open gate.
func openGate(ctx context.Context, k Keeper, env []string) (*os.File, error) {
	lock, err := systemd.Gate.Lock(k.Unit, unix.LOCK_SH)
	if err != nil {
		return nil, fmt.Errorf("does another node of this machine run %s? %w", k.Unit, err)
	}
	if err := k.adopt(ctx); err != nil {
		return nil, err
	}
	var text strings.Builder
	for _, v := range env {
		key, value, _ := strings.Cut(v, "=")
		fmt.Fprintf(&text, "%s=\"%s\"\n", url.QueryEscape(key), strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value)) // systemd ignores odd names
	}
	if err := os.WriteFile(systemd.Variables.Of(k.Unit), []byte(text.String()), 0o600); err != nil {
		return nil, err
	}
	untilExit, err := unix.Open(systemd.Variables.Of(k.Unit), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(untilExit, unix.LOCK_EX); err != nil {
		return lock, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return lock, err
	}
	if k.Schedule.IsSet() { // see startJob
		return lock, nil
	}
	return lock, systemd.MeetCondition(k.Unit)
}

func start(ctx context.Context, name string, kind service.Kind) (st service.State, err error) {
	defer systemd.StayAwake(name)()
	if kind == service.Job {
		return startJob(ctx, name)
	}
	err = withService(ctx, name, systemd.Forever, func(s conn) (err error) { st, err = s.start(kind); return err })
	if err == nil && !st.RunsIn(samehost.Unit(name).Processes()) {
		err = st.Ending(name)
	}
	return st, err
}
