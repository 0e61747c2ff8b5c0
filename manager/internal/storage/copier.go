package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/manager/internal/storage/internal/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
)

// Copier begins the copies of one app, keeps them away from its starts, and reports on them.
type Copier struct {
	node    *Copies
	app     policy.App
	log     *slog.Logger
	keeper  *dircopy.Keeper
	limiter *rate.Limiter // for all standbys together
	changed chan struct{}

	turn      chan struct{} // has a value while somebody uses the keeper
	replacing sync.Mutex    // keeps a look away from a commit
	recovered atomic.Bool   // no commit is half done

	commitBegan atomic.Pointer[time.Time] // nil: none is under way
	lastLook    atomic.Pointer[appdata.Report]

	mu       sync.Mutex
	data     Data
	schedule appdata.Schedule
	attempt  *attempt // nil: none is under way
	stuck    error    // why the last recovery has failed
	holds    int
	made     policy.Time // changes with each commit, so that a Look follows
	database appdata.Database
	searched bool // database describes what the directories have now
}

func (c *Copier) configure(d Data) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.data = d
	if d.Every == 0 && c.attempt != nil {
		c.attempt.cancel()
	}
	setBandwidth(c.limiter, d.Bandwidth)
}

func (c *Copier) present() Data {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.data
}

// Wake has a value when Report or Steer should be called. Others may send to it too.
func (c *Copier) Wake() chan struct{} { return c.changed }

func (c *Copier) wake() { async.Offer(c.changed, struct{}{}) }

// source describes what this node would copy now.
func (c *Copier) source(r appdata.Record, own appdata.Report) appdata.Source {
	st, holder := c.node.Status(), own.Holder
	s := appdata.Source{Every: c.present().Every, Round: appIn(st, c.app).CopyRound, Unfit: own.State == appdata.Unfit}
	for _, worse := range slices.Backward(appIn(st, c.app).Candidates) {
		if worse.Node == c.node.Self {
			break
		}
		s.Trails = s.Trails || own.Incomplete && worse.Node != holder && worse.Copy.Made > own.Copy.Made
	}
	for _, e := range r.Dirs {
		s.Since, s.Final = max(s.Since, e.Since), max(s.Final, e.Final)
	}
	mayAnswer := func(n status.Node) bool {
		return n.Name == holder && (n.State == status.NodeUp || n.State == status.NodeSuspect)
	}
	if holder != c.node.Self && s.Since != 0 && r.Accepted == "" && slices.ContainsFunc(st.Nodes, mayAnswer) {
		s.Holder = holder
	}
	return s
}

// Steer begins a copy if one is due. The report is that of the last Look. Call it at least once a second.
func (c *Copier) Steer(r appdata.Record, own appdata.Report) {
	if c.present().Every == 0 {
		return
	}
	source := c.source(r, own)
	c.mu.Lock()
	defer c.mu.Unlock()
	if a := c.attempt; a != nil {
		if c.schedule.IsOutdated(source) || source.Holder != a.source.Holder {
			a.cancel()
		}
		return
	}
	if c.holds > 0 {
		source.Holder = ""
	}
	if now := c.node.now(); now >= c.schedule.DueAt(source) {
		c.schedule.Begin(now, source)
		ctx, cancel := context.WithCancel(c.node.life)
		c.attempt = &attempt{Copier: c, data: c.data, source: source, runsHere: c.holds > 0, cancel: cancel, shownAt: time.Now()}
		go c.attempt.run(ctx)
	}
}

// errOvertaken ends an attempt without a result.
var errOvertaken = errors.New("the data has another holder")

// conclude notes the result of an attempt.
func (c *Copier) conclude(ctx context.Context, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.wake()
	now := c.node.now()
	before := c.schedule.Fill(now, appdata.CopyReport{})
	c.attempt = nil
	switch {
	case err == nil:
		c.schedule.Succeeded(now)
	case ctx.Err() == nil && !errors.Is(err, errOvertaken):
		c.log.Debug("a copy of the data has failed", "cause", err)
		c.schedule.Failed(now, failureOf(err), shorten(err.Error()))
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
	case errors.Is(err, appdata.ErrShared):
		return appdata.Shared
	}
	return appdata.Failed
}

// shorten fits a text into the heartbeats. It may quote the names of files. The cause and the way out are at its end.
func shorten(text string) string {
	const head, tail, gap = 150, 247, "…"
	text = status.OneLine(text)
	if len(text) <= head+len(gap)+tail {
		return text
	}
	return strings.ToValidUTF8(text[:head]+gap+text[len(text)-tail:], "")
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
	hasDatabase := c.database != appdata.Database{}
	r.Every, r.Database = policy.Duration(c.data.Every), c.database
	r.Made = c.made
	r.Undecided = hasDatabase && c.data.Databases == ""
	r.Waits = (hasDatabase || !c.searched) && c.data.Databases != config.DatabaseCopiesUse
	return c.schedule.Fill(c.node.now(), r)
}

// Look calls judge() between commits, and adds the result of Report. It may hang.
func (c *Copier) Look(ctx context.Context, copied appdata.CopyReport, judge func() appdata.Report) appdata.Report {
	if last := c.lastLook.Load(); last != nil && c.isCommitting() { // a node that seems to hang would drop out of a move
		return *last
	}
	err := c.recover(ctx)
	c.replacing.Lock()
	r := judge()
	c.replacing.Unlock()
	if err != nil { // a new copy from the holder repairs that
		r = appdata.Report{State: appdata.Unfit, Holder: r.Holder, Problem: "can't finish a copy of the data: " + shorten(err.Error())}
	}
	if r.Holds {
		copied = appdata.CopyReport{Every: copied.Every, Round: copied.Round}
		c.mu.Lock()
		c.searched = false // the app may create a database
		c.mu.Unlock()
	} else {
		copied.Made = r.Copy.Made
	}
	if copied.Every > 0 {
		if err := dircopy.Check(); err != nil {
			copied.Failure, copied.Error = appdata.NoRsync, err.Error()
		}
	}
	if aside := c.keeper.Aside(); len(aside) > 0 {
		copied.Aside, copied.AsideCount = aside[0], len(aside)
	}
	r.Copy = copied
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
func (c *Copier) Hold(ctx context.Context, user policy.App) (release func(), _ error) {
	c.mu.Lock()
	c.holds++
	if c.attempt != nil {
		c.attempt.cancel()
	}
	c.mu.Unlock()
	started := policy.TimeOf(time.Now())
	release = sync.OnceFunc(func() {
		if user != c.app {
			c.node.Stamps.Touch(c.node.life, c.app, c.present().Dirs, started)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.holds--
	})
	if err := c.inTurn(ctx, func() error { return c.keeper.Settle(ctx) }); err != nil {
		return release, fmt.Errorf("%w: can't finish a copy: %w", appdata.ErrRefused, err)
	}
	return release, nil
}
