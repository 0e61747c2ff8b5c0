package standbys

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/halfopen"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

// watched is one instance of an app on another node.
type watched struct {
	app   *config.App
	epoch policy.Epoch
}

// WatchOwners connects to the apps that run on other nodes, until ctx ends. While a health check fails, the status has its trouble already.
func (s *Standbys) WatchOwners(ctx context.Context) {
	stops := map[watched]func(){}
	for st := range s.Agent.Statuses(ctx) {
		c, d, wanted := s.Agent.Config(), status.Document{Apps: st.Apps}, map[watched]bool{}
		for i := range c.Apps {
			if app := &c.Apps[i]; len(app.FloatingIPs) > 0 && app.Checks.Health.IsSet() {
				if a := d.FindApp(app.Name); a != nil && a.Node != s.Self && shouldAnswer(a) {
					wanted[watched{app, a.Epoch}] = true
				}
			}
		}
		for w, stop := range stops {
			if !wanted[w] {
				stop()
				delete(stops, w)
			}
		}
		for w := range wanted {
			if stops[w] == nil {
				endpoints := s.Apps.Workload(c, w.app).Endpoints(w.app.Checks.Health)
				stops[w] = async.Start(ctx, func(ctx context.Context) { s.watch(ctx, w, endpoints) })
			}
		}
	}
	for _, stop := range stops {
		stop()
	}
}

func shouldAnswer(a *status.App) bool {
	return a.State == status.AppRunning && a.Node != "" && a.Check == "" && !a.Announce.IsAwaited()
}

func (s *Standbys) watch(ctx context.Context, w watched, endpoints []netip.AddrPort) {
	var attempts standby.Watch
	var told []standby.Port
	defer func() {
		if told != nil {
			s.Agent.Post(machine.Connected{App: w.app.Name})
		}
	}()
	for len(endpoints) > 0 {
		attempt := connect(ctx, endpoints)
		if ctx.Err() != nil {
			return
		}
		results, pause := attempts.Add(attempt)
		if !slices.Equal(results, told) {
			told = results
			s.Agent.Post(machine.Connected{App: w.app.Name, Outside: &standby.Outside{Epoch: w.epoch, Ports: results}})
		}
		s.remember(ctx, w.app.Name, attempt)
		async.Sleep(ctx, async.UntilBeat(pause))
	}
}

// connectToGroup makes one attempt on the ports of the ready and health checks.
func (s *Standbys) connectToGroup(ctx context.Context, group []policy.App) rehearsal.Connections {
	members := s.members(group)
	found := async.Map(members, func(m member) []standby.Port { return connect(ctx, m.Endpoints(m.Checks.Ready, m.Checks.Health)) })
	all := rehearsal.Connections{Apps: map[policy.App][]standby.Port{}}
	for i, m := range members {
		if a := s.view().FindApp(m.Name); len(found[i]) > 0 && a != nil && a.Node != s.Self { // the owner does not see itself from outside
			all.Apps[m.Name] = found[i]
			s.remember(ctx, m.Name, found[i])
		}
	}
	return all
}

// remember writes only what the record lacks. After a failure, a later attempt writes it.
func (s *Standbys) remember(ctx context.Context, app policy.App, found []standby.Port) {
	add := func(r standby.Record) standby.Record { return r.WithReached(s.Self, found) }
	if !s.lacks(app, add) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, standby.ConnectMax)
	defer cancel()
	if err := s.change(ctx, app, add); err != nil {
		s.Log.Debug("the store has not noted that a port answers", "app", string(app), "cause", err)
	}
}

// connect probes each endpoint. The app sees no connection.
func connect(ctx context.Context, endpoints []netip.AddrPort) []standby.Port {
	ctx, cancel := context.WithTimeout(ctx, standby.ConnectMax)
	defer cancel()
	return async.Map(endpoints, func(to netip.AddrPort) standby.Port {
		found := standby.Port{Address: to.String()}
		err := halfopen.Probe(ctx, to)
		if call, ok := errors.AsType[*os.SyscallError](err); ok {
			found.Error = call.Err.Error()
		} else if err != nil {
			found.Error = "no answer"
		}
		return found
	})
}
