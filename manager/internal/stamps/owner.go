package stamps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/stamp"
)

// owner is one app that this node has started.
type owner struct {
	*Stamper
	app  policy.App
	turn chan struct{} // has a value while somebody works on the directories

	runs atomic.Bool // an instance has the directories

	// The turn guards the rest.
	epoch    policy.Epoch           // of the last start that the store has confirmed
	held     map[string]held        // by Dir.Name
	written  map[string]stamp.Entry // what the record should say
	unsaved  bool                   // the store lacks a part of that
	last     time.Time              // when all directories were stamped
	troubled error                  // why the last stamp has failed
}

// held is a directory on which the app has started.
type held struct {
	stamp.Entry
	device uint64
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
	var found []stamp.Found
	for _, d := range dirs {
		dir := d.open(ctx, o.app)
		defer dir.close()
		all, found = append(all, dir), append(found, dir.Found)
	}
	entries, err := stored.Begin(stamp.Start{Node: o.Self, Epoch: epoch, Above: o.Highest(o.app), Now: o.now(), NewID: uuid.NewString}, found)
	if err != nil {
		return err
	}
	// A new owner's stamp would make old data look current, and only a write proves that the record was.
	if !restart && slices.ContainsFunc(entries, func(e stamp.Entry) bool { return e.Since == e.Start }) {
		if stored.Rev, err = o.write(ctx, stored.Record, stored.Rev); err != nil {
			return err
		}
	}
	stored.Record = stored.For(found)
	o.epoch, o.held, o.written, o.last, o.troubled = 0, map[string]held{}, map[string]stamp.Entry{}, time.Now(), nil
	for i, dir := range all {
		if last, known := stored.Dirs[dir.Name]; known && stored.Accepted == "" {
			o.written[dir.Name] = last
		}
		if err := o.stamp(ctx, dir, entries[i]); err != nil && stored.NeedsStamp(o.Self, dir.Found) {
			return err
		}
	}
	if !offline {
		if err := o.save(ctx, stored); err != nil && !restart {
			return err
		}
	}
	o.epoch = epoch
	return nil
}

// stamp writes an entry into its directory, and notes it for the record.
func (o *owner) stamp(ctx context.Context, dir *opened, e stamp.Entry) error {
	o.held[dir.Name] = held{e, dir.device}
	err := o.mayWrite(ctx)
	if err == nil && !e.Empty {
		err = dir.write(e.Stamp)
	}
	if err != nil {
		o.troubled = fmt.Errorf("can't write a stamp into %s: %s", dir.Name, cause(err))
		return o.troubled
	}
	o.written[dir.Name], o.unsaved = e, true
	return nil
}

func (o *owner) mayWrite(ctx context.Context) error {
	if !o.HasLease() {
		return errNoLease
	}
	return context.Cause(ctx)
}

// save replaces a record. The lease is checked after the record was read, so no later owner has written it.
func (o *owner) save(ctx context.Context, old stamp.Stored) error {
	if err := o.mayWrite(ctx); err != nil {
		return fmt.Errorf("%w: %w", errStore, err)
	}
	_, err := o.write(ctx, stamp.Record{App: o.app, Dirs: maps.Clone(o.written), Extra: old.Extra}, old.Rev)
	o.unsaved = err != nil
	return err
}

// keepStamping runs beside an instance. Its troubles never end the app.
func (o *owner) keepStamping(ctx context.Context, dirs []Dir) {
	for told := ""; ; {
		err := o.inTurn(ctx, func(ctx context.Context) error { return o.refresh(ctx, dirs, running) })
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
		async.Sleep(ctx, async.UntilBeat(lookEvery))
	}
}

// occasion says why refresh is called.
type occasion int

const (
	running occasion = iota // stamp all directories if that is due, and those that the app has filled
	ended                   // stamp only the directories that lack their stamp
	idle                    // stamp a job's directories if that is due, and if they and the record are as its last run has left them
)

// refresh returns the trouble with the directories. If the store fails, a later call tries again.
func (o *owner) refresh(ctx context.Context, dirs []Dir, why occasion) error {
	due := why != ended && time.Since(o.last) >= interval(dirs)-lookEvery/2
	if why == idle && (!due || !o.isLastOwner(ctx)) {
		return nil
	}
	if due {
		o.last, o.troubled = time.Now(), nil
	}
	for _, d := range dirs {
		if h, ok := o.held[d.Name]; ok && (due || h.Empty || why == ended) {
			dir := d.open(ctx, o.app)
			o.renew(ctx, dir, h, due, why)
			dir.close()
		}
	}
	if o.unsaved = o.unsaved || due; o.unsaved { // the store may have lost the record
		stored, err := o.read(ctx, o.app)
		if err == nil && (why != idle || stored.Accepted == "") {
			err = o.save(ctx, stored)
		}
		if err != nil {
			o.Log.Debug("the store has not taken a stamp", "app", string(o.app), "cause", err)
		}
	}
	return o.troubled
}

func (o *owner) isLastOwner(ctx context.Context) bool {
	stored, err := o.read(ctx, o.app)
	return err == nil && o.epoch != 0 && maps.EqualFunc(stored.Dirs, o.written, func(a, b stamp.Entry) bool { return a.SameOwner(b.Stamp) })
}

// renew stamps one directory again. The app may remove its stamp. But if the stamp has vanished with a file system, the
// directory below that mount must not pass for the data.
func (o *owner) renew(ctx context.Context, dir *opened, h held, due bool, why occasion) {
	intact := dir.Stamp.SameOwner(h.Stamp)
	switch {
	case dir.Unreadable != "":
		o.troubled = fmt.Errorf("can't read %s: %s", dir.Name, dir.Unreadable)
	case intact && !due, !intact && why == idle, h.Empty && dir.Empty:
	case !intact && dir.device != h.device && (dir.Mount || !h.Empty):
		o.troubled = fmt.Errorf("%s is gone, or is no longer on the file system on which the app has started", dir.Name)
	default:
		next := stamp.Entry{Stamp: h.Later(o.now()), Mount: h.Mount}
		if err := o.stamp(ctx, dir, next); err != nil && h.Empty && !dir.Mount {
			o.written[dir.Name], o.unsaved = next, true // otherwise an empty node could take the app
		}
	}
}
