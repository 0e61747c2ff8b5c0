package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// owner is one app that this node has started.
type owner struct {
	*Stamper
	app  policy.App
	turn chan struct{} // has a value while somebody works on the directories

	runs   atomic.Bool // an instance has the directories
	job    atomic.Bool
	still  atomic.Bool            // see TakeStill
	remote atomic.Bool            // a directory is on a file system that other machines can mount at the same time
	lacks  atomic.Pointer[string] // of a job: the Dir.Name that its last run has not created
	pins   sync.Map               // Dir.Name → *os.File: the stamped directories of the instance, so that the owner notices if one is moved away

	wishes atomic.Pointer[stampWishes] // of the latest instance; nil: there was none

	// The turn guards the rest.
	epoch    policy.Epoch             // of the last start that the store has confirmed
	held     map[string]held          // by Dir.Name
	written  map[string]appdata.Entry // what the record should say
	unsaved  bool                     // the store lacks a part of that
	began    time.Time                // of the last start
	last     time.Time                // when all directories were stamped
	troubled error                    // why the last stamp has failed

	baselines map[string]baseline // by Dir.Name
	kept      bool                // the claim has a start that must not be undone
	checked   bool                // no start has followed checkUnchanged
	bases     []appdata.Stamp     // as the first attempt of a start has found them: a later one finds its stamps in their place
	cuts      []appdata.Stamp     // the same
}

// held is a directory on which the app has started.
type held struct {
	appdata.Entry
	device     uint64
	wasMissing bool // at the start, so the app may remove it again
}

var (
	errHangs   = errors.New("the app's data does not answer. Look for a disk or a mount that hangs")
	errNoLease = errors.New("the node has lost its lease")
)

