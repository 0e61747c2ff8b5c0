package standbys

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// Does this node have the settings of an app's owner? Each node writes its fingerprints into the app's record when they change.
// So the heartbeats stay small, and the baseline outlasts restarts and lost owners.

const (
	settingsEvery = 10 * time.Second
	secondLook    = 3 * time.Second // after a start, while systemd still knows when that was
)

// settingsWatch is what a node keeps about one app from one round to the next.
type settingsWatch struct {
	config  *config.Config
	epoch   policy.Epoch // of the last instance that has run
	next    time.Time    // of the next look
	looking <-chan struct{}
	verdict standby.Verdict
}

// SteerSettings takes that action of the state machine. It does not block.
func (s *Standbys) SteerSettings(action machine.SteerSettings) {
	s.steered.Store(action.App, action.Steering)
}

// steering returns false unless this node compares the app's settings.
func (s *Standbys) steering(c *config.Config, app policy.App) (standby.Steering, bool) {
	found, _ := s.steered.Load(app)
	steering, _ := found.(standby.Steering)
	_, configured := c.App(app) // the state machine says nothing more about an app that it has forgotten
	return steering, configured && len(steering.Nodes) > 0
}

// WatchSettings reports the settings of units and projects, and tells the state machine whether they are the owner's, until ctx ends.
func (s *Standbys) WatchSettings(ctx context.Context) {
	watches := map[policy.App]*settingsWatch{}
	for async.Sleep(ctx, async.UntilBeat(time.Second)) {
		c, kept := s.Agent.Config(), map[policy.App]*settingsWatch{}
		for name := range s.steered.Range {
			app := name.(policy.App)
			steering, compares := s.steering(c, app)
			if !compares {
				continue
			}
			w := watches[app]
			if w == nil {
				w = &settingsWatch{}
			}
			kept[app] = w
			s.lookIfDue(ctx, w, c, app, steering.Epoch)
			if w.verdict.Judge(s.settings(app), s.Self, steering.Owner, steering.VersionOf) {
				s.Agent.Post(machine.SettingsCompared{App: app, Differs: w.verdict.IsStale()})
			}
		}
		for app, w := range watches {
			if kept[app] == nil && w.verdict.IsStale() {
				s.Agent.Post(machine.SettingsCompared{App: app})
			}
		}
		watches = kept
	}
}

// lookIfDue does not wait for the look, because a disk may hang.
func (s *Standbys) lookIfDue(ctx context.Context, w *settingsWatch, c *config.Config, app policy.App, running policy.Epoch) {
	if w.looking != nil && !async.Closed(w.looking) {
		return
	}
	isNew := w.config != c
	hasStarted := running != 0 && running != w.epoch
	switch {
	case isNew || hasStarted:
		w.next = time.Now().Add(secondLook)
	case time.Now().Before(w.next):
		return
	default:
		w.next = time.Now().Add(async.UntilBeat(settingsEvery))
	}
	if w.config = c; hasStarted {
		w.epoch = running
	}
	w.verdict.Doubt()
	w.looking = async.Go(func() {
		if isNew {
			s.Apps.Fingerprint(app) // an early baseline misses no change
		}
		s.reportSettings(ctx, app)
	})
}

// report is the last look that needed no write. Its lock keeps an older look from overwriting a newer one.
type report struct {
	sync.Mutex
	record *standby.Settings
	look   standby.Look
	listed []node.Name
	owns   bool
}

// reportSettings looks at an app's settings, and writes what the record lacks. It may hang. After a failure, the next look writes it.
func (s *Standbys) reportSettings(ctx context.Context, app policy.App) {
	found, _ := s.reports.LoadOrStore(app, &report{})
	last := found.(*report)
	last.Lock()
	defer last.Unlock()
	steering, compares := s.steering(s.Agent.Config(), app)
	if !compares {
		return
	}
	look, ok := s.Apps.Settings(app)
	if !ok {
		return
	}
	look.Version = steering.VersionOf(s.Self)
	record, nodes := s.settings(app), steering.Nodes
	owns := steering.Owner == s.Self
	isSameLook := look.Reporter == last.look.Reporter && maps.Equal(look.Sums, last.look.Sums)
	if isSameLook && record == last.record && owns == last.owns && slices.Equal(nodes, last.listed) {
		return
	}
	now := policy.TimeOf(time.Now())
	err := s.changeSettings(ctx, app, func(r standby.Settings) standby.Settings {
		if r = r.WithLook(s.Self, look, nodes, now); owns {
			return r.WithOwner(s.Self)
		}
		return r
	})
	if err != nil {
		s.Log.Debug("the store has not noted the app's settings", "app", string(app), "cause", err)
		return
	}
	last.record, last.look, last.listed, last.owns = record, look, nodes, owns
}

// AcceptSettings accepts what differs between this node and the others now.
func (s *Standbys) AcceptSettings(ctx context.Context, app policy.App) error {
	if _, compares := s.steering(s.Agent.Config(), app); !compares {
		return nil
	}
	s.fingerprint(ctx, []policy.App{app})
	return s.changeSettings(ctx, app, func(r standby.Settings) standby.Settings { return r.WithAccepted(s.Self) })
}

func (s *Standbys) settings(app policy.App) *standby.Settings {
	store, err := s.Open()
	if err != nil {
		return &standby.Settings{App: app}
	}
	return store.WatchedSettings(app)
}

// changeSettings returns when this node's own status shows the change.
func (s *Standbys) changeSettings(ctx context.Context, app policy.App, change func(standby.Settings) standby.Settings) error {
	ctx, cancel := context.WithTimeout(ctx, storeMax)
	defer cancel()
	store, err := s.Open()
	if err != nil {
		return service.Errorf(service.CodeUnavailable, "%v", err)
	}
	before := store.WatchedSettings(app)
	if before.Equal(change(*before)) {
		return nil
	}
	if err := store.ChangeSettings(ctx, app, change); err != nil {
		return service.Errorf(service.CodeUnavailable, "%v", err)
	}
	for store.WatchedSettings(app) == before && async.Sleep(ctx, lookEvery) {
	}
	return nil
}
