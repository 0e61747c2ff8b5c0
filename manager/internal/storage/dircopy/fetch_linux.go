package dircopy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// passesMax limits how often one copy looks for files that the app has renamed meanwhile.
const passesMax = 4

// patience is how long a copy may make no progress on either end.
const patience = 25 * time.Second

// Fetched is a whole copy that is safely on the disk, but not yet in the targets.
type Fetched struct {
	Database Database // the first one in the copy
	Verdict  Verdict  // the answer to the Wish
	Blur     string   // why the copy is not the instant of the Verdict
	Bare     []bool   // for each target: all of its files are left out
	Changes  bool     // it differs from a target in more than the stamp
	Mirrors  []Mirror // for each target; it is filled only with Target.Mirror

	keeper  *Keeper
	changes []change
}

// Fetch gets a copy from Serve. It makes missing targets, and changes no data. After an error, the caller must close conn.
func (k *Keeper) Fetch(ctx context.Context, conn io.ReadWriter, r Request) (*Fetched, error) {
	if err := Check(); err != nil {
		return nil, err
	}
	if err := k.alone(ctx, func() error { return k.prepare(ctx) }); err != nil {
		return nil, orFull(err)
	}
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t := &talk{ctx: watched, conn: conn}
	go watch(t, k.patience, cancel)
	m := &meter{report: r.Progress, targets: len(r.Targets)}
	defer m.silence()
	result := &Fetched{keeper: k}
	err := orFull(k.alone(watched, func() error { return k.fetchAll(t, r, m, result) }))
	if errors.Is(err, ErrFull) {
		lastFull.Store(new(time.Now()))
	}
	if errors.Is(err, ErrFull) || errors.Is(err, unix.EIO) { // after a failed write, the cache has what the disk lacks
		_ = k.alone(ctx, func() error { return k.tidy(ctx, false) }) // Tidy tries again, and reports
	}
	if err != nil {
		return nil, err
	}
	return result, nil
}

// prepare removes what earlier copies have left.
func (k *Keeper) prepare(ctx context.Context) error {
	if k.recover() != nil {
		// A half changed target has no stamp, so nobody uses it. Only a new copy can repair it.
		if err := k.dropJournal(); err != nil {
			return err
		}
	}
	return k.tidy(ctx, true)
}

func watch(t *talk, limit time.Duration, fail context.CancelCauseFunc) {
	const looks = 25
	for last, idle := int64(0), 0; async.Sleep(t.ctx, limit/looks); {
		idle++
		if now := t.steps.Load(); now != last {
			last, idle = now, 0
		}
		if idle == looks {
			fail(fmt.Errorf("the copy has made no progress for %v: rsync, a disk or the network hangs", limit))
		}
	}
}

func (k *Keeper) fetchAll(t *talk, r Request, m *meter, result *Fetched) error {
	k.clean = false
	t.reader.isLast = r.Last
	defer t.reader.close()
	if r.Wish != nil {
		if err := result.ask(t, r); err != nil {
			return err
		}
	}
	for i, target := range r.Targets {
		if err := k.register(target.Path); err != nil {
			return err
		}
		b := &builder{Cover: r.Covers[i], numericIDs: target.NumericIDs}
		if err := b.hideAsSystemd(target.Path); err != nil {
			return err
		}
		s, err := k.openSite(target.Path, b)
		if err != nil {
			return about(target.Path, err)
		}
		if err := b.followNames(s.target.root); err != nil {
			s.close()
			return about(target.Path, err)
		}
		f := fetch{
			site: s, talk: t, meter: m, files: scanner{advance: t.advance},
			question: question{Source: i, Sources: len(r.Targets), Last: r.Last, Patches: true}, key: ownKey,
			unique: target.Unique, ownStamp: target.OwnStamp, until: target.Until, numericIDs: target.NumericIDs,
			freshUntil: target.FreshUntil,
			change:     change{Path: target.Path, Fresh: !target.FreshUntil.IsZero()}, except: target.Except, shelters: map[string]bool{}, isMirror: target.Mirror,
			isInstant: r.Wish != nil && result.Blur == "", onlyInstant: r.OnlyInstant,
		}
		err = f.run(appdata.FilePrefix + string(k.app))
		s.close()
		if err != nil {
			return about(target.Path, err)
		}
		isBare, err := f.isBare()
		if err != nil {
			return about(target.Path, err)
		}
		mirrored, err := f.mirrored()
		if err != nil {
			return about(target.Path, err)
		}
		m.finishTarget()
		result.Mirrors = append(result.Mirrors, mirrored)
		result.Bare = append(result.Bare, isBare)
		result.Blur = cmp.Or(result.Blur, f.blur)
		result.Changes = result.Changes || f.change.Files
		result.changes = append(result.changes, f.change)
		if result.Database == (Database{}) {
			result.Database = f.database
		}
	}
	if err := t.send(byeFrame, nil); err != nil {
		return err
	}
	_, err := t.expect(byeFrame)
	k.fetched = result
	return err
}

func (result *Fetched) ask(t *talk, r Request) error {
	if err := sendJSON(t, instantFrame, *r.Wish); err != nil {
		return err
	}
	body, err := t.expect(instantFrame)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, &result.Verdict); err != nil {
		return err
	}
	if result.Verdict.At == 0 {
		result.Blur = cmp.Or(result.Verdict.Why, "the owner has no instant")
	}
	return r.Heard(result.Verdict)
}

