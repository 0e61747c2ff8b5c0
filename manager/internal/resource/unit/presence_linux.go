package unit

// How does a restart through systemd reach the members that need a unit? The stand-in tells the node, which stops them.
// Meanwhile the unit must run on. So systemd first has to stop an auxiliary unit, whose stop waits for the stand-in's lock.

import (
	"context"
	"os"
	"os/signal"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/resource/service"
)

const (
	holdFile    systemd.File = ".hold"
	allowSignal              = unix.SIGUSR1
)

// AllowRestart tells a stand-in that the members which need its unit have stopped.
func AllowRestart(standIn *os.Process) { _ = standIn.Signal(allowSignal) } // one that has ended holds nothing

// presence is what a stand-in has told its node, and its hold on a restart.
type presence struct {
	unit     string
	isNeeded bool
	tell     func(policy.Presence)

	told       policy.Presence
	invocation string // of the unit's last start
	allowed    chan os.Signal
	lock       *os.File // nil: a restart goes on at once
}

// begin is called when the unit has started.
func (p *presence) begin(ctx context.Context, st service.State) {
	p.told.PID = st.MainPID
	p.invocation = st.Invocation
	p.allowed = make(chan os.Signal, 1)
	signal.Notify(p.allowed, allowSignal)
	p.hold(ctx)
}

// hold makes the next restart wait. After a failure it does not, and the other members restart only beside the unit.
func (p *presence) hold(ctx context.Context) {
	if !p.isNeeded || p.lock != nil {
		return
	}
	lock, err := holdFile.Lock(p.unit, unix.LOCK_SH) // the stop of the auxiliary unit may still have its shared lock
	if err != nil {
		return
	}
	p.lock = lock
	_ = unix.Flock(int(lock.Fd()), unix.LOCK_EX)
	p.isAllowed() // an answer that came too late for the last restart is none to the next
	_ = withService(ctx, p.unit, systemd.WorkMax, func(s conn) error { return s.startOne(restartHold) })
}

func (p *presence) release() {
	if p.lock != nil {
		_ = p.lock.Close()
		p.lock = nil
	}
}

// follow takes each look at a unit that is away.
func (p *presence) follow(s service.Sight) {
	if outage := s.Outage(); outage != policy.NoOutage && outage != p.told.Outage {
		p.told.Outage = outage
		p.tell(p.told)
	}
	if p.isAllowed() || s.Job != service.RestartJob { // a plain stop waits for nobody
		p.release()
	}
}

// isAllowed uses up the node's answer.
func (p *presence) isAllowed() bool {
	select {
	case <-p.allowed:
		return true
	default:
		return false
	}
}

// returned is called when the unit runs again. It holds first, because the node then starts the other members.
func (p *presence) returned(ctx context.Context, st service.State) {
	p.hold(ctx)
	now := policy.Presence{PID: st.MainPID, Restarts: p.told.Restarts}
	if st.Invocation != p.invocation {
		p.invocation = st.Invocation
		now.Restarts++
	}
	if now != p.told {
		p.told = now
		p.tell(now)
	}
}
