// Package storage stamps the directories of apps, and keeps their copies on the standbys. Package appdata decides.
// It knows of the cluster only the records of the data, and what the state machine tells [Copies.Steer].
//
// A [Stamper] judges and stamps the directories for each start. One copy goes this way:
//
//  1. The standby's watch looks at the directories, reports on them, and begins an attempt when one is due (watch.go).
//  2. The attempt opens a stream of package stream. The holder checks the peer, and offers its stamps (serve.go).
//  3. Package dircopy fetches the changes into a stage. Both ends then repeat their checks (fetch.go).
//  4. The attempt commits the stage with its stamp, between two looks. The next look reports the new copy.
//
// A start breaks the attempt off, and waits for a commit: see [Copier.Hold].
package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble/fault"
)

// Store keeps the records of the apps' data. Package kv explains the methods.
type Store interface {
	WatchedStamps(app policy.App) (appdata.Stored, error)
	ReadStamps(ctx context.Context, app policy.App) (appdata.Stored, error)
	WriteStamps(ctx context.Context, r appdata.Record, expect policy.Revision) (policy.Revision, error)
}

// StamperSettings are what a Stamper needs from its node. All fields are required.
type StamperSettings struct {
	Self     node.Name
	Open     func() (Store, error)
	HasLease func() bool
	Highest  func(policy.App) policy.Epoch // see appdata.Start.Above
	GivenUp  func(policy.App) appdata.Parting
	Group    func(policy.App) []policy.App // of the app's latest start
	Lost     func(policy.App, policy.Epoch, appdata.GroupLoss)
	Remark   func(app policy.App, trouble string) // an empty text ends the trouble
	Log      *slog.Logger
}

// Stamper has the stamps of one node. Its methods may be called from any goroutine.
type Stamper struct {
	StamperSettings
	born   time.Time
	owners sync.Map // policy.App → *owner
	behind sync.Map // policy.App → policy.Duration: see doubtOriginals
	losses lossReporter
}

// NewStamper returns a node's Stamper.
func NewStamper(s StamperSettings) *Stamper {
	return &Stamper{StamperSettings: s, born: time.Now(), losses: lossReporter{looks: map[policy.App]look{}, reported: appdata.Reported{}}}
}

// now is the date, but does not jump when somebody sets the clock.
func (st *Stamper) now() policy.Time { return policy.TimeOf(st.born).Add(time.Since(st.born)) }

const (
	stampEvery = time.Minute
	lookEvery  = time.Second           // how often the owner looks whether its stamps are still right, and a standby at doubtful data
	createMax  = 5 * time.Second       // how long an app may take to create a directory, before the status complains
	answerMax  = time.Minute           // for the disks and the store together
	requestMax = 2 * time.Second       // for the store
	releaseMax = 2 * time.Second       // how long an unmount waits for the stamps before the status says so
	finalMax   = 10 * time.Second      // how long the end of an instance waits for its stamps, unless it has a mount
	leaseEvery = 20 * time.Millisecond // how often it looks at the lease meanwhile
	wishMax    = 5 * time.Second       // how long a copy waits for its stamp
	retryPause = 200 * time.Millisecond
)

// interval returns the time between two stamps. A short max_lag needs more of them.
func interval(dirs []Dir) time.Duration {
	every := stampEvery
	for _, d := range dirs {
		if !d.Mount {
			every = min(every, d.MaxLag/5)
		}
	}
	return every
}

// refusal is an error of Take.
type refusal struct{ error }

func (refusal) Is(target error) bool { return target == appdata.ErrRefused }
func (r refusal) Unwrap() error      { return r.error }

// Take judges and stamps the directories before a start, and stamps them again until release is called.
// The caller must call release, if there is one, also after an error.
func (st *Stamper) Take(i *run.Instance, s run.Start, dirs []Dir) (release func() error, _ error) {
	return st.take(i, s, dirs, false)
}

