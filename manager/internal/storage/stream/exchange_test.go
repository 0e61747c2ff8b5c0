package stream

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata/pace"
	"github.com/regent/regent/policy/node"
)

func TestAPeerGetsLessWhileAnotherStarves(t *testing.T) {
	const trip = 20 * time.Millisecond // too late only for a cautious window
	for _, starves := range []bool{false, true} {
		b, c := &peer{}, &peer{}
		e := Endpoint{peers: map[node.Name]*peer{"n@b": b, "n@c": c}}
		for _, p := range e.peers {
			p.window.Sent(1, 0)
			p.window.Confirmed(1, 0, time.Millisecond)
		}
		if starves {
			c.window.Sent(1, time.Millisecond)
		}
		var sent int
		for now := time.Second; now < 1500*time.Millisecond; now += trip {
			sent = 0
			for n := e.piece(b, now); n > 0; n = e.piece(b, now) {
				b.window.Sent(n, now)
				sent += n
			}
			b.window.Confirmed(sent, now, now+trip)
		}
		if least := sent <= pace.Least; least != starves {
			t.Errorf("the other peer starves: %v; this one gets %d bytes in a round trip", starves, sent)
		}
	}
}
