package harm

import (
	"slices"
	"testing"
	"time"
)

// The sweeps over pauses and cuts are in package cutoff, which has the pace of the questions.
func TestOnlyACutIsReported(t *testing.T) {
	answers := map[rune]Answer{'.': Silent, 'o': Overheard, 'r': Replied, 'S': Replied}
	for name, c := range map[string]struct {
		questions string // a letter for each; with S, the servers answer too
		reports   []int  // after these questions
	}{
		"a pause":                          {"o..........", nil},
		"a pause ends without a quorum":    {"...SSSSSSSS", nil},
		"a client is back before a server": {"...rrrrSSSS", nil},
		"two pauses":                       {"...roo..rrS", nil},
		"a short second pause":             {"...rrrorrrS", nil},
		"four pauses":                      {"...oro..oro..oro..orrS", nil},
		"the servers answer between many":  {"r.r.r.S.r.r.r.S.r.r........", nil},
		"a cut":                            {"rrrrrr", []int{5}},
		"a cut behind a firewall":          {"oooooo", []int{5}},
		"a pause ends in a cut":            {"..rrrrrr", []int{7}},
		"a cut follows a stall":            {"SSrrrrr", []int{6}},
		"a cut lasts":                      {"rrrrrrrrrrr", []int{5, 10}},
		"a cut with a rare client":         {"o...o...o...o.....", []int{17}},
	} {
		var s Suspicion
		var reports []int
		for i, letter := range c.questions {
			now := time.Duration(i) * MachinesMax
			s.NoteMachines(answers[letter], now)
			if letter == 'S' {
				s.Restart(now)
			}
			if s.IsCutOff(now) {
				reports = append(reports, i)
				s.Restart(now)
			}
		}
		if !slices.Equal(reports, c.reports) {
			t.Errorf("%s: reports after the questions %v, want %v", name, reports, c.reports)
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
