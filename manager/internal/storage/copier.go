package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
)

// Copier begins the copies of one app, keeps them away from its starts, and reports on them.
type Copier struct {
	node    *Copies
	app     policy.App
	log     *slog.Logger
	keeper  *dircopy.Keeper
	limiter *rate.Limiter // for all standbys together
	changed chan struct{} // wakes the watch

	steering atomic.Pointer[appdata.Steering] // never nil

	turn      chan struct{} // has a value while somebody uses the keeper. A start takes it too, so it never meets a commit
	replacing sync.Mutex    // keeps a look away from a commit
	recovered atomic.Bool   // no commit is half done

	packagesWait appdata.PackagesWait // the turn guards these two
	isPackaged   *bool                // nil: nobody has asked since the package manager has begun

	first firstLook

	freshUntil  atomic.Pointer[time.Time] // when the app has first started, if this node had only a fresh package then
	commitBegan atomic.Pointer[time.Time] // nil: none is under way
	lastLook    atomic.Pointer[appdata.Report]

	mu       sync.Mutex
	data     Data
	schedule appdata.Schedule
	deferral appdata.Deferral
	attempt  *attempt       // nil: none is under way. Only its conclude removes it, so there is never a second one
	stuck    error          // why the last recovery has failed
	holds    map[*hold]bool // the instances that may use the directories. While there is one, no attempt touches them
	made     policy.Time    // changes with each commit, so that a Look follows
	database appdata.Database
	searched bool      // database describes what the directories have now
	found    databases // as the holder
	instants instants
	blur     string // see appdata.CopyReport
	tight    string // the same
	pause    policy.Duration
}

// hold is an instance that may use the directories.
type hold struct {
	user   policy.App
	writer Writer // nil: it has no processes
}

func (c *Copier) configure(d Data) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d.Every == 0 && c.attempt != nil {
		c.attempt.cancel()
	}
	if d.Every == 0 && c.data.Every > 0 {
		go c.dropSpares()
	}
	c.data = d
	setBandwidth(c.limiter, d.Bandwidth)
}

func (c *Copier) dropSpares() {
	life := c.node.life
	if err := c.inTurn(life, func() error { return c.keeper.DropSpares(life) }); err != nil && life.Err() == nil {
		c.log.Warn("the node can't remove the work files of the copies", "cause", err)
	}
}

func (c *Copier) present() Data {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.data
}

func (c *Copier) wake() { async.Offer(c.changed, struct{}{}) }

func (c *Copier) standby(r appdata.Record, own appdata.Report) appdata.Standby {
	c.mu.Lock()
	defer c.mu.Unlock()
	return appdata.Standby{Steering: *c.steering.Load(), Record: r, Own: own, Every: c.data.Every, InUse: len(c.holds) > 0}
}

// copyIfDue begins a copy if one is due, and returns how long to wait for the next one. The report is that of the last Look.
func (c *Copier) copyIfDue(r appdata.Record, own appdata.Report) time.Duration {
	standby := c.standby(r, own)
	if standby.Every == 0 {
		return appdata.Never
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	standby.InUse = len(c.holds) > 0 // a start may have come since
	source, now := standby.Source(), c.node.now()
	if c.attempt != nil {
		if c.schedule.IsOutdated(source) {
			c.attempt.cancel()
		}
		return appdata.Never // its end wakes the watch
	}
	deferred := c.deferral.Until(now, source, c.node.lastRound())
	if due := max(c.schedule.DueAt(source), deferred); now < due && !c.instants.hurried {
		return due - now
	}
	c.instants.hurried = false
	c.schedule.Begin(now, source)
	ctx, cancel := context.WithCancel(c.node.life)
	c.attempt = &attempt{Copier: c, data: c.data, source: source, began: now, runsHere: standby.InUse, cancel: cancel, shownAt: time.Now()}
	go c.attempt.run(ctx)
	return appdata.Never
}

// conclude notes the result of an attempt.
func (c *Copier) conclude(ctx context.Context, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.wake()
	now := c.node.now()
	before := c.schedule.Fill(now, appdata.CopyReport{})
	c.attempt = nil
	c.instants.musters = false
	if err != nil {
		c.log.Debug("a copy of the data has failed", "cause", err)
	}
	if err == nil || ctx.Err() == nil { // an attempt that was broken off has no result
		c.schedule.End(now, err, failureOf(err))
	}
	if after := c.schedule.Fill(now, appdata.CopyReport{}); after.Failure != "" && after.Failure != before.Failure {
		c.log.Warn("the node can't copy the app's data", "cause", err)
	}
}

func failureOf(err error) appdata.Failure {
	switch {
	case errors.Is(err, dircopy.ErrNoRsync):
		return appdata.NoRsync
	case errors.Is(err, dircopy.ErrFull):
		return appdata.Full
	}
	return appdata.FailureOf(err)
}

// Report does no I/O. Call it before you get the record for Look, so that a round is never reported before its result.
func (c *Copier) Report() appdata.CopyReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.data.Every == 0 {
		return appdata.CopyReport{}
	}
	r := appdata.CopyReport{}
	if c.attempt != nil {
		r = c.attempt.progress()
	}
	r.Every, r.Made = policy.Duration(c.data.Every), c.made
	r.Blur, r.Pause = c.blur, c.pause
	r.Tight = c.tight
	r = c.caution().Fill(r) // Look fills that in again, when it knows whether the copy is an instant
	return c.schedule.Fill(c.node.now(), r)
}

