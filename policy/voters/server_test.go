package voters

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

func TestWhenANodeDoubtsItsServer(t *testing.T) {
	fresh, overdue := now.Add(lease.Fence()), now.Add(lease.Fence()-lease.Renew-lease.Request)
	for _, c := range []struct {
		what            string
		inProcess, hint bool
		fence           machine.Instant
		want            bool
	}{
		{"all is well", false, false, fresh, false},
		{"no session", false, false, 0, false},
		{"a renewal is overdue", false, false, overdue, true},
		{"the state machine has doubts", false, true, fresh, true},
		{"its own server", true, true, overdue, false},
	} {
		if got := DoubtsServer(c.inProcess, &machine.Status{DoubtsServer: c.hint}, lease, c.fence, now); got != c.want {
			t.Errorf("%s: %t", c.what, got)
		}
	}
}

func TestWhenANodeLeavesItsServer(t *testing.T) {
	const quick, never = time.Millisecond, time.Hour
	slow := lease.Request * 3 / 4
	type delays struct{ ping, read, readOther time.Duration }
	cutOff := delays{quick, never, quick}
	for _, c := range []struct {
		what        string
		first, then delays // before and after the first read through another server
		moves       bool
	}{
		{"the server is cut off", cutOff, cutOff, true},
		{"the other connection is new", delays{quick, never, slow}, cutOff, true},
		{"the server reads slowly", delays{quick, slow, quick}, delays{quick, slow, quick}, false},
		{"the link is slow", delays{slow, never, quick}, delays{slow, never, quick}, false},
		{"no server reads", delays{quick, never, never}, delays{quick, never, never}, false},
		{"all servers are slow", delays{quick, never, slow}, delays{quick, never, slow}, false},
		{"an election ends", cutOff, delays{quick, quick, quick}, false},
	} {
		d, moves := c.first, true
		for _, p := range MoveProbes(lease) {
			took := d.ping
			if p.Other {
				took, d = d.readOther, c.then
			} else if p.Read {
				took = d.read
			}
			moves = moves && (took <= p.Within) == p.Answers
		}
		if moves != c.moves {
			t.Errorf("%s: the node moves: %t", c.what, moves)
		}
	}
}
