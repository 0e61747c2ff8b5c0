package dircopy

// Which instant does a standby get, and how long does its shadow last?

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/instants"
)

const (
	// readersWait is how long a new instant waits for the standbys that read the last one. Then it gets a shadow of its own.
	readersWait = 10 * time.Second
	pollEvery   = 10 * time.Millisecond
)

// instant is the list of all files at one moment. Its busy files are in a shadow. The others are still in the data,
// unless they have changed since.
type instant struct {
	Verdict
	began   time.Time // of the take, or of the pass that has succeeded
	epoch   int64
	every   time.Duration
	shadows *shadows
	lists   map[string]*listing // by the path of the source
}

type listing struct {
	entries []byte // encoded
	topTime int64
	inode   int64
	except  appdata.Except
}

// Camera takes the instants of one group. Its methods may be called from any goroutine.
type Camera struct {
	CameraSettings
	born    time.Time
	steps   atomic.Int64 // grows while a take makes progress
	epoch   atomic.Int64 // an instant of an earlier one is not shared
	idle    atomic.Bool  // no member of the group runs
	isReset atomic.Bool  // the next take forgets its waits

	onStep func() // for tests; it is called for each file and each piece that a take reads

	turn        chan struct{} // has a value while somebody uses the next fields
	latest      *instant      // it may be a failure
	shadows     *shadows
	pauses      appdata.Pauses
	allowed     appdata.Allowance // as the last take that needed a pause has found it
	lastPause   time.Duration
	serial      int                 // of the latest pass of any take
	speed       float64             // of reading a busy file, in bytes per second
	tooLarge    map[inodeOf]backoff // the files that have lately changed faster than a pause could read them
	scatteredAt time.Time           // when a change last escaped a pause
	vain        vain                // of the last pause, unless it gave an instant
	wasRestless bool                // the last take has needed a pause, or has failed
	nextHope    time.Time           // see instants.HopeRest
	sampledAt   time.Time           // see sampleSpeed

	memo memo

	mu    sync.Mutex
	moved []movedFile
}

type backoff struct {
	until time.Time
	wait  time.Duration
}

type inodeOf struct {
	source string
	inode  int64
}

// movedFile has changed between an instant and its transfer.
type movedFile struct {
	inodeOf
	path string
}

// NewCamera does no I/O.
func NewCamera(s CameraSettings) *Camera {
	const usualSpeed = 1.5e9
	return &Camera{CameraSettings: s, born: time.Now(), turn: make(chan struct{}, 1), speed: usualSpeed, tooLarge: map[inodeOf]backoff{}}
}

// MembersChanged says that a member of the group has started or ended. If none runs, the shadow goes soon.
func (c *Camera) MembersChanged(anyRuns bool) {
	c.epoch.Add(1)
	c.idle.Store(!anyRuns)
}

// Reset lets the next take try a pause, whatever has become of the last one.
func (c *Camera) Reset() {
	c.isReset.Store(true)
	c.epoch.Add(1)
}

// get returns a new or a shared instant. Call its release.
func (c *Camera) get(t *talk, wish Wish) (*instant, error) {
	asked := time.Now()
	if err := c.awaitTurn(t); err != nil {
		return nil, err
	}
	// A take without enough time would fail, and the standbys would share that failure.
	for wish.Waits && !c.latest.fulfills(wish, asked, c.epoch.Load()) && c.pauses.IsSpent(time.Since(c.born), c.allowed) {
		<-c.turn
		_ = t.advance() // the sleep fails too
		if !async.Sleep(t.ctx, 10*pollEvery) {
			return nil, context.Cause(t.ctx)
		}
		if err := c.awaitTurn(t); err != nil {
			return nil, err
		}
	}
	defer func() { <-c.turn }()
	if !c.latest.fulfills(wish, asked, c.epoch.Load()) {
		next := c.takeNew(t)
		if t.ctx.Err() != nil {
			return nil, context.Cause(t.ctx)
		}
		c.latest = next
	}
	shared := *c.latest
	shared.Pause = policy.Duration(c.lastPause)
	if shared.At != 0 {
		shared.Age = policy.Duration(max(asked.Sub(shared.began), 0))
		shared.shadows.users.Add(1)
	}
	return &shared, nil
}