// caution needs the lock.
func (c *Copier) caution() appdata.Caution {
	return appdata.Caution{
		Database: c.database, Searched: c.searched,
		Waits: c.data.Databases == config.DatabaseCopiesWait, Uses: c.data.Databases == config.DatabaseCopiesUse,
	}
}

// Look calls judge() between commits, and adds the result of Report. It may hang.
func (c *Copier) Look(ctx context.Context, copied appdata.CopyReport, judge func() appdata.Report) appdata.Report {
	if last := c.lastLook.Load(); last != nil && c.isCommitting() { // a node that seems to hang would drop out of a move
		return *last
	}
	err := c.recover(ctx)
	c.replacing.Lock()
	r := judge()
	c.mu.Lock()
	caution := c.caution() // of the same copy
	c.mu.Unlock()
	c.replacing.Unlock()
	if err != nil { // a new copy from the holder repairs that
		r = appdata.Report{State: appdata.Unfit, Holder: r.Holder, Problem: "can't finish a copy of the data: " + appdata.Shorten(err.Error())}
	}
	r = appdata.WithCopy(r, copied, caution)
	if r.Holds {
		c.mu.Lock()
		c.searched = false // the app may create a database
		c.blur, c.pause = "", 0
		c.tight = ""
		c.mu.Unlock()
	}
	if r.Copy.Every > 0 {
		if err := dircopy.Check(); err != nil {
			r.Copy.Failure, r.Copy.Error = appdata.NoRsync, err.Error()
		}
	}
	r.Copy = r.Copy.WithAsides(c.node.asidesOf(c.app))
	c.lastLook.Store(&r)
	return r
}

// replace calls commit() while no Look judges the directories.
func (c *Copier) replace(commit func() error) error {
	c.commitBegan.Store(new(time.Now()))
	defer c.commitBegan.Store(nil)
	c.replacing.Lock()
	defer c.replacing.Unlock()
	return commit()
}

// commitMax is how long a commit of many files may take before its disk counts as hanging.
const commitMax = 2 * time.Minute

func (c *Copier) isCommitting() bool {
	began := c.commitBegan.Load()
	return began != nil && time.Since(*began) < commitMax
}

func (c *Copier) recover(ctx context.Context) error {
	if c.recovered.Load() {
		return nil
	}
	c.mu.Lock()
	stuck, isCopying := c.stuck, c.attempt != nil
	c.mu.Unlock()
	if stuck != nil && isCopying { // the turn may be long in coming
		return stuck
	}
	return c.inTurn(ctx, func() error {
		err := c.keeper.Recover()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.stuck = err
		c.recovered.Store(err == nil)
		return err
	})
}

// inTurn calls work() after all earlier work. It returns when ctx ends, also if a disk hangs.
func (c *Copier) inTurn(ctx context.Context, work func() error) error {
	if !async.Send(ctx, c.turn, struct{}{}) {
		return context.Cause(ctx)
	}
	var err error
	done := async.Go(func() {
		defer func() { <-c.turn }()
		err = work()
	})
	if !async.Receive(ctx, done) {
		return context.Cause(ctx)
	}
	return err
}

// Hold makes the directories ready for the start of an app in the group, and keeps all copies out of them until release is called.
// The caller must call release also after an error.
func (c *Copier) Hold(ctx context.Context, user policy.App, w Writer) (release func(), _ error) {
	h := &hold{user, w}
	defer c.tellCamera()
	c.mu.Lock()
	c.holds[h] = true
	if c.attempt != nil {
		c.attempt.cancel()
	}
	c.mu.Unlock()
	started := c.node.Stamps.now() // the clock of the stamps, which nobody can set
	release = sync.OnceFunc(func() {
		c.node.noteEnd(user, c.present().Group, w)
		if data := c.present(); user != c.app && data.Every > 0 {
			c.touch(data.Dirs, started)
		}
		c.mu.Lock()
		delete(c.holds, h)
		c.mu.Unlock()
		c.tellCamera()
		c.wake()
	})
	err := c.inTurn(ctx, func() error { return c.keeper.Settle(ctx) })
	if errors.Is(err, dircopy.ErrUnsettled) {
		c.log.Warn("a later copy may set files aside without need", "cause", err)
	} else if err != nil {
		return release, fmt.Errorf("%w: can't finish a copy: %w", appdata.ErrRefused, err)
	}
	return release, nil
}

const (
	touchMax   = 100 * time.Millisecond // keeps a disk that hangs from delaying the end of an instance
	touchesMax = 5 * time.Second        // the same for the end of the node
)

// touch may go on after it has returned. It has the turn, so the next copy to this node waits for it.
func (c *Copier) touch(dirs []Dir, started policy.Time) {
	ended := time.Now()
	ctx := context.WithoutCancel(c.node.life)
	c.node.touches.Add(1)
	done := async.Go(func() {
		defer c.node.touches.Add(-1)
		c.turn <- struct{}{}
		defer func() { <-c.turn }()
		c.node.Stamps.Touch(ctx, c.app, dirs, started, ended)
	})
	async.ReceiveWithin(ctx, done, touchMax)
}

func (c *Copier) tellCamera() {
	if group := c.present().Group; len(group) > 0 {
		c.node.cameraOf(group).MembersChanged(c.isHeld())
	}
}
