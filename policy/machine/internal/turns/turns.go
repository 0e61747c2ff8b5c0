// Package turns (not for users) says when the next planned move may leave a node.
//
// Apps that stop together share the processors until the last one runs again, so each of them is down for the whole time.
// A few moves at once keep the machines just as busy, and each app is down only for its own move.
package turns

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

const (
	// A slow move mostly waits, as for an app that needs long to stop. Such a move gives its turn to two others.
	// So the turns double while the moves are slow, and thirty slow apps don't take ten times as long as three.
	// On two busy cores, a quick app is down for half a second, and its copies before that take as long.
	slowAfterStop = time.Second
	slowAfter     = 2 * time.Second
	// forgetAfter keeps a move that never ends from adding a turn for good.
	forgetAfter = time.Minute
)

// State has the planned moves that are under way from one node. The zero value has none.
type State struct {
	moves []move // by slowAt
}

type move struct {
	app           policy.App
	began, slowAt clock.Instant
}

// Begin notes a move, which may also be one that has not waited for its turn.
func (s *State) Begin(app policy.App, now clock.Instant) {
	s.End(now, func(other policy.App) bool { return other == app })
	s.moves = append(s.moves, move{app, now, now.Add(slowAfter)})
}

// Stops notes that the app of a move begins to stop. It ignores other apps.
func (s *State) Stops(app policy.App, now clock.Instant) {
	if i := slices.IndexFunc(s.moves, func(m move) bool { return m.app == app }); i >= 0 {
		s.moves[i].slowAt = min(s.moves[i].slowAt, now.Add(slowAfterStop))
		slices.SortStableFunc(s.moves, func(a, b move) int { return cmp.Compare(a.slowAt, b.slowAt) })
	}
}

// End forgets the moves that are over.
func (s *State) End(now clock.Instant, isOver func(policy.App) bool) {
	s.moves = slices.DeleteFunc(s.moves, func(m move) bool { return now.Sub(m.began) >= forgetAfter || isOver(m.app) })
}

// NextAt returns when another move may begin, unless one ends before that. atOnce is the limit while all moves are quick.
func (s *State) NextAt(now clock.Instant, atOnce int) clock.Instant {
	for slow, m := range s.moves {
		if quick := len(s.moves) - slow; quick < atOnce+slow {
			break
		}
		if m.slowAt > now {
			return m.slowAt
		}
	}
	return now
}
