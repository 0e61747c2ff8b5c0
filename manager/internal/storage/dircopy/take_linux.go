package dircopy

// How does the holder take an instant? It makes passes: each scans the busy directories, brings the shadow up to date,
// and scans again. If nothing has changed during a pass, it has found an instant. Otherwise the next pass pauses the app.
// Package policy/appdata/instants has the decisions, with their reasons.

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
	"github.com/regent/regent/policy/appdata/instants"
)

const (
	// heldMax limits the changed blocks that wait in memory for the end of a pause. A write may have to wait for the disk.
	heldMax = 32 << 20
	// A direct write may land long after its ctime, even in a frozen app.
	directTime = time.Minute
	// After a file has changed between an instant and its transfer, all recent files get into the shadow for this time.
	// A queue would otherwise lose another one in each try.
	eagerFor = 10 * time.Minute
)

var errFlooded = errors.New("too many files are new")

// take is the work for one instant. It has the camera's turn.
type take struct {
	*Camera
	scene   Scene
	ctx     context.Context
	advance func() error
	search  *mappingSearch

	began     time.Time
	stood     time.Duration
	tries     instants.Tries
	hasWaited bool // see awaitEbb
	hasHoped  bool // a pass has read all files
	isIdle    bool // the last pause has found no change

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

// facts leaves HasMissed to the caller, because only the walk after the pass can tell.
func (p pass) facts(number int) instants.Pass {
	return instants.Pass{Number: number, HasMoved: len(p.moving) > 0, IsUnsure: p.unsure != "", HasNew: p.hasNew}
}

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
	for hopingSince := time.Now(); t.tries.MayPause(); {
		t.prepare()
		live, err := t.pass()
		facts := live.facts(t.passes)
		var missed miss
		if err == nil && facts.NeedsWalk() {
			missed, err = t.finish(live, result)
		}
		if result.At == 0 && facts.Number == 1 && t.isFlooded() {
			t.awaitEbb()
			continue
		}
		if err != nil || result.At != 0 {
			return err
		}
		facts.HasMissed = missed.path != ""
		if facts.DeservesAnother() {
			hopingSince = time.Now()
			continue
		}
		limit, why := t.limitFor(live, missed.path)
		if why != nil {
			if setback == nil || !t.tries.HasPaused() { // a failed pause says more than the lack of time that follows from it
				setback = why
			}
			if !t.tries.HopesAgain(time.Since(hopingSince)) {
				break
			}
			async.Sleep(t.ctx, 2*tick)
			continue
		}
		t.tries.NotePause()
		setback, err = t.pause(limit, live, result)
		if err != nil || result.At != 0 {
			return err
		}
	}
	if t.hasHoped {
		t.nextHope = time.Now().Add(instants.HopeRest(time.Since(t.began)))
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
			t.views[len(t.views)-1].eagerFrom = t.began.Add(-instants.Retention(t.scene.Every)).UnixNano()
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
	return instants.AwaitsEbb(count, t.hasWaited)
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
	tree := instants.Tree{Misses: t.misses, SinceScatters: time.Since(t.scatteredAt)}
	hasBusyFiles := false
	for _, v := range t.views {
		tree.Files += v.count
		tree.WalkTime += v.walkTime
		hasBusyFiles = hasBusyFiles || len(v.files) > 0
	}
	for _, v := range t.views {
		v.mapped = mapped
		v.whole = tree.ListsAll(t.scene.PauseMax)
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
// It asks only if the last take was no easy one.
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
	_, whyNoPause := t.limitFor(p, "")
	return instants.Outlook{IsWritten: isWritten, IsMapped: isMapped, CanPause: whyNoPause == nil, IsResting: t.began.Before(t.nextHope)}.Defers()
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
	if missed.path != "" || !p.facts(t.passes).IsStill() {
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