// awaitTurn counts the progress of another take as that of t.
func (c *Camera) awaitTurn(t *talk) error {
	for last := c.steps.Load(); !c.tryTurn(); {
		if !async.Sleep(t.ctx, pollEvery) {
			return context.Cause(t.ctx)
		}
		if now := c.steps.Load(); now != last {
			last = now
			_ = t.advance() // the next sleep fails too
		}
	}
	return nil
}

func (c *Camera) tryTurn() bool {
	select {
	case c.turn <- struct{}{}:
		return true
	default:
		return false
	}
}

func (i *instant) fulfills(wish Wish, asked time.Time, epoch int64) bool {
	if i == nil || i.epoch != epoch {
		return false
	}
	return instants.Last{At: i.At, Age: asked.Sub(i.began), Every: i.every}.Fulfills(wish.After, time.Duration(wish.Within))
}

func (i *instant) release() {
	if i != nil && i.At != 0 {
		i.shadows.release()
	}
}

// takeNew needs the turn.
func (c *Camera) takeNew(t *talk) *instant {
	c.latest = nil // the take changes its shadow
	c.idle.Store(false)
	if c.isReset.Swap(false) {
		c.pauses.Reset()
		c.nextHope = time.Time{}
		clear(c.tooLarge)
	}
	result := &instant{began: time.Now(), epoch: c.epoch.Load()}
	advance := func() error {
		c.steps.Add(1)
		if c.onStep != nil {
			c.onStep()
		}
		return t.advance()
	}
	scene, err := c.Scene(t.ctx)
	if err == nil {
		result.every = scene.Every
		err = c.prepareShadows(t.ctx, scene, advance)
	}
	if err == nil {
		result.shadows = c.shadows
		err = (&take{Camera: c, scene: scene, ctx: t.ctx, advance: advance, search: t.search, reader: &t.reader}).run(result)
		c.shadows.expires = time.Now().Add(instants.Retention(scene.Every))
	}
	if err != nil {
		result.Verdict = Verdict{Why: err.Error()}
	}
	return result
}

// prepareShadows leaves shadows that nobody reads.
func (c *Camera) prepareShadows(ctx context.Context, scene Scene, advance func() error) error {
	last := c.shadows
	for began := time.Now(); c.shadows != nil && c.shadows.users.Load() > 1; async.Sleep(ctx, pollEvery) {
		if err := advance(); err != nil {
			return err
		}
		if time.Since(began) > min(scene.Every, readersWait) {
			c.dropShadows()
		}
	}
	if c.shadows != nil && !c.shadows.fit(scene) {
		c.dropShadows()
	}
	if c.shadows == nil {
		c.shadows = newShadows(c.Dir, scene, last)
		go c.guard(c.shadows)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, file := range c.moved {
		if s := c.shadows.of[file.source]; s != nil {
			s.spoilers[file.inode] = spoiler{file.path, time.Now()}
			s.spoiledAt = time.Now()
		}
	}
	c.moved = nil
	return nil
}

// dropShadows needs the turn. The files go when the last standby has read them.
func (c *Camera) dropShadows() {
	c.shadows.release()
	c.shadows, c.latest = nil, nil
}

// guard removes shadows that nobody needs, or whose room the app may need. A take looks at the room itself.
func (c *Camera) guard(s *shadows) {
	const often, seldom = 250 * time.Millisecond, 2 * time.Second
	for pause := often; !async.ReceiveWithin(context.Background(), s.gone, pause); {
		c.turn <- struct{}{}
		hasYielded, takesRoom := s.yieldRoom()
		if c.shadows == s && (hasYielded || c.idle.Load() || time.Now().After(s.expires)) {
			c.dropShadows()
		}
		<-c.turn
		pause = seldom
		if takesRoom {
			pause = often
		}
	}
}

// Close removes the shadows that no standby reads. It waits for a take.
func (c *Camera) Close() {
	c.memo.clear()
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if c.shadows != nil {
		c.dropShadows()
	}
}

// noteMoved lets the next instant keep a file in the shadow.
func (c *Camera) noteMoved(file movedFile) {
	const movedMax = 10_000
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.moved) < movedMax {
		c.moved = append(c.moved, file)
	}
}
