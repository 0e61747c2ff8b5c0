package dircopy

// How does the holder take an instant? It makes passes: each scans the busy directories, brings the shadow up to date,
// and scans again. If nothing has changed during a pass, it has found an instant. Otherwise the next pass pauses the app.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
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
	// scatteredFor is how long no pause begins after two have missed a change, if a pause can't list all directories.
	scatteredFor = time.Minute
)

// No text advises copy_except. A file that keeps changing is most likely a part of a database, even if it looks like a log.
const (
	tooLargeText  = "%s keeps changing, and its %s can't be read within the pause. Raise copy_pause"
	outsiderText  = "a program outside the app writes to %s. Make it an app of the same group, with the key with"
	noPauseText   = "%s keeps changing, and the app can't be paused: %v. Let the app write less often"
	scatteredText = "files such as %s change in too many directories to be listed within the pause. Raise copy_pause"
	slowText      = "%s keeps changing, and the pause has ended too soon. Raise copy_pause"
	noRoomText    = "%s is busy, and the owner has %v. Free some space there"
)

var (
	errPauseOver = errors.New("the pause is over")
	errFlooded   = errors.New("too many files are new")
)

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

	views  []*view
	passes int
	misses int             // how many walks have found a change that their scan had not covered
	direct map[uint64]bool // the inodes that the app has open with O_DIRECT
	inside map[int]bool    // the processes of the app
	buffer []byte

	deadline time.Time // of the pause; zero: the app runs
	held     int64     // bytes
	unsynced int64     // the same
}

// pass is the result of one pass.
type pass struct {
	began     time.Time
	moving    []string // whole paths that have changed during it
	unsure    string   // a file that has changed since the pass before, and may have gone on without a new ctime
	hasNew    bool     // it has met a file for the first time
	scanTime  time.Duration
	unsettled []unsettled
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
	}()
	t.begin(t.search.recent())
	var setback error
	for pauses, hopes, began := 0, 0, time.Now(); pauses < pausesMax; {
		isFirst := t.passes == 0
		t.prepare()
		live, err := t.pass()
		missed := ""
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
		isSurelyBusy := len(live.moving) > 0 && !live.hasNew && missed == ""
		if isFirst && !isSurelyBusy || live.isStill() && t.passes <= 2 || live.hasNew && t.passes == 2 {
			began = time.Now()
			continue
		}
		limit, why := t.limitFor(live, missed)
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
	t.giveUpOn(setback)
	return setback
}

func (t *take) open() error {
	t.began = time.Now()
	t.buffer = make([]byte, piece)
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
	mustCoverAll := (t.misses >= 2 || t.isScattered()) && 3*walkTime < t.scene.PauseMax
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

func (c *Camera) isScattered() bool {
	return c.scattered != nil && time.Since(c.scatteredAt) < scatteredFor
}

// limitFor returns how long the next pause may take, or why it could not succeed.
func (t *take) limitFor(live pass, missed string) (time.Duration, error) {
	culprit := live.culprit()
	if culprit == "" {
		culprit = missed
	}
	harmless, err := t.scene.App.PauseMax()
	if err != nil {
		return 0, fmt.Errorf(noPauseText, quote(culprit), err)
	}
	if outsider := t.pauses.Outsider(t.now()); outsider != "" && t.isRestless(outsider) {
		return 0, fmt.Errorf(outsiderText, quote(outsider))
	}
	if t.isScattered() && !t.views[0].whole {
		return 0, t.scattered
	}
	readTime, largest := t.readTime()
	needs := readTime + 2*live.scanTime
	// The pauses of a long take must not drop out of the account.
	allowed := appdata.Allowance{Max: min(t.scene.PauseMax, harmless), Every: max(t.scene.Every, 2*time.Since(t.began))}
	limit := t.pauses.Limit(t.now(), allowed, needs)
	switch {
	case limit > 0 && (missed == "" || t.views[0].whole):
		return limit, nil
	case missed != "" || readTime < live.scanTime:
		return 0, fmt.Errorf(scatteredText, quote(culprit))
	case largest.size > largeFile:
		return 0, largest
	}
	return 0, fmt.Errorf(slowText, quote(culprit))
}

// isRestless reports whether a whole path has changed lately. One that is gone may be the temporary file of a busy writer.
func (t *take) isRestless(path string) bool {
	for _, v := range t.views {
		if i := slices.IndexFunc(v.busy, func(it item) bool { return v.wholePath(it.path) == path }); i >= 0 {
			return v.isRestless(v.busy[i])
		}
	}
	_, err := os.Lstat(path)
	return err != nil
}

func (v *view) wholePath(path string) string { return filepath.Join(v.source.Path, path) }

// tooLargeFile is a reason for no instant.
type tooLargeFile struct {
	inodeOf
	path string
	size int64
}

func (f tooLargeFile) Error() string {
	return fmt.Sprintf(tooLargeText, quote(f.path), appdata.SizeWords(f.size))
}

// giveUpOn frees the room of a file that no pause can read.
func (t *take) giveUpOn(setback error) {
	var file tooLargeFile
	if errors.As(setback, &file) && t.timeFor(file.size) > 2*t.scene.PauseMax {
		wait := min(max(2*t.tooLarge[file.inodeOf].wait, t.scene.Every), tooLargeMax)
		t.tooLarge[file.inodeOf] = backoff{time.Now().Add(wait), wait}
		t.shadows.of[file.source].forget(file.inode)
	}
}

func (t *take) timeFor(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / t.speed * float64(time.Second))
}

