// Package standbys finds out whether a failover would work. It leads rehearsals, takes part in those of other nodes, and
// connects to the owners of apps. Packages rehearsal and standby decide.
package standbys

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Settings are what Standbys need from their node. All fields are required.
type Settings struct {
	Self   node.Name
	Agent  *agent.Agent
	Apps   *apps.Reloader
	Client service.Client
	Open   func() (*kv.Store, error)
	Status func(context.Context) status.Document
	Log    *slog.Logger
}

// Standbys is one node's part. Its methods may be called from any goroutine.
type Standbys struct {
	Settings
	life    context.Context
	leading sync.Map // the first apps of the groups whose rehearsal this node leads
	reports sync.Map // policy.App → *report
	steered sync.Map // policy.App → standby.Steering
}

// New returns a node's Standbys. The context must end when the node stops.
func New(life context.Context, s Settings) *Standbys { return &Standbys{Settings: s, life: life} }

// Serve carries out one step of a rehearsal.
func (s *Standbys) Serve(ctx context.Context, app policy.App, r rehearsal.Request) (reply any, _ error) {
	a := s.view().FindApp(app)
	if a == nil {
		return nil, service.Errorf(service.CodeUnknown, "there is no app %q", app)
	}
	switch group := a.Group(); r.Step {
	case rehearsal.Plan:
		return s.plan(ctx, app, r)
	case rehearsal.Run:
		return s.rehearse(ctx, app, r)
	case rehearsal.Inspect:
		return s.examine(ctx, group), nil
	case rehearsal.Mark:
		return s.answerMark(ctx, group, r.Token), nil
	case rehearsal.Fail:
		s.Agent.Post(machine.TrialFailed{App: group[0], Why: status.OneLine(r.Why)})
		return nil, nil
	case rehearsal.Start:
		return nil, s.startOnTrial(ctx, group, r.Drained)
	default:
		return s.connectToGroup(ctx, group), nil
	}
}

// WhyNotTakeOver returns what this node knows against its takeover of an app that runs elsewhere, or "".
func (s *Standbys) WhyNotTakeOver(app policy.App) string {
	a := s.view().FindApp(app)
	if a == nil || a.Node == "" || a.Node == s.Self {
		return ""
	}
	group := a.Group()
	if err := s.Apps.CheckTakeover(group); err != nil {
		return err.Error()
	}
	if failure := s.record(group[0]).Results[s.Self].Failure; failure != "" {
		return fmt.Sprintf("it has failed its rehearsal: %s. %s", failure, trouble.AfterFailedRehearsal(app, s.Self))
	}
	return ""
}

// Reset forgets that this node has failed a rehearsal of the app.
func (s *Standbys) Reset(ctx context.Context, app policy.App) error {
	a := s.view().FindApp(app)
	if a == nil || s.record(a.Group()[0]).Results[s.Self].Failure == "" {
		return nil
	}
	return s.change(ctx, a.Group()[0], func(r standby.Record) standby.Record { return r.WithoutFailure(s.Self) })
}

// ForgetPorts forgets which endpoints of the app were reached. Those that still answer are noted again.
func (s *Standbys) ForgetPorts(ctx context.Context, app policy.App) error {
	return s.change(ctx, app, func(r standby.Record) standby.Record { r.Reached = nil; return r })
}

// view returns what the state machine knows. It asks nobody, and lacks the quorum and the records of this package.
func (s *Standbys) view() *status.Document {
	st := s.Agent.Status()
	return &status.Document{Node: st.Node, Nodes: st.Nodes, Apps: st.Apps}
}

// viewWithSettings is like view, and has the differences of the settings.
func (s *Standbys) viewWithSettings() *status.Document {
	d := s.view()
	d.Apps = slices.Clone(d.Apps)
	d.AddSettings(s.settings, policy.TimeOf(time.Now()))
	return d
}

// member is an app of a group, as this node's files define it.
type member struct {
	*config.App
	workload.Workload
}

func (s *Standbys) members(group []policy.App) (all []member) {
	c := s.Agent.Config()
	for _, name := range group {
		if app, ok := c.App(name); ok {
			all = append(all, member{app, s.Apps.Workload(c, app)})
		}
	}
	return all
}

func (s *Standbys) record(app policy.App) standby.Record {
	store, err := s.Open()
	if err != nil {
		return standby.Record{App: app}
	}
	return store.WatchedStandby(app)
}

// storeMax is longer than an election. The store often changes its leader when an app has moved.
const storeMax = 15 * time.Second

// change returns when this node's own status shows the change.
func (s *Standbys) change(ctx context.Context, app policy.App, change func(standby.Record) standby.Record) error {
	ctx, cancel := context.WithTimeout(ctx, storeMax)
	defer cancel()
	for {
		store, err := s.Open()
		if err == nil {
			err = store.ChangeStandby(ctx, app, change)
		}
		for err == nil && s.lacks(app, change) && async.Sleep(ctx, lookEvery) {
		}
		if err == nil {
			return nil
		} else if !async.Sleep(ctx, retryPause) {
			return service.Errorf(service.CodeUnavailable, "%v", err)
		}
	}
}

// lacks reports whether a change would alter the record that this node has seen last.
func (s *Standbys) lacks(app policy.App, change func(standby.Record) standby.Record) bool {
	old := s.record(app)
	return !old.Equal(change(old))
}

const (
	lookEvery  = 10 * time.Millisecond // at the node's own memory
	retryPause = 200 * time.Millisecond
)

func listed(a *status.App) []node.Name { return slices.Concat(a.Nodes...) }
