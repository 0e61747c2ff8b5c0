// Package instants (not for users) has the decisions of a holder that takes an instant of an app's data. Package dircopy reads
// the facts, and carries out the steps.
//
// A take makes passes. Each lists the busy directories, reads the busy files into a shadow, and lists them again. If nothing has
// changed, a walk through all files checks that the pass has missed none. Otherwise the next pass pauses the app.
// A pause costs the app time, and reading costs only the machine's. So most rules here avoid a pause that would be in vain.
// appdata.Pauses keeps the account of all takes.
package instants

import "time"

// Pass is what a pass has found while the app ran.
type Pass struct {
	Number int // from 1; it also counts the passes during a pause

	HasMoved  bool // a file has changed between the two lists
	IsUnsure  bool // a file may have changed without a sign in the lists, as through a mapping
	HasNew    bool // a file has come into the shadow
	HasMissed bool // the walk has found a change outside the pass
}

// IsStill reports whether the files of the pass are from one moment.
func (p Pass) IsStill() bool { return !p.HasMoved && !p.IsUnsure }

// NeedsWalk reports whether a walk follows. It is costly, and can't make an instant of a pass in which files have changed.
// But the first pass needs one anyway, because only a walk finds the directories that have become busy.
func (p Pass) NeedsWalk() bool { return p.IsStill() || p.Number == 1 }

// DeservesAnother reports whether one more pass runs without a pause, after this one has given no instant.
// Only the first two can, so an app that never rests gets its pause after the third.
func (p Pass) DeservesAnother() bool {
	switch p.Number {
	case 1:
		// This pass began with what the last take knew. It speaks for a pause only if that was all there is to know,
		// and the app has written all the same.
		isSurelyBusy := p.HasMoved && !p.HasNew && !p.HasMissed
		return !isSurelyBusy
	case 2:
		// After a still pass, only the missed file was in the way, and the next pass covers it. A new file had to be
		// written into the shadow whole, so the next pass is shorter, and has a reading to compare its own with.
		return p.IsStill() || p.HasNew
	}
	return false
}

const (
	pausesMax = 4 // the account of pauses limits their time, but very short ones would hardly use it up

	// If no pause can succeed, some more passes hope for a quiet moment. Slow passes get at least hopesMin tries.
	hopesMin, hopesMax = 2, 40

	// HopeTime is how long a take goes on with such passes.
	HopeTime = time.Second
)

// Tries counts the attempts of one take. The zero value is ready.
type Tries struct {
	pauses, hopes, misses int
}

// MayPause reports whether the take goes on.
func (t *Tries) MayPause() bool { return t.pauses < pausesMax }

// HasPaused reports whether the take has tried a pause.
func (t *Tries) HasPaused() bool { return t.pauses > 0 }

// NotePause is called before each pause.
func (t *Tries) NotePause() { t.pauses++ }

// HopesAgain notes a pass that no pause can follow, and reports whether the take makes another one.
// The time counts from the last pass that DeservesAnother.
func (t *Tries) HopesAgain(hopedFor time.Duration) bool {
	t.hopes++
	if t.hopes < hopesMin {
		return true
	}
	return t.hopes < hopesMax && hopedFor <= HopeTime
}

// Miss is a pause in which the app has stood still, but which has not covered a changed file.
type Miss struct {
	Took, Max   time.Duration // of the pause
	IsRewritten bool          // the pause has read only the end of that file
}

// Forgives notes a miss, and reports whether the next pause may follow at once. That one covers the file, so it is another try
// than this one. But a second miss shows that the app keeps finding new files, and a long pause leaves no time for another.
// A rewritten file is no sign of that, however long the pause was.
func (t *Tries) Forgives(m Miss) bool {
	t.misses++
	wasShort := m.Took < m.Max/10
	return t.misses == 1 && (wasShort || m.IsRewritten)
}
