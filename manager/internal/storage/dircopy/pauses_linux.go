package dircopy

// When does a take pause the app, and what does it say if that can't help?

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/instants"
)

// No text advises copy_except. A file that keeps changing is most likely a part of a database, even if it looks like a log.
const (
	tooLargeText  = "%s keeps changing, and its %s can't be read within the pause. %s"
	tooManyText   = "%s and other files keep changing, and their %s can't be read within the pause. %s"
	outsiderText  = "a program outside the app writes to %s. Make it an app of the same group, with the key \"with\""
	noPauseText   = "%s keeps changing, and the app can't be paused: %v. Let the app write less often"
	scatteredText = "files such as %s change in too many directories to be listed within the pause. Raise copy_pause"
	rewrittenText = "%s had only grown or rested, so the pause has not read it, but then it was rewritten. The next pause reads all of it"
	slowText      = "%s keeps changing, and the pause has ended too soon. Raise copy_pause"
	noRoomText    = "%s is busy, and the owner has %v. Free some space there"
	fragileText   = "%s keeps changing, and %s gets no more pauses, because it has ended twice right after one. " +
		"Let it repeat calls that fail with EINTR, and run: regent reset %[2]s"
)

var errPauseOver = errors.New("the pause is over")

// vain is what the camera remembers of a pause that has given no instant.
type vain struct {
	why       error
	outsider  string // the file that has changed while the app stood still
	at        time.Time
	isLasting bool // the outsider's file has outlasted the pause, and so is no temporary one
	isMiss    bool // a pause that lists all directories would not fail so
}

func (t *take) allowance() (appdata.Allowance, error) {
	harmless, err := t.scene.App.PauseMax()
	// The pauses of a long take must not drop out of the account.
	return appdata.Allowance{Max: min(t.scene.PauseMax, harmless), Every: max(t.scene.Every, 2*time.Since(t.began))}, err
}

// limitFor returns how long the next pause may take, or why it could not succeed.
func (t *take) limitFor(live pass, missed string) (time.Duration, error) {
	culprit := live.culprit()
	if culprit == "" {
		culprit = missed
	}
	allowed, err := t.allowance()
	if err != nil {
		return 0, t.unpaused(culprit, fmt.Errorf(noPauseText, quote(culprit), err))
	}
	t.allowed = allowed
	busy := t.toRead()
	load := appdata.Load{Needs: busy.time + 2*live.scanTime}
	load.IsCalm = t.vain.isMiss && t.views[0].whole || t.vain.outsider != "" && t.outsiderRests()
	if t.pauses.BacksOff(t.now(), allowed, load) {
		return 0, t.vain.why
	}
	limit := t.pauses.Limit(t.now(), allowed, load.Needs)
	forecast := instants.Forecast{Limit: limit, Max: allowed.Max, ScanTime: live.scanTime, ReadTime: busy.time, HasMissed: missed != ""}
	forecast.ListsAll = len(t.views) > 0 && t.views[0].whole
	switch forecast.Obstacle() {
	case instants.Scattered:
		return 0, fmt.Errorf(scatteredText, quote(culprit))
	case instants.TooMuch:
		return 0, t.tooSlow(busy, culprit)
	}
	return limit, nil
}

// unpaused blames a member that gets no pauses, if there is one.
func (t *take) unpaused(file string, otherwise error) error {
	if t.scene.Fragile == "" {
		return otherwise
	}
	return fmt.Errorf(fragileText, quote(file), t.scene.Fragile)
}

// outsiderRests reports whether the file that has spoiled the last pause has been quiet lately, or has been removed for good.
func (t *take) outsiderRests() bool {
	var s unix.Stat_t
	if unix.Lstat(t.vain.outsider, &s) != nil {
		return t.vain.isLasting
	}
	t.vain.isLasting = t.vain.isLasting || time.Since(t.vain.at) > instants.HopeTime/2
	for _, v := range t.views {
		if i := slices.IndexFunc(v.busy, func(it item) bool { return v.wholePath(it.path) == t.vain.outsider }); i >= 0 {
			return !v.isRestless(v.busy[i])
		}
	}
	return time.Since(time.Unix(s.Ctim.Unix())) > mappingsLife+writeTime
}

// busyData is what a pass would read now.
type busyData struct {
	bytes   int64
	time    time.Duration
	largest tooLargeFile
}

// toRead is about the files of the last scan.
func (t *take) toRead() (all busyData) {
	for _, v := range t.views {
		for _, it := range v.busy {
			from := v.files[it.inode].startFor(it.version, t.doubts(v, it))
			if from < 0 {
				continue
			}
			size := min(it.size-from, it.allocated)
			all.bytes += size
			all.time += t.timeFor(size + openCost)
			if size > all.largest.size {
				all.largest = t.tooLargeOf(v, it, size)
			}
		}
	}
	return all
}

func (t *take) tooSlow(b busyData, culprit string) error {
	switch {
	case b.bytes <= largeFile:
		return fmt.Errorf(slowText, quote(culprit))
	case b.largest.size < b.bytes/4*3:
		return fmt.Errorf(tooManyText, quote(b.largest.path), appdata.SizeWords(b.bytes), appdata.ToGetInstants(b.time, t.scene.PauseMax))
	}
	return b.largest
}

func (t *take) timeFor(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / t.speed * float64(time.Second))
}

