package singleton

import (
	"slices"
	"time"

	"github.com/regent/regent/policy/candidate"
)

// deployRound gives three peers the next command, the standbys first. Then faults hit a mix of commands.
func (w *world) deployRound() {
	const next = "next"
	calm := func() { w.disturb(0); w.settle(w.takeoverMax() + time.Second) }
	restart := func(p *process, command string, newCommand bool) *process {
		w.disturb(0)
		w.deliver(p, candidate.Stop{})
		if r := w.running; r != nil && r.process == p {
			w.end(r, candidate.Succeeded)
		}
		w.pass(oneOf(w, 50*time.Millisecond, time.Second))
		w.newCommand = newCommand
		w.spawn(command, 0)
		calm()
		w.require(len(w.living) == 3, "deploy: a voter has ended")
		return w.living[2]
	}
	refused := func() bool {
		return slices.ContainsFunc(w.last().Record.Standbys, func(s candidate.Standby) bool { return s.Refused })
	}
	for _, p := range w.living {
		w.kill(p, true)
	}
	calm()
	w.peers = true
	for range 3 {
		w.spawn(command, 0)
		calm()
	}
	a, b, c, flag := w.living[0], w.living[1], w.living[2], w.chance(0.5)
	restart(c, next, flag)
	b = restart(b, command, false)
	w.require(refused() != flag && len(w.last().Record.Standbys) == 2, "deploy: with NewCommand %v, the standbys are %+v", flag, w.last().Record.Standbys)
	if !flag && w.chance(0.5) { // the refused candidate is the oldest standby now
		a, b = b, restart(a, command, false)
		w.require(w.running.Command == command, "deploy: a refused candidate has gone before a standby")
		if w.running.process != a {
			a, b = b, a
		}
	}
	before := w.starts
	restart(b, next, flag)
	a = restart(a, next, flag)
	w.require(w.starts == before+1 && w.running.Command == next && !refused(), "deploy: %d starts, and the record is %+v", w.starts-before, w.last().Record)
	if flag {
		restart(a, command, false)
		w.require(!refused(), "deploy: a rollback is refused")
	}
	for range 2 {
		w.newCommand = w.chance(0.3)
		w.storm()
		w.settle(w.takeoverMax() + time.Second)
	}
}
