package machine

import (
	"cmp"

	"github.com/regent/regent/policy"
)

// When did an app last run on each node? The owner notes that when the app begins to run, and when it releases the app.

func (m *Machine) noteOwnRun(rec *policy.AppRecord) {
	if rec.Phase == policy.PhaseRunning {
		rec.Ran = rec.Ran.With(policy.LastRun{Node: m.cfg.Self, Disk: m.cfg.Disk, At: m.cfg.Wall()})
	}
}

// noteEarlierRun adds to a new claim what the previous owner has not noted, because it has died or runs an older version.
func (m *Machine) noteEarlierRun(a *app, rec *policy.AppRecord) {
	old := a.rec
	if len(old.Ran.On) == 0 && old.Ran.Since == 0 && (old.Phase == policy.PhaseRunning || old.High >= policy.EpochGap) {
		rec.Ran.Since = m.cfg.Wall() // an older version has kept the record, or it was lost
	}
	last := cmp.Or(old.Owner.Node, old.From)
	if old.Phase != policy.PhaseRunning || last == "" {
		return
	}
	run := old.Ran.Of(last)
	if run.Node == "" || !old.Owner.Empty() {
		run.Node = last
		run.At = max(run.At, old.Since)
		// This node may have noticed the silence long after it began, for example after its own boot.
		if mb := m.memberOf[last]; mb != nil && mb.heartbeat.Session == a.silence.session && a.silence.session != "" && !a.isStopped() {
			run.At = max(run.At, m.wallAt(min(mb.lastHeardAt, a.silence.since)))
		}
		rec.Ran = rec.Ran.With(run)
	}
}
