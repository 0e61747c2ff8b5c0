package appdata

import (
	"time"

	"github.com/regent/regent/policy"
)

// What does a standby do about instants? An instant is what the data would be after kill -9 at one moment.
// Any other copy of a running app is blurred: its files are from different moments.

// RoundAge is how old an instant may be for a [Round]. The last copy has to fetch all that has changed since.
const RoundAge = 2 * time.Second

// Caution is what decides whether a blurred copy is good enough.
type Caution struct {
	Database Database // the first one in the standby's directories
	Searched bool     // Database describes what they have now

	Waits, Uses bool // the key "database_copies"
}

func (c Caution) mayHaveDatabase() bool { return c.Database != Database{} || !c.Searched }

// Fill completes a report that says whether its copy is an instant.
func (c Caution) Fill(r CopyReport) CopyReport {
	r.Database = c.Database
	r.Waits = c.mayHaveDatabase() && !c.Uses && (c.Waits || !r.Instant)
	r.Undecided = r.Waits && !c.Waits && c.Database != Database{}
	if c.Uses { // the user accepts files from different moments
		r.Origin = Origin{}
	}
	return r
}

// KeepsInstant reports whether a standby prefers the instant that it has to a newer copy that is blurred.
// It does not in a move, whose last copy would take too long after an old one.
func (c Caution) KeepsInstant(own CopyReport, round Round) bool {
	return own.Instant && c.mayHaveDatabase() && !c.Uses && round.ID == 0
}

// AreFinal reports whether the app has ended. Its files then stand still, so each whole copy of them is an instant.
func AreFinal(offered []Entry) bool {
	for _, e := range offered {
		if e.Final == 0 && !e.Empty {
			return false
		}
	}
	return true
}

// Dated returns the stamp of a copy whose list of files is from this time. That may be before the copy began, because
// the standbys share an instant. It is 0 if the list is from the begin.
func Dated(s Stamp, listed policy.Time, isInstant bool) Stamp {
	if listed == 0 || s.Final != 0 {
		s.Instant = isInstant
		return s
	}
	exact := policy.Duration(listed.Sub(s.Time))
	shift := min(max(exact, 1-s.Age), s.Took) // the age stays valid, and no higher than the holder has stamped
	if !isInstant {
		shift = min(shift, 0)
	}
	s.Age += shift
	s.Time = s.Time.Add(time.Duration(shift))
	s.Took -= shift
	if isInstant {
		s.Took = max(exact-shift, 0) // what the stamp could not follow
		s.Time = min(s.Time, listed) // so Time and Took add up to the instant, which is the same in all members of a group
		s.Instant = true
	}
	return s
}

// Mate is another member of a group on a standby. All members commit the same instant, or none does.
type Mate struct {
	Aim     policy.Time // the latest instant that it has begun to fetch
	Has     policy.Time // the latest one that it has fetched whole
	Without bool        // it has needed no instant since this copy began, because it is empty or has ended
	Blurred bool        // it has ended a copy since then, and got no instant
	Fails   bool        // its copies fail for a cause of their own, and it has fetched no instant since
}

// Muster is what a member does with an instant that it has fetched.
type Muster int

// The answers of MusterFor, by rank.
const (
	Commit Muster = iota
	Blur          // the copy counts as blurred, because the group has no common instant
	AwaitMates
	FetchAgain
	GiveUp
)

// MusterFor takes the members for which IsMate held when this copy began.
func MusterFor(own policy.Time, mates []Mate) Muster {
	result := Commit
	for _, m := range mates {
		switch {
		case m.Has == own, m.Without:
		case m.Blurred:
			result = max(result, Blur)
		case m.Fails:
			result = GiveUp
		case m.Aim > own:
			result = max(result, FetchAgain)
		default:
			result = max(result, AwaitMates)
		}
	}
	return result
}