// fetch is the part of a Fetch for one target.
type fetch struct {
	*site
	talk             *talk
	meter            *meter
	files            scanner
	question         question
	unique, ownStamp bool
	until            policy.Time
	numericIDs       bool
	freshUntil       time.Time
	isMirror         bool
	foreign          string // see Mirror
	except           appdata.Except
	shelters         map[string]bool // the directories of the target that have a left-out mount below them

	lastList *recollection
	key      hashKey // the holder's, if it has one
	pacer    pacer

	isInstant   bool // the list is that of an instant, and no file has differed from it so far
	onlyInstant bool
	blur        string // see Fetched
	differs     string // a file that has not arrived as it was listed

	stirred  bool            // the last listing may lack a renamed file
	links    map[int64]step  // by the holder's inode: all names of a file must be in one run of rsync
	lent     map[int64]bool  // the inodes with several names that are in the basis
	blanks   map[string]bool // the paths that this pass has patched
	vanished map[look]bool   // the files that the last pass has not got
	skipped  entry           // a file that rsync has not delivered, although the next listing has it unchanged
	skips    int             // how often in a row
	written  unsynced        // in the stage

	families families // only if the target is unique
	change   change
	database Database
}

func (f *fetch) run(stampName string) error {
	f.links, f.lent = map[int64]step{}, map[int64]bool{}
	f.record.dropDamagedBase()
	if disk.Missing(string(f.record)) {
		if err := f.recordOwnFiles(stampName); err != nil {
			return err
		}
		_ = os.Remove(string(f.former)) // there may be none
	}
	if !disk.Missing(string(f.record)) { // it lacks the withheld files now
		_ = os.Remove(f.withheld) // there may be none
	}
	if f.unique {
		if err := f.findFamilies(); err != nil {
			return err
		}
	}
	f.lastList = recollect(f.record.each, f.talk.advance)
	for pass, plan := 1, f.firstPlan; ; pass, plan = pass+1, f.widerPlan {
		if err := f.makePlan(plan); err != nil {
			return err
		}
		if f.change.Files {
			if err := f.fillStage(); err != nil {
				return err
			}
		}
		if f.isInstant {
			if err := f.checkInstant(); err != nil {
				return err
			}
		}
		// To evade two listings, a file must be renamed during both.
		again := len(f.vanished) > 0 || f.stirred && pass == 1
		if !again || pass == passesMax {
			break
		}
	}
	if f.skips == passesMax-1 && f.vanished[f.skipped.theirs.look()] {
		return about(f.skipped.path, errors.New("rsync does not find this file on the owner"))
	}
	if f.question.Last && len(f.vanished) > 0 {
		return errors.New("files keep vanishing on the owner, although the app has ended. Stop the program that changes them")
	}
	if !f.change.Files {
		return nil
	}
	return f.seal()
}

// checkInstant asks whether the files that came from the data itself are still as at the instant. If not, further passes use
// the present list.
func (f *fetch) checkInstant() error {
	if !f.change.Files {
		return nil
	}
	if err := sendJSON(f.talk, checkFrame, f.questionAbout(true)); err != nil {
		return err
	}
	err := encode(&stream{talk: f.talk}, func(add func(entry) error) error {
		return f.plan.each(func(e entry) error {
			if e.step == keep || e.step == remove || e.theirs.is(shadowed) || e.theirs.isDir() {
				return nil
			}
			return add(entry{path: e.path, theirs: e.theirs})
		})
	})
	if err != nil {
		return err
	}
	if err := f.talk.send(endFrame, nil); err != nil {
		return err
	}
	answer, err := f.receiveSummary()
	moved := cmp.Or(answer.Moved, f.differs)
	if err != nil || moved == "" {
		return err
	}
	f.isInstant = false
	f.blur = moved + " has changed between the instant and its transfer. If that goes on, raise copy_bandwidth"
	if f.onlyInstant {
		return Blurred{f.blur}
	}
	return nil
}

func (f *fetch) questionAbout(instant bool) question {
	q := f.question
	q.Instant = instant
	return q
}

func (f *fetch) receiveSummary() (s summary, _ error) {
	body, err := f.talk.expect(summaryFrame)
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(body, &s)
	return s, err
}

// meter estimates the progress. Each target has an equal share.
type meter struct {
	reporting         sync.Mutex // guards report
	report            func(bytes int64, percent int)
	targets, finished int
	bytes, percent    int64
	got, expected     int64 // bytes of the current target
}

func (m *meter) add(bytes int) {
	m.bytes += int64(bytes)
	m.got += int64(bytes)
	var share int64
	if m.expected > 0 {
		share = min(100*m.got/m.expected, 99)
	}
	m.percent = max(m.percent, (100*int64(m.finished)+share)/int64(m.targets))
	m.reporting.Lock()
	defer m.reporting.Unlock()
	if m.report != nil {
		m.report(m.bytes, int(m.percent))
	}
}

// silence ends the reports, because the goroutines of a failed copy may outlast Fetch.
func (m *meter) silence() {
	m.reporting.Lock()
	defer m.reporting.Unlock()
	m.report = nil
}

func (m *meter) finishTarget() {
	m.finished++
	m.got, m.expected = 0, 0
	m.add(0)
}