// readTime returns how long the files of the last scan would take to read now.
func (t *take) readTime() (total time.Duration, largest tooLargeFile) {
	for _, v := range t.views {
		for _, it := range v.busy {
			from := v.files[it.inode].startFor(it.version, t.doubts(v, it))
			if from < 0 {
				continue
			}
			size := min(it.size-from, it.allocated)
			total += t.timeFor(size + openCost)
			if size > largest.size {
				largest = tooLargeFile{inodeOf{v.source.Path, it.inode}, v.wholePath(it.path), size}
			}
		}
	}
	return total, largest
}

// doubts reports whether the content of a file may change without a new ctime.
func (t *take) doubts(v *view, it item) bool { return v.isRestless(it) || t.isDirect(it) }

func (t *take) isDirect(it item) bool {
	return t.direct[uint64(it.inode)] && it.ctime > time.Now().Add(-directTime).UnixNano()
}

// outlastsPause reports whether a file may change without a new ctime even while the app stands still.
func (t *take) outlastsPause(v *view, it item) bool {
	isOutside := func(pid int) bool { return !t.inside[pid] }
	return t.isDirect(it) || slices.ContainsFunc(v.mapped.writersOf(it.path, it.version, v.data.device), isOutside)
}

// pause makes a pass while the app stands still. If that gives no instant, the setback says why.
func (t *take) pause(limit time.Duration, live pass, result *instant) (setback, err error) {
	// A process outside the app may have mapped a file a moment ago.
	mapped := t.search.within(10 * tick)
	for _, v := range t.views {
		v.mapped = mapped
	}
	t.noteProcesses()
	began := time.Now()
	var p pass
	stood := false
	resume, refusal := t.scene.App.Pause(limit)
	if refusal == nil {
		t.deadline = began.Add(limit)
		p, err = t.pass()
		stood = resume()
		t.deadline = time.Time{}
	}
	took := min(time.Since(began), limit)
	t.stood += took
	t.Paused(took)
	outsider := ""
	if stood && err == nil {
		outsider = p.culprit()
	}
	t.pauses.Note(t.now(), took, outsider)
	if err := t.flushAll(); err != nil {
		return nil, err
	}
	switch {
	case refusal != nil:
		return fmt.Errorf(noPauseText, quote(live.culprit()), refusal), nil
	case err != nil && !errors.Is(err, errPauseOver):
		return nil, err
	case err != nil || !stood:
		if _, largest := t.readTime(); largest.size > largeFile {
			return largest, nil
		}
		return fmt.Errorf(slowText, quote(live.culprit())), nil
	case outsider != "":
		return fmt.Errorf(outsiderText, quote(outsider)), nil
	}
	missed, err := t.finish(p, result)
	setback = fmt.Errorf(scatteredText, quote(missed))
	if missed != "" {
		t.pausedMisses++
	}
	if t.pausedMisses >= 2 {
		t.scattered, t.scatteredAt = setback, time.Now()
	}
	return setback, err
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
		if needs, _ := t.readTime(); time.Until(t.deadline) < needs+p.scanTime {
			return p, errPauseOver
		}
	}
	if t.passes == 1 && t.isFlooded() {
		return p, errFlooded
	}
	t.awaitTick()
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
func (t *take) finish(p pass, result *instant) (missed string, err error) {
	lists := map[string]*listing{}
	var surveys []*survey
	for _, v := range t.views {
		list, s, err := v.walk(t.serial)
		if err != nil {
			return "", about(v.source.Path, err)
		}
		if s.missed != "" {
			missed = v.wholePath(s.missed)
		}
		lists[v.source.Path] = list
		surveys = append(surveys, s)
	}
	if missed != "" {
		t.misses++
	}
	if missed != "" || !p.isStill() {
		return missed, nil
	}
	if len(t.views) > 0 && t.search.hasClockJumped(t.views[0].mapped) { // then no ctime proves anything
		return t.views[0].source.Path, nil
	}
	for _, v := range t.views {
		if missed, err := t.readRest(v); missed != "" || err != nil {
			return missed, err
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
			return "", fmt.Errorf("can't keep a shadow of %s: %w", quote(s.source.Path), err)
		}
	}
	clear(t.tooLarge)
	result.At, result.began, result.lists = policy.TimeOf(p.began), p.began, lists
	return "", nil
}