// noteSpeed follows a pass. Outside a pause, the reader waits for the app, which it need not do during one.
func (t *take) noteSpeed(e effort) {
	const sampleMin = 8 << 20 // bytes
	if e.bytes < sampleMin {
		return
	}
	if t.deadline.IsZero() && t.pauses.WasTooSlow(t.now()) {
		t.speed = max(t.speed, float64(e.bytes)/e.took.Seconds())
		return
	}
	t.speed = float64(e.bytes) / e.busy.Seconds()
}

// sampleSpeed measures anew before a file is refused as too large. Nothing else would read it, so one slow moment would count for ever.
func (t *take) sampleSpeed(pinned *os.File, size int64) {
	const every = time.Minute
	if t.scene.InProcess || !t.deadline.IsZero() || time.Since(t.sampledAt) < every {
		return
	}
	t.sampledAt = time.Now()
	file, err := openPinned(pinned)
	if err != nil {
		return
	}
	defer release(file)
	t.noteSpeed(sample(file, size, t.reader, t.step))
}

// tooLargeFile is a reason for no instant.
type tooLargeFile struct {
	inodeOf
	path   string
	size   int64
	wayOut string
}

func (t *take) tooLargeOf(v *view, it item, size int64) tooLargeFile {
	return tooLargeFile{inodeOf{v.source.Path, it.inode}, v.wholePath(it.path), size, appdata.ToGetInstants(t.timeFor(size), t.scene.PauseMax)}
}

func (f tooLargeFile) Error() string {
	return fmt.Sprintf(tooLargeText, quote(f.path), appdata.SizeWords(f.size), f.wayOut)
}

// giveUpOn frees the room of a file that no pause can read.
func (t *take) giveUpOn(setback error) {
	var file tooLargeFile
	if !errors.As(setback, &file) {
		return
	}
	large := instants.LargeFile{ReadTime: t.timeFor(file.size), PauseMax: t.scene.PauseMax, WasRead: t.hasHoped, WasTooSlow: t.pauses.WasTooSlow(t.now())}
	if large.IsHopeless() {
		wait := instants.ShadowWait(t.tooLarge[file.inodeOf].wait, t.scene.Every)
		t.tooLarge[file.inodeOf] = backoff{time.Now().Add(wait), wait}
		t.shadows.of[file.source].forget(file.inode)
	}
}

// halt is one pause.
type halt struct {
	pass
	took    time.Duration
	stood   bool // the app has not run until its end
	refusal error
	failure error // of the pass
}

func (t *take) halt(limit time.Duration) (h halt) {
	// A process outside the app may have mapped a file a moment ago.
	mapped := t.search.within(10 * tick)
	for _, v := range t.views {
		v.mapped = mapped
	}
	t.noteProcesses()
	began := time.Now()
	resume, refusal := t.scene.App.Pause(limit)
	if refusal == nil {
		t.deadline = began.Add(limit)
		h.pass, h.failure = t.pass()
		h.stood = resume()
		t.deadline = time.Time{}
	}
	h.refusal = refusal
	h.took = min(time.Since(began), limit)
	t.stood += h.took
	t.Paused(h.took)
	t.pauses.Note(t.now(), h.took)
	return h
}

// pause makes a pass while the app stands still. If that gives no instant, the setback says why.
func (t *take) pause(limit time.Duration, live pass, result *instant) (setback, err error) {
	allowed, _ := t.allowance() // limitFor has seen the error
	busy := t.toRead()
	h := t.halt(limit)
	if err := t.flushAll(); err != nil {
		return nil, err
	}
	fail := func(why appdata.Spoiler, v vain) (error, error) {
		t.pauses.Failed(t.now(), allowed, why)
		t.vain = v
		t.vain.at = time.Now()
		return v.why, nil
	}
	switch {
	case h.refusal != nil && h.took < limit/2: // the app has not stood still
		return fmt.Errorf(noPauseText, quote(live.culprit()), h.refusal), nil
	case h.refusal != nil:
		return fail(appdata.TooSlow, vain{why: fmt.Errorf(noPauseText, quote(live.culprit()), h.refusal)})
	case h.failure != nil && !errors.Is(h.failure, errPauseOver):
		return nil, h.failure
	case h.failure != nil || !h.stood:
		return fail(appdata.TooSlow, vain{why: t.tooSlow(busy, live.culprit())})
	case h.culprit() != "":
		why := t.unpaused(h.culprit(), fmt.Errorf(outsiderText, quote(h.culprit())))
		return fail(appdata.Escaped, vain{why: why, outsider: h.culprit()})
	}
	missed, err := t.finish(h.pass, result)
	if err != nil {
		return nil, err
	}
	if result.At != 0 {
		t.succeeded(h, allowed.Max, result)
		return nil, nil
	}
	escape := vain{why: fmt.Errorf(scatteredText, quote(missed.path)), isMiss: true}
	if missed.isRewritten {
		escape = vain{why: fmt.Errorf(rewrittenText, quote(missed.path))}
	}
	if t.tries.Forgives(instants.Miss{Took: h.took, Max: allowed.Max, IsRewritten: missed.isRewritten}) {
		return escape.why, nil
	}
	if escape.isMiss {
		t.scatteredAt = time.Now()
	}
	return fail(appdata.Escaped, escape)
}

func (t *take) succeeded(h halt, pauseMax time.Duration, result *instant) {
	t.pauses.Succeeded(h.took)
	t.vain = vain{}
	t.isIdle = !h.hasChanges
	// The warning advises a higher copy_pause, which would not help against another limit.
	if instants.IsAboutSize(h.took, h.effort.took) && pauseMax == t.scene.PauseMax {
		result.Tight = t.pauses.Warning(h.effort.bytes, pauseMax)
	}
}
