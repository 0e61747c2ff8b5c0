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
	"github.com/regent/regent/policy/status"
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

// WatchSettings reports the settings of units and projects, and tells the state machine whether they are the owner's, until ctx ends.
func (s *Standbys) WatchSettings(ctx context.Context) {
	watches := map[policy.App]*settingsWatch{}
	for async.Sleep(ctx, async.UntilBeat(time.Second)) {
		d, c, kept := s.view(), s.Agent.Config(), map[policy.App]*settingsWatch{}
		for i := range d.Apps {
			a := &d.Apps[i]
			if !s.comparesSettings(c, a) {
				continue
			}
			w := watches[a.Name]
			if w == nil {
				w = &settingsWatch{}
			}
			kept[a.Name] = w
			s.lookIfDue(ctx, w, c, a)
			s.judgeSettings(w, d, a)
		}
		for app, w := range watches {
			if kept[app] == nil && w.verdict.IsStale() {
				s.Agent.Post(machine.SettingsCompared{App: app})
			}
		}
		watches = kept
	}
}

func (s *Standbys) comparesSettings(c *config.Config, a *status.App) bool {
	app, configured := c.App(a.Name)
	return configured && (app.Unit != "" || app.Compose != "") && len(listed(a)) > 1 && slices.Contains(listed(a), s.Self)
}

// lookIfDue does not wait for the look, because a disk may hang.
func (s *Standbys) lookIfDue(ctx context.Context, w *settingsWatch, c *config.Config, a *status.App) {
	if w.looking != nil && !async.Closed(w.looking) {
		return
	}
	isNew := w.config != c
	hasStarted := a.State == status.AppRunning && a.Epoch != w.epoch
	switch {
	case isNew || hasStarted:
		w.next = time.Now().Add(secondLook)
	case time.Now().Before(w.next):
		return
	default:
		w.next = time.Now().Add(async.UntilBeat(settingsEvery))
	}
	if w.config = c; hasStarted {
		w.epoch = a.Epoch
	}
	w.verdict.Doubt()
	w.looking = async.Go(func() {
		if isNew {
			s.Apps.Fingerprint(a.Name) // an early baseline misses no change
		}
		s.reportSettings(ctx, a.Name)
	})
}

// judgeSettings tells the state machine of a new verdict.
func (s *Standbys) judgeSettings(w *settingsWatch, d *status.Document, a *status.App) {
	versionOf := func(n node.Name) string { return d.FindNode(n).Version }
	if w.verdict.Judge(s.settings(a.Name), s.Self, realOwner(a), versionOf) {
		s.Agent.Post(machine.SettingsCompared{App: a.Name, Differs: w.verdict.IsStale()})
	}
}

// realOwner is empty while the app runs nowhere, or only on trial.
func realOwner(a *status.App) node.Name {
	if a.State != status.AppRunning || a.Rehearsing {
		return ""
	}
	return a.Node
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
	d := s.view()
	a := d.FindApp(app)
	if a == nil || !s.comparesSettings(s.Agent.Config(), a) {
		return
	}
	look, ok := s.Apps.Settings(app)
	if !ok {
		return
	}
	look.Version = d.FindNode(s.Self).Version
	record, nodes := s.settings(app), listed(a)
	owns := realOwner(a) == s.Self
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
	a := s.view().FindApp(app)
	if a == nil || !s.comparesSettings(s.Agent.Config(), a) {
		return nil
	}
	s.fingerprint(ctx, []policy.App{a.Name})
	return s.changeSettings(ctx, a.Name, func(r standby.Settings) standby.Settings { return r.WithAccepted(s.Self) })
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

// viewWithSettings is like view, and has the differences of the settings.
func (s *Standbys) viewWithSettings() *status.Document {
	d := s.view()
	d.Apps = slices.Clone(d.Apps)
	d.AddSettings(s.settings, policy.TimeOf(time.Now()))
	return d
}
