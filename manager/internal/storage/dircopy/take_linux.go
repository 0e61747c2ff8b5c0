package dircopy

// How does the holder take an instant? It makes passes: each scans the busy directories, brings the shadow up to date,
// and scans again. If nothing has changed during a pass, it has found an instant. Otherwise the next pass pauses the app.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

const (
	pausesMax = 4
	// If no pause can succeed, some more passes hope for a quiet moment.
	hopesMin, hopesMax = 2, 40
	hopeTime           = time.Second
	// smallTree is the number of files that a pause can scan twice in about 25 ms.
	smallTree = 4000
	floodMin  = 1000 // files
	// heldMax limits the changed blocks that wait in memory for the end of a pause. A write may have to wait for the disk.
	heldMax = 32 << 20
	// A direct write may land long after its ctime, even in a frozen app.
	directTime = time.Minute
	// After a file has changed between an instant and its transfer, all recent files get into the shadow for this time.
	// A queue would otherwise lose another one in each try.
	eagerFor = 10 * time.Minute
	// A file that never rests must not be copied into the shadow again and again. The wait doubles up to this time.
	tooLargeMax = time.Hour
	// scatteredFor is how long the pauses list all directories after one has missed a change.
	scatteredFor = time.Minute
	// While no pause can succeed, reading in the hope of one takes a twentieth of the time. It begins again after this time.
	hopelessMax = 5 * time.Minute
)

var errFlooded = errors.New("too many files are new")

// take is the work for one instant. It has the camera's turn.
type take struct {
	*Camera
	scene   Scene
	ctx     context.Context
	advance func() error
	search  *mappingSearch

	began        time.Time
	stood        time.Duration
	pausedMisses int
	hasWaited    bool // see awaitEbb
	hasHoped     bool // a pass has read all files
	isIdle       bool // the last pause has found no change

	views  []*view
	passes int
	misses int             // how many walks have found a change that their scan had not covered
	direct map[uint64]bool // the inodes that the app has open with O_DIRECT
	inside map[int]bool    // the processes of the app
	reader *reader

	deadline time.Time // of the pause; zero: the app runs
	held     int64     // bytes
	unsynced int64     // the same
}

// pass is the result of one pass.
type pass struct {
	began      time.Time
	moving     []string // whole paths that have changed during it
	unsure     string   // a file that has changed since the pass before, and may have gone on without a new ctime
	hasNew     bool     // it has met a file for the first time
	scanTime   time.Duration
	unsettled  []unsettled
	effort     effort
	hasChanges bool // a reading has found other content

	defers   bool  // see mayDefer
	deferred int64 // the bytes that will likely have changed in the files that it has left to a pause
}

// miss is a file that has changed outside a pass. The zero value is none.
type miss struct {
	path        string
	isRewritten bool // the pass has read only its end
}

func (p pass) isStill() bool { return len(p.moving) == 0 && p.unsure == "" }

func (p pass) culprit() string {
	if len(p.moving) > 0 {
		return p.moving[0]
	}
	return p.unsure
}

func (t *take) run(result *instant) error {
	defer t.close()
	if err := t.open(); err != nil {
		return err
	}
	defer func() {
		if t.stood > 0 {
			t.lastPause = t.stood
		}
		t.wasRestless = result.At == 0 || t.stood > 0 && !t.isIdle
	}()
	t.begin(t.search.recent())
	var setback error
	for pauses, hopes, began := 0, 0, time.Now(); pauses < pausesMax; {
		isFirst := t.passes == 0
		t.prepare()
		live, err := t.pass()
		var missed miss
		if err == nil && (live.isStill() || isFirst) { // the first walk finds the busy directories
			missed, err = t.finish(live, result)
		}
		if result.At == 0 && isFirst && t.isFlooded() {
			t.awaitEbb()
			continue
		}
		if err != nil || result.At != 0 {
			return err
		}
		isSurelyBusy := len(live.moving) > 0 && !live.hasNew && missed.path == ""
		if isFirst && !isSurelyBusy || live.isStill() && t.passes <= 2 || live.hasNew && t.passes == 2 {
			began = time.Now()
			continue
		}
		limit, why := t.limitFor(live, missed.path)
		if why != nil {
			hopes++
			if setback == nil || pauses == 0 { // a failed pause says more than the lack of time that follows from it
				setback = why
			}
			if hopes >= hopesMax || hopes >= hopesMin && time.Since(began) > hopeTime {
				break
			}
			async.Sleep(t.ctx, 2*tick)
			continue
		}
		pauses++
		setback, err = t.pause(limit, live, result)
		if err != nil || result.At != 0 {
			return err
		}
	}
	if t.hasHoped {
		t.nextHope = time.Now().Add(min(20*time.Since(t.began), hopelessMax))
	}
	t.giveUpOn(setback)
	return setback
}