// TakeStill is like Take, for an instance that runs no program. Whoever changes the directories now is not the app.
// So a directory that somebody empties or replaces gets no new stamp, and no standby copies that.
func (st *Stamper) TakeStill(i *run.Instance, s run.Start, dirs []Dir) (release func() error, _ error) {
	return st.take(i, s, dirs, true)
}

func (st *Stamper) take(i *run.Instance, s run.Start, dirs []Dir, isStill bool) (release func() error, _ error) {
	if why := st.WhyNotUnnamed(s.App, len(dirs)); why != "" && s.Session != "" && !slices.ContainsFunc(dirs, func(d Dir) bool { return !d.Mount }) {
		return nil, refusal{fault.WrongData.Mark(errors.New(why))}
	}
	if len(dirs) == 0 {
		st.forget(s)
		return nil, nil
	}
	if s.Session == "" {
		return nil, errors.New("an app with data must be distributed. Give it the key nodes")
	}
	found, _ := st.owners.LoadOrStore(s.App, &owner{Stamper: st, app: s.App, turn: make(chan struct{}, 1)})
	o := found.(*owner)
	o.runs.Store(true)
	o.still.Store(isStill)
	o.job.Store(!s.Due.IsZero())
	if err := o.inTurn(i.Ending(), func(ctx context.Context) error { return o.begin(ctx, s.Epoch, dirs) }); err != nil {
		return sync.OnceValue(func() error { o.release(i, dirs, false); return nil }), refusal{err}
	}
	if o.remote.Load() { // only a kill closes its files, which writes their pages and frees their locks
		i.BarFreeze("its data is on a network file system")
	}
	wishes := &stampWishes{next: make(chan chan struct{}), ended: make(chan struct{})}
	o.wishes.Store(wishes)
	stop := async.Start(context.Background(), func(ctx context.Context) { o.keepStamping(ctx, i, dirs, wishes) })
	return sync.OnceValue(func() error {
		stop()
		o.release(i, dirs, true)
		return nil
	}), nil
}

// WhyNotUnnamed judges the record as the node has seen it last. Package appdata explains the method.
func (st *Stamper) WhyNotUnnamed(app policy.App, mounts int) string {
	stored, _ := st.Watched(app)
	return appdata.WhyNotUnnamed(stored.Record, st.Self, mounts)
}

// forget empties the record of an app that no longer has data. If the key returns later, the record would be outdated.
func (st *Stamper) forget(s run.Start) {
	if stored, err := st.Watched(s.App); err == nil && s.Session != "" && (len(stored.Dirs) > 0 || stored.Accepted != "") {
		go func() { _, _ = st.write(context.Background(), appdata.Record{App: s.App}, stored.Rev) }()
	}
}

// KeepIdle stamps the directories of a job between its runs, if that is due. Otherwise each run would
// leave all copies behind by the whole pause. Call it only on the job's owner.
func (st *Stamper) KeepIdle(ctx context.Context, app policy.App, dirs []Dir) {
	if found, ok := st.owners.Load(app); ok && !found.(*owner).runs.Load() {
		o := found.(*owner)
		_ = o.inTurn(ctx, func(ctx context.Context) error {
			if time.Since(o.began) > provenAfter {
				o.keepStart()
			}
			before := o.lastingTrouble()
			if o.noteLack(ctx, dirs); o.lastingTrouble() != before {
				o.Remark(app, o.lastingTrouble())
			}
			return o.refresh(ctx, dirs, idle)
		})
	}
}

// forgetLack withdraws the remark about a directory that the last run of a job has not created. Call it when the job has left
// this node, or has new settings.
func (st *Stamper) forgetLack(app policy.App) {
	if found, ok := st.owners.Load(app); ok && found.(*owner).lacks.Swap(nil) != nil {
		st.Remark(app, "")
	}
}

// Watched returns the app's record as the node has seen it last.
func (st *Stamper) Watched(app policy.App) (appdata.Stored, error) {
	store, err := st.Open()
	if err != nil {
		return appdata.Stored{}, err
	}
	return store.WatchedStamps(app)
}

