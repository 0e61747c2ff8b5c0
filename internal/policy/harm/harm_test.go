package harm

import (
	"testing"
	"time"
)

func TestOnlyACutIsReported(t *testing.T) {
	type network struct{ machines, servers bool }
	paused, cut, whole := network{}, network{machines: true}, network{true, true}
	for name, c := range map[string]struct {
		moments []network // one for each step
		reports int
	}{
		"a pause":                          {[]network{paused, paused, paused, paused}, 0},
		"a pause ends without a quorum":    {[]network{paused, whole, whole, whole, whole}, 0},
		"a client is back before a server": {[]network{paused, cut, whole, whole}, 0},
		"a second pause":                   {[]network{whole, whole, paused, paused, cut, whole}, 0},
		"a cut":                            {[]network{cut, cut, cut}, 1},
		"a pause ends in a cut":            {[]network{paused, paused, cut, cut, cut}, 1},
		"a cut follows a stall":            {[]network{whole, whole, cut, cut}, 1},
		"a cut lasts":                      {[]network{cut, cut, cut, cut, cut, cut}, 2},
	} {
		step, reports := AskMachines, 0
		for _, now := range c.moments {
			answered := now.machines
			if step == AskServers {
				answered = now.servers
			}
			step = step.Next(answered)
			if step == Report {
				reports++
			}
		}
		if reports != c.reports {
			t.Errorf("%s: %d reports, want %d", name, reports, c.reports)
		}
	}
}

func TestEnoughServers(t *testing.T) {
	for servers, want := range map[Servers]int{
		{Listed: 1}:                 1,
		{Listed: 3}:                 2,
		{Listed: 4}:                 3,
		{Listed: 2, External: true}: 1,
		{Listed: 1, External: true, Clustered: true}: 2,
		{Listed: 5, External: true, Clustered: true}: 3,
	} {
		if got := servers.Enough(); got != want {
			t.Errorf("%+v: %d, want %d", servers, got, want)
		}
	}
}

func TestNoPacketFromBeforeThePauseIsFresh(t *testing.T) {
	const pauseBeforeFreeze = 300 * time.Millisecond // even with a lease of one second
	for frozenFor := time.Duration(0); frozenFor < time.Minute; frozenFor += 100 * time.Millisecond {
		if fresh := FreshAfter(frozenFor); fresh >= frozenFor+pauseBeforeFreeze || fresh > Fresh || fresh <= 0 {
			t.Errorf("after %v, packets of the last %v count", frozenFor, fresh)
		}
	}
}