func (t *take) open() error {
	t.began = time.Now()
	for _, source := range t.scene.Sources {
		root, err := resolve(source.Path, false)
		if err != nil {
			return about(source.Path, err)
		}
		s := t.shadows.of[source.Path]
		t.views = append(t.views, &view{shadow: s, source: source, data: root, advance: t.step})
		if err := s.clearTree(); err != nil {
			return err
		}
		if time.Since(s.spoiledAt) < eagerFor {
			t.views[len(t.views)-1].eagerFrom = t.began.Add(-retention(t.scene.Every)).UnixNano()
		}
	}
	return nil
}

func (t *take) begin(mapped mappings) {
	t.passes, t.misses = 0, 0
	for _, v := range t.views {
		v.mapped, v.busy = mapped, nil
		v.prune(t.scene.Every)
	}
}

// isFlooded reports whether very many files have just become busy, as after an unpacked archive or chown -R.
func (t *take) isFlooded() bool {
	count := 0
	for _, v := range t.views {
		count += max(len(v.busy), len(v.wanted)) - len(v.files)
	}
	return count > floodMin && !t.hasWaited
}

// awaitEbb lets the files that are done become quiet, so that they need no shadow.
func (t *take) awaitEbb() {
	t.hasWaited = true
	async.Sleep(t.ctx, writeTime+tick)
	t.begin(t.search.within(0))
}

func (t *take) close() {
	for _, v := range t.views {
		v.data.close()
		for _, f := range v.files {
			f.closeLater()
		}
	}
}

func (t *take) step() error {
	if !t.deadline.IsZero() && time.Now().After(t.deadline) {
		return errPauseOver
	}
	return t.advance()
}

func (t *take) now() time.Duration { return time.Since(t.born) }

// prepare does all that need not be done during a pause.
func (t *take) prepare() {
	mapped := t.search.recent()
	var count int
	var walkTime time.Duration
	hasBusyFiles := false
	for _, v := range t.views {
		count += v.count
		walkTime += v.walkTime
		hasBusyFiles = hasBusyFiles || len(v.files) > 0
	}
	isSmall := 0 < count && count <= smallTree
	// After the first walk, each miss shows that the app writes all over its directories.
	mustCoverAll := (t.misses >= 2 || time.Since(t.scatteredAt) < scatteredFor) && 3*walkTime < t.scene.PauseMax
	for _, v := range t.views {
		v.mapped, v.whole = mapped, isSmall || mustCoverAll
	}
	if hasBusyFiles && t.inside == nil {
		t.noteProcesses()
	}
}

func (t *take) noteProcesses() {
	if t.inside == nil {
		t.direct, t.inside = map[uint64]bool{}, map[int]bool{}
	}
	for _, pid := range t.scene.App.Processes() {
		if t.inside[pid] {
			continue
		}
		t.inside[pid] = true
		for _, inode := range procinfo.DirectInodes(pid) {
			t.direct[inode] = true
		}
	}
}

func (v *view) wholePath(path string) string { return filepath.Join(v.source.Path, path) }

// doubts reports whether the content of a file may change without a new ctime.
func (t *take) doubts(v *view, it item) bool { return v.isRestless(it) || t.isDirect(it) }

func (t *take) isDirect(it item) bool {
	return t.direct[uint64(it.inode)] && it.ctime > time.Now().Add(-directTime).UnixNano()
}

// outlastsPause reports whether a file may change without a new ctime even while the app stands still.
func (t *take) outlastsPause(v *view, it item) bool {
	isOutside := func(pid int) bool { return !t.inside[pid] }
	return t.isDirect(it) || slices.ContainsFunc(v.mapped.writersOf(it.path, it.version, v.data), isOutside)
}