// Look judges the directories without a change. Get the record first: a directory that all nodes share is never behind it.
// Look may hang.
func (st *Stamper) Look(ctx context.Context, r appdata.Record, dirs []Dir) appdata.Report {
	report, _ := st.look(ctx, r, dirs)
	return report
}

// lookAsStandby is like Look, for the directories on which the app would start.
func (st *Stamper) lookAsStandby(ctx context.Context, app policy.App, r appdata.Record, dirs []Dir) appdata.Report {
	report, found := st.look(ctx, r, dirs)
	st.rememberLook(app, look{r, found, interval(dirs)})
	return report
}

func (st *Stamper) look(ctx context.Context, r appdata.Record, dirs []Dir) (_ appdata.Report, found []appdata.Found) {
	for _, d := range dirs {
		o := st.openAsRecorded(ctx, r, d)
		if o.close(); !o.late {
			found = append(found, o.Found)
		}
	}
	st.doubtOriginals(r, found)
	report := appdata.Judge(r, st.Self, found)
	if report.Lag > 0 {
		st.behind.Store(r.App, lastAge(r))
	}
	report.IsCopy = report.IsCopy && len(found) == len(dirs)
	return report, found
}

// CheckChange returns why a start on these directories would be refused. The owner asks before a reload stops the app. CheckChange may hang.
func (st *Stamper) CheckChange(ctx context.Context, app policy.App, dirs []Dir) error {
	stored, err := st.Watched(app)
	if err != nil {
		return nil // the start has the last word
	}
	report := st.Look(ctx, stored.Record, dirs)
	if report.State != appdata.Unfit {
		return nil
	} else if report.Fault != fault.WrongData {
		return errors.New(report.Problem)
	}
	return fmt.Errorf("%s. If the new directory replaces another one, put the app's data and the file %s there first", report.Problem, FileName(app))
}

// IsLastOwner reports whether the record names this node and no other, as far as this node has seen it.
func (st *Stamper) IsLastOwner(app policy.App) bool {
	stored, err := st.Watched(app)
	for _, e := range stored.Dirs {
		if e.Node != st.Self {
			return false
		}
	}
	return err == nil && len(stored.Dirs) > 0
}

// WhyNotAccept returns what would keep the app from starting on these directories even after Accept, or "". It may hang.
func (st *Stamper) WhyNotAccept(ctx context.Context, app policy.App, dirs []Dir) string {
	return st.Look(ctx, appdata.Record{App: app, Accepted: st.Self}, dirs).Problem
}

// Accept lets the app's next start use the data of this node, and no other.
func (st *Stamper) Accept(ctx context.Context, app policy.App) error {
	stored, err := st.read(ctx, app)
	if err == nil {
		stored.Accepted = st.Self
		_, err = st.write(ctx, stored.Record, stored.Rev)
	}
	return err
}

// errStore is wrapped if a request may succeed when it is repeated.
var errStore = errors.New("the store has not taken the stamp")

func (st *Stamper) read(ctx context.Context, app policy.App) (stored appdata.Stored, err error) {
	err = st.ask(ctx, func(ctx context.Context, s Store) (err error) {
		stored, err = s.ReadStamps(ctx, app)
		return err
	})
	return stored, err
}

func (st *Stamper) write(ctx context.Context, r appdata.Record, expect policy.Revision) (rev policy.Revision, err error) {
	err = st.ask(ctx, func(ctx context.Context, s Store) (err error) {
		if rev, err = s.WriteStamps(ctx, r, expect); rev == 0 && err == nil {
			return errors.New("another node has changed the record")
		}
		return err
	})
	return rev, err
}

func (st *Stamper) ask(ctx context.Context, request func(context.Context, Store) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	store, err := st.Open()
	if err == nil {
		err = request(ctx, store)
	}
	if err != nil && !errors.Is(err, kv.ErrNewer) {
		return fmt.Errorf("%w: %w", errStore, err)
	}
	return err
}
