package appdata

import "time"

// A planned move has rounds while the app still runs, and a last round when it has ended. All times are on the node's own clock.

// Pace says how long a move may wait for its copies.
type Pace int

// The paces.
const (
	Patient Pace = iota // as long as they take
	Closing             // the node shuts down, and its service manager would kill it after five minutes
	Hasty               // the app only stops, or an operator has accepted a loss
)

const (
	earlyRoundsMax = 3
	shortRound     = 10 * time.Second // a longer round leaves much for the last one, so another one follows
	othersMax      = 3 * time.Second  // for the other standbys, when the first has done a round
	stallMax       = 2 * time.Minute  // for a last round in which no byte moves, and before a move takes a reserve

	closingEarlyMax = 30 * time.Second
	closingLastMax  = 4 * time.Minute
	hastyLastMax    = 5 * time.Second
)

// Never is a time that does not come.
const Never = time.Duration(1<<63 - 1)

// Progress is what the owner knows about the present round.
type Progress struct {
	Pace    Pace
	Done    int   // standbys that have done it
	Pending int   // standbys that are expected to do it
	Bytes   int64 // that those have received

	Reserves int // standbys that don't count, because their settings differ
}

// Move is the part of the node that gives an app away. The zero value is no move.
type Move struct {
	round  Round
	rounds int
	over   bool // the round is no longer awaited

	takesReserves bool

	began     time.Duration
	firstDone time.Duration // 0: no standby has done the round
	stirred   time.Duration // when bytes has last changed
	bytes     int64
}

// Round returns what the heartbeats ask for.
func (m Move) Round() Round { return m.round }

// HoldsStop reports whether the app must run on.
func (m Move) HoldsStop() bool { return m.rounds > 0 && !m.round.Last && !m.over }

// HoldsRelease reports whether the node must keep its claim, and stay up.
func (m Move) HoldsRelease() bool { return m.rounds > 0 && !(m.round.Last && m.over) }

// TakesReserves reports whether the standbys with other settings count too, because the copies of the rest have stalled.
func (m Move) TakesReserves() bool { return m.takesReserves }

// Ask begins a round, if the move is new or the app has just ended.
func (m *Move) Ask(now time.Duration, hasEnded bool) {
	if m.rounds == 0 || hasEnded != m.round.Last {
		m.begin(now, hasEnded)
	}
}

func (m *Move) begin(now time.Duration, last bool) {
	id := max(now.Microseconds(), m.round.ID+1)
	*m = Move{round: Round{ID: id, Last: last}, rounds: m.rounds + 1, began: now, stirred: now, takesReserves: m.takesReserves}
}

// Note takes the progress of the present round. It returns when to call it again, or Never.
func (m *Move) Note(now time.Duration, p Progress) time.Duration {
	if p.Bytes != m.bytes {
		m.bytes, m.stirred = p.Bytes, now
	}
	if p.Done == 0 {
		m.firstDone = 0
	} else if m.firstDone == 0 {
		m.firstDone = now
	}
	ends := m.waitEnds(p.Pace)
	wasOver := m.over
	m.over = p.Pending == 0 || now >= ends
	if !m.over {
		return min(ends, m.noteStall(now, p))
	}
	if !wasOver && p.Done > 0 && p.Pace == Patient && m.leavesMuch(now) {
		m.begin(now, false)
	}
	return Never
}

// noteStall returns when to call it again, or Never.
func (m *Move) noteStall(now time.Duration, p Progress) time.Duration {
	if p.Reserves == 0 {
		return Never
	}
	if at := m.stirred + stallMax; now < at {
		return at
	}
	m.takesReserves = true
	return Never
}

func (m Move) leavesMuch(now time.Duration) bool {
	return !m.round.Last && m.rounds < earlyRoundsMax && now-m.began > shortRound
}

func (m Move) waitEnds(pace Pace) time.Duration {
	ends := Never
	switch {
	case pace == Hasty && m.round.Last:
		ends = m.began + hastyLastMax
	case pace == Hasty:
		ends = m.began
	case pace == Closing && m.round.Last:
		ends = m.began + closingLastMax
	case pace == Closing:
		ends = m.began + closingEarlyMax
	}
	if m.round.Last {
		ends = min(ends, m.stirred+stallMax)
	}
	if m.firstDone != 0 {
		ends = min(ends, m.firstDone+othersMax)
	}
	return ends
}
