package notice

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// When does a receiver fail the check? It can't be told of its own failure, so the notifiers tell the nodes.

const (
	// failingMax is longer than the restart of a chat server, and lets the stand-in have its turn.
	failingMax = 2 * RefusalMax
	// quietMax is the longest pause that a receiver can ask for without failing the check.
	quietMax = 10 * time.Minute
)

// Attempts has the failed attempts of one process, since any process has last delivered a message.
type Attempts struct {
	first   time.Time
	refusal string
}

// Failed notes an attempt. pause is how long the receiver wants no further one.
func (a *Attempts) Failed(cause string, pause time.Duration, now time.Time) {
	if a.first.IsZero() {
		a.first = now
	}
	if a.refusal != "" || now.Sub(a.first) >= failingMax || pause > quietMax {
		a.refusal = cause
	}
}

// Refusal returns the last error if the failure has lasted, and otherwise "".
func (a *Attempts) Refusal() string { return a.refusal }

// Refusals has what a node has heard from the processes whose receiver takes no messages.
type Refusals map[policy.Nonce]heardRefusal

type heardRefusal struct {
	status.Refusal
	at time.Time
}

// Hear takes the greeting of a process. Without an error, it withdraws the refusal of that process.
func (r Refusals) Hear(process policy.Nonce, refusal status.Refusal, now time.Time) {
	if refusal.Error == "" {
		delete(r, process)
		return
	}
	const room = 384 // each heartbeat carries the texts
	policy.ShortenTexts([]*string{&refusal.Host, &refusal.Error}, room)
	r[process] = heardRefusal{Refusal: refusal, at: now}
}

// Forget removes the processes that have been silent since before this time.
func (r Refusals) Forget(before time.Time) {
	for _, process := range slices.Sorted(maps.Keys(r)) {
		if r[process].at.Before(before) {
			delete(r, process)
		}
	}
}

// First returns one refusal, or the zero value. All nodes choose the same one, so the check has one line about it.
func (r Refusals) First() status.Refusal {
	all := slices.SortedFunc(maps.Values(r), func(a, b heardRefusal) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Error, b.Error))
	})
	if len(all) == 0 {
		return status.Refusal{}
	}
	return all[0].Refusal
}
