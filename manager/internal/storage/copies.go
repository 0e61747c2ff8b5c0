package storage

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/ownsocket"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/manager/internal/storage/stream"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// Data is what this node's own file says about the data of an app.
type Data struct {
	Dirs      []Dir
	Paths     []string // those of the Dirs that are no volumes
	IsJob     bool
	Every     time.Duration // 0: regent keeps no copies
	Bandwidth int64         // in bytes per second; 0: no limit
	Except    appdata.Except
	Databases config.DatabaseCopies

	Group     []policy.App  // the apps whose data is in one instant, in the same order for each of them. With Every, it has this one
	PauseMax  time.Duration // for the whole group; 0: no instants
	InProcess bool          // a member of the group is written in Go

	HasPackagedUnit bool // see trap.OriginOf

	KeepsNumbers func(context.Context) (bool, error) // do the owners of files keep their numbers, not their names?

	HasProject  bool                        // one of the Paths has the files that describe the volumes
	MakeVolumes func(context.Context) error // creates those that are missing
	Check       func(path string) error     // refuses a directory that must not be copied
}

// StreamSettings say how a node reaches the others.
type StreamSettings = stream.Settings

// CopiesSettings are what Copies need from their node. All fields are required.
type CopiesSettings struct {
	Self    node.Name
	Dir     string // for the state of the copies
	Vault   string // for the files that are set aside, if they are on its file system
	Stamps  *Stamper
	Checked func(policy.App, appdata.Report) // tells the state machine
	Stream  func() StreamSettings            // called only when the node is connected
	Paused  func(policy.App, time.Duration)  // is told of each pause, with the first app of the group
	Log     *slog.Logger

	// These are for backups and restores.
	Cluster  string
	Together func(policy.App) []policy.App           // the app's group by this node's file, or nothing if it has none
	Mounts   func() []string                         // the paths of all apps' disks
	Accept   func(context.Context, policy.App) error // does what "regent accept" does, or refuses
}

// Copies has the copies of one node. Its methods may be called from any goroutine.
type Copies struct {
	CopiesSettings
	life context.Context // outlasts the order to stop, because a shutdown is a planned move
	end  context.CancelFunc
	born time.Time

	packages packages
	touches  atomic.Int64 // that are under way

	rounds     atomic.Int64 // how many apps have one
	roundEnded atomic.Int64 // a time.Duration

	reloaded chan struct{}

	asides     *dircopy.Asides
	asidesTurn chan struct{} // has a value while somebody uses them
	setAside   chan struct{} // a commit has begun to set files aside
	lastAsides atomic.Pointer[[]appdata.Aside]

	mu       sync.Mutex
	apps     map[policy.App]*Copier         // none is ever removed, so its holds outlast a reload
	cameras  map[policy.App]*dircopy.Camera // by the first app of a group
	endpoint *stream.Endpoint               // nil until an app has the key
	unlisten func()                         // ends the socket for commands

	fragileMu sync.Mutex
	fragile   map[policy.App]fragility
}

// NewCopies does no I/O.
func NewCopies(s CopiesSettings) *Copies {
	c := &Copies{CopiesSettings: s, born: time.Now(), apps: map[policy.App]*Copier{}, reloaded: make(chan struct{}, 1)}
	c.packages = machinePackages
	c.asides = dircopy.NewAsides(s.Dir, s.Vault)
	c.asidesTurn, c.setAside = make(chan struct{}, 1), make(chan struct{}, 1)
	c.cameras = map[policy.App]*dircopy.Camera{}
	c.fragile = map[policy.App]fragility{}
	c.unlisten = func() {}
	c.life, c.end = context.WithCancel(context.Background())
	return c
}

// Close breaks off all copies.
func (c *Copies) Close() {
	c.end()
	c.mu.Lock()
	endpoint, cameras := c.endpoint, maps.Clone(c.cameras)
	c.unlisten()
	c.mu.Unlock()
	c.awaitTouches()
	if endpoint != nil {
		endpoint.Close()
	}
	for _, camera := range cameras { // a disk may hang. Then the next run removes the shadow
		async.ReceiveWithin(context.Background(), async.Go(camera.Close), time.Second)
	}
}

// awaitTouches lets the last members of the groups finish their stamps. See Copier.touch.
func (c *Copies) awaitTouches() {
	ctx, cancel := context.WithTimeout(context.Background(), touchesMax)
	defer cancel()
	for c.touches.Load() > 0 && async.Sleep(ctx, leaseEvery) {
	}
}

// Of returns the part for one app.
func (c *Copies) Of(app policy.App) *Copier {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.apps[app] == nil {
		c.apps[app] = &Copier{
			node: c, app: app, log: c.Log.With("app", string(app)), turn: make(chan struct{}, 1), changed: make(chan struct{}, 1),
			keeper:  dircopy.NewKeeper(app, filepath.Join(c.Dir, node.Token(string(app)))),
			holds:   map[*hold]bool{},
			limiter: rate.NewLimiter(rate.Inf, 0),
		}
		c.apps[app].keeper.OnAside = func() { async.Offer(c.setAside, struct{}{}) }
		c.apps[app].steering.Store(&appdata.Steering{})
	}
	return c.apps[app]
}

// configure takes the apps with data from a new configuration.
func (c *Copies) configure(all map[policy.App]Data) {
	for app := range all {
		c.Of(app)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for app, copier := range c.apps {
		copier.configure(all[app])
		if all[app].Every == 0 {
			continue
		}
		if err := c.listen(); err != nil {
			c.Log.Warn("the node can't serve copies of data", "cause", err)
		}
	}
}

// listen needs the lock.
func (c *Copies) listen() (err error) {
	if c.endpoint != nil || c.life.Err() != nil {
		return c.life.Err()
	}
	if c.endpoint, err = stream.Listen(c.Stream(), c.serve); err != nil {
		return err
	}
	if c.unlisten, err = ownsocket.Listen(socketPrefix(c.Cluster), c.serveCommand); err != nil {
		c.Log.Warn("regent backup --app can't reach this node", "cause", err) // the copies work all the same
	}
	return nil
}

func (c *Copies) dial(ctx context.Context, to node.Name) (net.Conn, error) {
	c.mu.Lock()
	err := c.listen()
	endpoint := c.endpoint
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return endpoint.Dial(ctx, to)
}

func (c *Copies) now() time.Duration { return time.Since(c.born) }

// CheckRsync returns why this machine can't copy any data.
func CheckRsync() error { return dircopy.Check() }