// inTurn calls work() after all earlier work. It gives up if a disk hangs, and work() must then write nothing more.
func (o *owner) inTurn(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, answerMax, errHangs)
	defer cancel()
	if !async.Send(ctx, o.turn, struct{}{}) {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	go func() {
		defer func() { <-o.turn }()
		result <- work(ctx)
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (o *owner) begin(ctx context.Context, epoch policy.Epoch, dirs []Dir) error {
	o.bases, o.cuts = nil, nil
	for began := time.Now(); ; {
		err := o.tryToBegin(ctx, epoch, dirs)
		if !errors.Is(err, errStore) || time.Since(began) > answerMax/2 || !async.Sleep(ctx, retryPause) {
			return err
		}
	}
}

func (o *owner) tryToBegin(ctx context.Context, epoch policy.Epoch, dirs []Dir) error {
	stored, err := o.read(ctx, o.app)
	restart := epoch == o.epoch // no other node has had the app, so the store need not answer
	offline := restart && errors.Is(err, errStore)
	if offline {
		stored.Dirs = o.written
	} else if err != nil {
		return err
	}
	var all []*opened
	var found []appdata.Found
	for _, d := range dirs {
		stored.App = o.app // a record that the store lacks has no name
		dir := o.openAsRecorded(ctx, stored.Record, d)
		defer dir.close()
		all, found = append(all, dir), append(found, dir.Found)
	}
	o.remote.Store(slices.ContainsFunc(all, (*opened).isRemote))
	start := appdata.Start{Node: o.Self, Epoch: epoch, Above: o.Highest(o.app), Now: o.now(), NewID: uuid.NewString, Unstamped: interval(dirs)}
	start.GivenUp = o.GivenUp(o.app)
	o.doubtOriginals(stored.Record, found)
	if o.troubled != nil { // the app has run on without stamps
		start.Unstamped = time.Since(o.born)
	}
	entries, err := appdata.Begin(stored.Record, start, found)
	if err != nil {
		return err
	}
	// Begin has refused an emptied copy. This is the last owner's own directory.
	if i := slices.IndexFunc(all, (*opened).HasLostItsFiles); i >= 0 && o.still.Load() && stored.Accepted == "" {
		return fmt.Errorf("%s has been emptied while the app does not run, so it gets no stamp", all[i].Name)
	}
	// A new owner's stamp would make old data look current, and only a write proves that the record was.
	if !restart && slices.ContainsFunc(entries, func(e appdata.Entry) bool { return e.Since == e.Start }) {
		stored.Reserved = entries[0].Start // after a crash, the next start must outdate this one
		if stored.Rev, err = o.write(ctx, stored.Record, stored.Rev); err != nil {
			return err
		}
	}
	if o.bases == nil || stored.Accepted != "" {
		o.bases = appdata.BasesAfter(stored.Record, found, entries)
	}
	if o.cuts == nil {
		o.cuts = appdata.CutsAfter(stored.Record, found, entries)
	}
	stored.Bases, stored.Cuts = o.bases, o.cuts
	stored.Record, found = appdata.AsSeen(stored.Record, found)
	o.checked = false
	if !restart {
		o.baselines, o.kept = map[string]baseline{}, false
	}
	o.epoch, o.held, o.written, o.last, o.troubled = 0, map[string]held{}, map[string]appdata.Entry{}, time.Now(), nil
	o.began = o.last
	for i, dir := range all {
		o.repin(dir)
		if last, known := stored.Dirs[dir.Name]; known && stored.Accepted == "" {
			last.Final = 0 // also if the directory takes no stamp
			o.written[dir.Name] = last
		}
		o.held[dir.Name] = held{wasMissing: dir.root == nil}
		switch err := o.stamp(ctx, dir, entries[i]); {
		case err == nil && !restart && appdata.MayUndo(stored.Record, start, found[i]):
			o.noteBaseline(dirs[i], dir, appdata.Before{Entry: stored.Dirs[dir.Name], Stamp: found[i].Stamp})
		case err != nil && appdata.IsShared(o.Self, found[i]) && stored.Accepted == "": // a full share keeps a stamp that is still true
		case err != nil && appdata.NeedsStamp(stored.Record, o.Self, found[i]):
			return err
		}
	}
	o.reportLosses(o.app, start, look{stored.Record, found, start.Unstamped})
	if !offline {
		if err := o.save(ctx, stored); err != nil && !restart {
			return err
		}
	}
	o.epoch = epoch
	return nil
}

// stamp writes an entry into its directory, and notes it for the record.
func (o *owner) stamp(ctx context.Context, dir *opened, e appdata.Entry) error {
	o.held[dir.Name] = held{e, dir.device, o.held[dir.Name].wasMissing}
	err := o.mayWrite(ctx)
	if err == nil && !e.Empty {
		err = dir.write(e.Stamp)
		if e.Final != 0 && isFull(err) { // a full disk is a common reason for a move
			err = dir.overwrite(e.Stamp)
		}
	} else if err == nil && !dir.IsBlank() {
		err = dir.removeStamp()
	}
	if err == nil && dir.Kept && (e.Final != 0 || e.Empty) {
		dir.dropInterim()
	}
	if err != nil {
		o.troubled = fmt.Errorf("can't write a stamp into %s: %s", dir.Name, cause(err))
		return o.troubled
	}
	o.written[dir.Name], o.unsaved = e, true
	return nil
}

// repin leaves out mounts: their root can't move, and an open directory would keep the disk busy.
func (o *owner) repin(dir *opened) {
	if dir.Mount {
		return
	}
	pin := dir.pin()
	if old, ok := o.pins.Swap(dir.Name, pin); ok {
		_ = old.(*os.File).Close()
	}
	if !o.runs.Load() || o.still.Load() { // no program runs, as between the runs of a job, or after a disk has hung
		o.unpin()
	}
}

func (o *owner) unpin() {
	for _, pin := range o.pins.Range {
		_ = pin.(*os.File).Close()
	}
}

func (o *owner) mayWrite(ctx context.Context) error {
	if !o.HasLease() {
		return errNoLease
	}
	return context.Cause(ctx)
}

// save replaces a record. The lease is checked after the record was read, so no later owner has written it.
func (o *owner) save(ctx context.Context, old appdata.Stored) error {
	if err := o.mayWrite(ctx); err != nil {
		return fmt.Errorf("%w: %w", errStore, err)
	}
	next := old.Record
	next.App, next.Dirs, next.Accepted = o.app, maps.Clone(o.written), ""
	_, err := o.write(ctx, next, old.Rev)
	o.unsaved = err != nil
	return err
}

// keepStamping runs beside an instance. Its troubles never end the app.
func (o *owner) keepStamping(ctx context.Context, i *run.Instance, dirs []Dir, wishes *stampWishes) {
	defer close(wishes.ended)
	started := time.Now()
	var wish chan struct{}
	for told := ""; i.AwaitThaw(ctx); { // a frozen instance may have a successor
		if !async.Closed(i.Started()) {
			started = time.Now()
		}
		isProven := time.Since(started) > provenAfter
		isWished := wish != nil
		err := o.inTurn(ctx, func(ctx context.Context) error {
			if isWished {
				o.stampInterim(ctx, dirs)
			}
			if isProven && !o.still.Load() {
				o.keepStart()
			}
			return o.refresh(ctx, dirs, running)
		})
		if isWished {
			close(wish)
		}
		if ctx.Err() != nil {
			return
		}
		trouble := ""
		if err != nil {
			trouble = err.Error() + ". Until that is fixed, an old copy of the data may count as current"
		}
		if trouble != told {
			told = trouble
			o.Remark(o.app, trouble)
		}
		wish = wishes.await(ctx)
	}
}

// occasion says why refresh is called.
type occasion int

const (
	running occasion = iota // stamp all directories if that is due, and those whose stamp is missing or wrong
	ended                   // give all directories the final stamp
	idle                    // stamp a job's directories if that is due, and if they and the record are as its last run has left them
)

// refresh returns the trouble with the directories. If the store fails, a later call tries again. No call follows the app's
// end, so then the store's failure is a trouble too.
func (o *owner) refresh(ctx context.Context, dirs []Dir, why occasion) error {
	due := why == ended || time.Since(o.last) >= interval(dirs)-lookEvery/2
	if why == idle && (!due || !o.isLastOwner(ctx)) {
		return nil
	}
	if due {
		o.last, o.troubled = time.Now(), nil
	}
	var unusable error
	for _, d := range dirs {
		if h, ok := o.held[d.Name]; ok {
			dir := d.open(ctx, o.app)
			err := o.renew(ctx, dir, h, due, why)
			dir.close()
			unusable = cmp.Or(unusable, err) // the other directories still get their stamps
		}
	}
	o.unsaved = o.unsaved || due // the store may have lost the record
	if why == ended {
		unrecorded := o.recordEnd(ctx) // also after a trouble
		return cmp.Or(unusable, o.troubled, unrecorded)
	}
	if o.unsaved {
		if err := o.record(ctx, why); err != nil {
			o.Log.Debug("the store has not taken a stamp", "app", string(o.app), "cause", err)
		}
	}
	return cmp.Or(unusable, o.troubled)
}

func (o *owner) record(ctx context.Context, why occasion) error {
	stored, err := o.read(ctx, o.app)
	if err != nil || (why != running || o.still.Load()) && stored.Accepted != "" {
		return err
	}
	return o.save(ctx, stored)
}

// recordEnd outlasts an election, because no copy is complete without that record. It soon gives up, because a restart may wait.
func (o *owner) recordEnd(ctx context.Context) error {
	for began := time.Now(); ; {
		err := o.record(ctx, ended)
		if !errors.Is(err, errStore) || time.Since(began) >= requestMax || !async.Sleep(ctx, retryPause) {
			return err
		}
	}
}

func (o *owner) isLastOwner(ctx context.Context) bool {
	stored, err := o.read(ctx, o.app)
	return err == nil && o.epoch != 0 && maps.EqualFunc(stored.Dirs, o.written, func(a, b appdata.Entry) bool { return a.SameOwner(b.Stamp) })
}

// renew stamps one directory again, or returns why that is not the app's directory. The app may remove its stamp, or
// the whole directory. But if the data has been moved away, or has vanished with a file system, what is in its place must not pass for it.
func (o *owner) renew(ctx context.Context, dir *opened, h held, due bool, why occasion) error {
	last := o.written[dir.Name]
	intact := dir.Stamp.SameOwner(h.Stamp) && dir.Stamp.Age >= last.Age
	emptied := dir.Empty && !dir.Stamp.Bare && !dir.Mount // other nodes would refuse it
	pin, pinned := o.pins.Load(dir.Name)
	gone := dir.device != h.device || dir.root == nil && !h.wasMissing || pinned && dir.hasMoved(pin.(*os.File))
	switch {
	case dir.Unreadable != "":
		return fmt.Errorf("can't read %s: %s", dir.Name, dir.Unreadable)
	case (why == idle || o.still.Load()) && (!intact || emptied), intact && !due && !emptied, last.Empty && dir.IsBlank() && !due:
	case !intact && gone && (dir.Mount || !h.Empty):
		return fmt.Errorf("%s is gone, has been replaced, or is no longer on the file system on which the app has started", dir.Name)
	default:
		next := appdata.Entry{Stamp: h.Later(o.now()), Mount: h.Mount, Empty: dir.IsBlank()}
		next.Bare = dir.Empty
		if why == ended {
			next.Stamp = appdata.AtEnd(next.Stamp)
		}
		o.repin(dir)
		if err := o.stamp(ctx, dir, next); err != nil && h.Empty && !next.Empty && !dir.Mount {
			o.written[dir.Name], o.unsaved = next, true // otherwise an empty node could take the app
		}
	}
	if dir.root == nil && time.Since(o.began) > createMax {
		return errors.New(describeLack(dir.Name))
	}
	return nil
}

func describeLack(name string) string {
	return name + " does not exist, so it has no stamp. Correct the key data, or create the directory"
}

// noteLack remembers a directory of a job that does not exist after a run. A run may be too short for createMax, and the
// status must show the lack between the runs too. It needs the turn.
func (o *owner) noteLack(ctx context.Context, dirs []Dir) {
	for _, d := range dirs {
		if _, ok := o.held[d.Name]; !ok {
			continue
		}
		dir := d.open(ctx, o.app)
		missing, old := dir.root == nil && dir.Unreadable == "", o.lacks.Load()
		if dir.close(); missing && old == nil {
			o.lacks.Store(&d.Name)
		} else if !missing && old != nil && *old == d.Name {
			o.lacks.Store(nil)
		}
	}
}

// lastingTrouble is the remark between two runs.
func (o *owner) lastingTrouble() string {
	if name := o.lacks.Load(); name != nil {
		return describeLack(*name)
	}
	return ""
}

// release ends the work on the directories. A write that is under way keeps its disk busy, and the unmount would fail.
// So with a mount, release waits for as long as the node has the right to the disk.
func (o *owner) release(i *run.Instance, dirs []Dir, hasBegun bool) {
	hasMount := slices.ContainsFunc(dirs, func(d Dir) bool { return d.Mount })
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if !hasMount {
		defer time.AfterFunc(finalMax, cancel).Stop()
	}
	i.OnKill(func(cause error) {
		if errors.Is(cause, run.ErrFenced) {
			cancel()
		}
	})
	go func() { // OnKill tells only of the first kill
		for o.HasLease() && async.Sleep(ctx, leaseEvery) {
		}
		cancel()
	}()
	if hasBegun && ctx.Err() == nil {
		err := o.inTurn(ctx, func(ctx context.Context) error {
			if o.job.Load() {
				o.noteLack(ctx, dirs)
			}
			return o.refresh(ctx, dirs, ended)
		})
		if err != nil {
			o.Log.Warn("the app's data has got no final stamp, so no copy of it counts as complete", "app", string(o.app), "cause", err)
		}
	}
	if hasMount {
		free := async.Go(func() {
			if async.Send(ctx, o.turn, struct{}{}) {
				<-o.turn
			}
		})
		if !async.ReceiveWithin(context.Background(), free, releaseMax) {
			o.Remark(o.app, "the unmount waits, because "+errHangs.Error())
			<-free
		}
	}
	o.runs.Store(false)
	o.unpin()
	o.Remark(o.app, o.lastingTrouble())
}
