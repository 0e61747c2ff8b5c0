package agent

import (
	"time"

	"github.com/regent/regent/policy/machine"
)

// A status describes every app on every node. In a large cluster, making it can take longer than
// the lease lasts. So the loop only takes a picture of the machine, and keepStatus makes the status
// from it.

// statusEvery is the shortest time between two pictures if no caller waits for an answer.
const statusEvery = 20 * time.Millisecond

// picture is the data for the next status, with the answers that are sent after it.
type picture struct {
	status  func() machine.Status
	answers []answer
}

// due says when the loop may take the next picture: when the channel has a value, or else after the
// duration.
func (n *Agent) due(now machine.Instant) (time.Duration, <-chan struct{}) {
	wait := statusEvery - now.Sub(n.shown)
	switch news := n.machine.Decided() != n.decided; {
	case len(n.answers) > 0, news && wait <= 0:
		return lookEvery, n.idle
	case news:
		return wait, nil
	}
	return lookEvery, nil
}

func (n *Agent) show() {
	n.pictures <- picture{n.machine.StatusFunc(), n.answers}
	n.answers, n.decided, n.shown = nil, n.machine.Decided(), n.opts.Clock.Now()
}

// keepStatus makes a status from each picture. It answers callers only after that, so that they
// find the effect of their call in the status.
func (n *Agent) keepStatus() {
	defer close(n.out) // the loop has ended, and all callers have their answers
	for p := range n.pictures {
		begun := time.Now()
		s := p.status()
		n.status.Store(&s)
		next := make(chan struct{})
		close(*n.changed.Swap(&next))
		n.give(p.answers)
		// Use at most a fifth of a core.
		time.AfterFunc(4*time.Since(begun), func() { n.idle <- struct{}{} })
	}
}

// give answers callers after all earlier heartbeats are sent. A caller may ask another node next,
// which should know the news by then.
func (n *Agent) give(answers []answer) {
	if len(answers) == 0 {
		return
	}
	select {
	case n.out <- outgoing{answers: answers}:
	default: // the bus is too slow, so there is no use in waiting
		giveNow(answers)
	}
}

func giveNow(answers []answer) {
	for _, a := range answers {
		a.to <- a.err
	}
}
