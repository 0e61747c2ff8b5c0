package run

// How does the state machine learn that others stop and start a unit? See policy/machine/presence.go.

import (
	"context"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/policy"
)

// presence has channels that keep only their newest value.
type presence struct {
	reported  chan policy.Presence // only for an app with a ready check
	confirmed chan policy.Presence
	allowed   chan struct{}
}

func newPresence() presence {
	return presence{make(chan policy.Presence, 1), make(chan policy.Presence, 1), make(chan struct{}, 1)}
}

// replaceUnread never blocks, as long as the channel has only one sender.
func replaceUnread(to chan policy.Presence, p policy.Presence) {
	select {
	case <-to:
	default:
	}
	to <- p
}

// ReportPresence never blocks. Only one goroutine may call it.
func (i *Instance) ReportPresence(p policy.Presence) {
	i.SetPID(p.PID)
	if i.awaitsReady {
		replaceUnread(i.presence.reported, p)
	} else {
		replaceUnread(i.presence.confirmed, p)
	}
}

// Presences delivers the reports. That of a return comes when the app is ready again.
func (i *Instance) Presences() <-chan policy.Presence { return i.presence.confirmed }

// AllowRestart lets a restart by somebody else go on. It never blocks.
func (i *Instance) AllowRestart() { async.Offer(i.presence.allowed, struct{}{}) }

// RestartAllowed tells of calls of AllowRestart.
func (i *Instance) RestartAllowed() <-chan struct{} { return i.presence.allowed }

// confirmReturns passes the reports on until ctx ends. A later report ends the wait for the ready check.
func (i *Instance) confirmReturns(ctx context.Context, c policy.Checks, ready Probe) {
	endWait := func() {}
	defer func() { endWait() }()
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-i.presence.reported:
			endWait()
			endWait = async.Start(ctx, func(ctx context.Context) {
				if p.Outage == policy.NoOutage && async.Closed(i.started) { // before that, the start itself awaits the check
					i.awaitReadyAgain(ctx, c, ready)
				}
				if ctx.Err() == nil {
					replaceUnread(i.presence.confirmed, p)
				}
			})
		}
	}
}

// awaitReadyAgain gives up after the time of a start, because the app's dependants must not stay down for a wrong check.
// Whether the app itself still works is for its health check to say.
func (i *Instance) awaitReadyAgain(ctx context.Context, c policy.Checks, ready Probe) {
	ctx, cancel := context.WithTimeout(ctx, c.StartLimit())
	defer cancel()
	for err := range attempts(ctx, c.Ready, ready, pause.Of(i.ending).Check) {
		if err == nil {
			return
		}
	}
}
