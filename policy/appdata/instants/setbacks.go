package instants

// When can't a pause help, and how long does the holder then leave the data alone?

import "time"

// Obstacle is why a pause could not succeed.
type Obstacle int

// The obstacles.
const (
	NoObstacle Obstacle = iota
	Scattered           // the app changes files in too many directories
	TooMuch             // the busy files can't be read in time
)

// Forecast is what the next pause would meet.
type Forecast struct {
	Limit, Max         time.Duration // what is left for it, or 0 if that is too little; and what one interval allows
	ScanTime, ReadTime time.Duration

	HasMissed bool // as in Pass
	ListsAll  bool // see Tree.ListsAll
}

// Obstacle also decides what the admin is told, so it names the greater cost.
func (f Forecast) Obstacle() Obstacle {
	if f.Limit > 0 {
		if f.HasMissed && !f.ListsAll { // the pause would miss the next file in the same way
			return Scattered
		}
		return NoObstacle
	}
	// A list that takes only a small part of the pause is not the cause, even if there is nothing to read.
	if f.ScanTime > max(f.ReadTime, f.Max/8) {
		return Scattered
	}
	return TooMuch
}

// HopeRest returns how long passes may leave out their readings, after a take has read all files in vain. So reading takes a
// twentieth of the time. The limit lets the holder notice soon that the app has become quiet.
func HopeRest(took time.Duration) time.Duration { return min(20*took, 5*time.Minute) }

// LargeFile is the file because of which a take has failed.
type LargeFile struct {
	ReadTime, PauseMax time.Duration

	WasRead    bool // a pass of this take has read all files, and so has measured the speed
	WasTooSlow bool // see appdata.Pauses.WasTooSlow
}

// IsHopeless reports whether the file loses its shadow, whose room the app may need. A new shadow costs a whole copy, so the
// file keeps it while a better moment could still be enough: it is near the limit, or a recent pause was worth a try.
func (f LargeFile) IsHopeless() bool {
	return f.ReadTime > 2*f.PauseMax && f.WasRead && !f.WasTooSlow
}

// ShadowWait returns how long a hopeless file gets no shadow. It doubles, so that a file which never rests is not copied again and again.
func ShadowWait(last, every time.Duration) time.Duration { return min(max(2*last, every), time.Hour) }

// IsAboutSize reports whether the length of a good pause says something about the amount of busy data. It does not if the
// pause has mostly waited for the app's own disk calls.
func IsAboutSize(took, reading time.Duration) bool { return reading > took/2 }