// mayDefer reports whether a pass leaves the large files to the pause that will follow, and so saves one reading of them.
// That is so if the app has needed a pause last time, and still writes. If no pause can succeed, most readings are in vain too.
func (t *take) mayDefer(p pass) bool {
	if !t.wasRestless || t.scene.InProcess || !t.deadline.IsZero() {
		return false
	}
	recent := time.Now().Add(-max(2*t.toRead().time, 20*tick)).UnixNano()
	var isWritten, isMapped bool
	for _, v := range t.views {
		for _, it := range v.busy {
			f := v.files[it.inode]
			isWritten = isWritten || it.ctime > recent
			isMapped = isMapped || f != nil && f.changed && len(v.mapped.writersOf(it.path, it.version, v.data)) > 0
		}
	}
	if _, why := t.limitFor(p, ""); why != nil {
		return isWritten && t.began.Before(t.nextHope)
	}
	return isWritten || isMapped
}

func (t *take) pass() (p pass, err error) {
	t.passes++
	t.serial++
	p.began = time.Now()
	var first []map[string]*scannedDir
	for _, v := range t.views {
		if err := v.scan(); err != nil {
			return p, about(v.source.Path, err)
		}
		first = append(first, v.dirs)
	}
	p.scanTime = time.Since(p.began)
	if !t.deadline.IsZero() {
		if time.Until(t.deadline) < t.toRead().time+p.scanTime {
			return p, errPauseOver
		}
	}
	if t.passes == 1 && t.isFlooded() {
		return p, errFlooded
	}
	p.defers = t.mayDefer(p)
	t.hasHoped = t.hasHoped || !p.defers
	t.awaitTick()
	defer func() { t.noteSpeed(p.effort) }()
	for _, v := range t.views {
		for _, it := range v.busy {
			if err := t.follow(v, it, &p); err != nil {
				return p, err
			}
		}
	}
	if len(p.unsettled) > 0 {
		if err := t.settle(&p); err != nil {
			return p, err
		}
	}
	for i, v := range t.views {
		second := *v
		if err := second.scan(); err != nil {
			return p, about(v.source.Path, err)
		}
		for _, path := range differences(first[i], second.dirs) {
			p.moving = append(p.moving, v.wholePath(path))
		}
	}
	return p, nil
}

// awaitTick returns when each further write gets a new ctime.
func (t *take) awaitTick() {
	var newest int64
	for _, v := range t.views {
		for _, it := range v.busy {
			if v.isYoung(it.version) {
				newest = max(newest, it.ctime)
			}
		}
	}
	for began := time.Now(); time.Since(began) < 2*tick; time.Sleep(200 * time.Microsecond) {
		var now unix.Timespec
		if unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now) != nil || now.Nano() > newest {
			return
		}
	}
}

// finish checks the rest of the data after a pass, and completes the result if it is an instant. Otherwise it returns a file that
// has changed outside the pass.
func (t *take) finish(p pass, result *instant) (missed miss, err error) {
	lists := map[string]*listing{}
	var surveys []*survey
	for _, v := range t.views {
		list, s, err := v.walk(t.serial)
		if err != nil {
			return miss{}, about(v.source.Path, err)
		}
		if s.missed != "" {
			missed.path = v.wholePath(s.missed)
		}
		lists[v.source.Path] = list
		surveys = append(surveys, s)
	}
	if missed.path != "" {
		t.misses++
	}
	if missed.path != "" || !p.isStill() {
		return missed, nil
	}
	if len(t.views) > 0 && t.search.hasClockJumped(t.views[0].mapped) { // then no ctime proves anything
		return miss{path: t.views[0].source.Path}, nil
	}
	for _, v := range t.views {
		if path, err := t.readRest(v); path != "" || err != nil {
			return miss{path, true}, err
		}
	}
	for _, s := range surveys {
		if len(s.kept) == 0 {
			continue
		}
		if err = s.open(s.data); err == nil {
			err = s.buildTree(s.kept)
		}
		if err != nil {
			s.forgetAll() // somebody may have removed a part
			return miss{}, fmt.Errorf("can't keep a shadow of %s: %w", quote(s.source.Path), err)
		}
	}
	clear(t.tooLarge)
	result.At, result.began, result.lists = policy.TimeOf(p.began), p.began, lists
	return miss{}, nil
}
