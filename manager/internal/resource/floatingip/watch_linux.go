package floatingip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

const roundEvery = 500 * time.Millisecond

// watcher has a probe for each interface on which a floating address belongs.
type watcher struct {
	apps      []config.App
	addresses map[config.FloatingIP]*watched
	probes    map[int]*probe // by the index of the interface
	packets   chan packet
	told      map[policy.App]Finding
	rounds    int
	report    func(policy.App, Finding)
	log       *slog.Logger
}

// watched is an address as of the latest round.
type watched struct {
	address
	down     error
	probe    *probe // nil: nothing can be known
	route    routing
	hadRoute bool // without that, a missing route may only mean that the machine routes in an unusual way
	gateway  gateway
}

// Watch reports each change of what the node knows about the networks of its apps' addresses, until ctx ends.
// It works with the latest of the configurations, and does nothing while that has no address.
func Watch(ctx context.Context, configs <-chan *config.Config, report func(policy.App, Finding), log *slog.Logger) {
	w := &watcher{probes: map[int]*probe{}, packets: make(chan packet), report: report, log: log}
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case in := <-w.packets:
			w.hear(in)
			continue
		case c := <-configs:
			w.configure(c)
		case <-due:
		}
		if due = nil; len(w.apps)+len(w.probes) > 0 {
			w.nextRound(ctx)
			pause := async.UntilBeat(roundEvery)
			if pause < roundEvery/2 { // too short for the answers
				pause += roundEvery
			}
			due = time.After(pause)
		}
	}
}

func (w *watcher) configure(c *config.Config) {
	w.apps = slices.DeleteFunc(slices.Clone(c.Apps), func(a config.App) bool { return len(a.FloatingIPs) == 0 })
	for name := range w.told {
		if a, ok := c.App(name); !ok || len(a.FloatingIPs) == 0 {
			w.report(name, Finding{})
		}
	}
	old := w.addresses
	w.addresses, w.told = map[config.FloatingIP]*watched{}, map[policy.App]Finding{}
	for _, app := range w.apps {
		for _, ip := range app.FloatingIPs {
			if w.addresses[ip] = old[ip]; old[ip] == nil {
				w.addresses[ip] = &watched{address: address{FloatingIP: ip}}
			}
		}
	}
}

func (w *watcher) nextRound(ctx context.Context) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && len(all) == 0 { // the node's own trouble says nothing about the network
		return
	}
	for _, p := range w.probes {
		p.floating = nil
	}
	for _, app := range w.apps {
		for _, ip := range app.FloatingIPs {
			w.locate(ctx, w.addresses[ip], all)
		}
	}
	for index, p := range w.probes {
		if len(p.floating) > 0 {
			p.nextRound(all)
		} else {
			p.close()
			delete(w.probes, index)
		}
	}
	w.rounds++
	w.tell(w.rounds%refreshEvery == 0) // a report may have overtaken the reload that brings its app
}

// locate finds the interface of an address, and its probe. Check names the errors that it ignores.
func (w *watcher) locate(ctx context.Context, a *watched, all []netlink.Addr) {
	a.down, a.probe = nil, nil
	_, err := a.findAmong(all)
	if _, down := errors.AsType[linkError](err); down {
		a.down = err
	}
	if a.link == nil || !a.hasNeighbours() {
		return
	}
	index := a.link.Attrs().Index
	if a.probe = w.probes[index]; a.probe == nil {
		if a.probe, err = openProbe(ctx, index, w.packets); err != nil {
			return
		}
		w.probes[index] = a.probe
	}
	a.probe.link, a.probe.floating = a.link, append(a.probe.floating, a.Address.Addr())
	a.route = a.routing(all)
	a.hadRoute = a.hadRoute || a.route == routedHere && a.inSubnet
	a.gateway.follow(&a.address)
}

func (w *watcher) hear(in packet) {
	if p := w.probes[in.on]; p != nil {
		answered, router := p.answers(), p.routers.state()
		if p.hear(in); p.answers() != answered || p.routers.state() != router {
			w.tell(false)
		}
	}
}

func (w *watcher) tell(again bool) {
	for _, app := range w.apps {
		f, complete := w.finding(app.FloatingIPs)
		if old, told := w.told[app.Name]; complete && (again || !told || f != old) {
			if f.SecondHolder != old.SecondHolder && f.SecondHolder != "" {
				w.log.Warn("the floating address has a second holder", "app", app.Name, "err", f.SecondHolder+". "+IfSecondHolder)
			}
			w.told[app.Name] = f
			w.report(app.Name, f)
		}
	}
}

// finding is not complete while the first questions on an interface are open.
func (w *watcher) finding(ips []config.FloatingIP) (f Finding, complete bool) {
	for _, ip := range ips {
		a := w.addresses[ip]
		if p := a.probe; p != nil && a.down == nil && p.round == 1 && (!p.answers() || p.routers.misses > 0) {
			return f, false
		}
		a.addTo(&f)
	}
	return f, true
}

func (a *watched) addTo(f *Finding) {
	count := func(among *int, certain bool, why error) {
		if *among++; f.Quiet+f.Lost+f.Down == 1 || !f.Certain && (certain || among != &f.Quiet) {
			f.Why, f.Certain = explain(a.FloatingIP, why).Error(), certain
		}
	}
	p := a.probe
	if a.down != nil {
		count(&f.Down, true, a.down)
	}
	if a.down != nil || p == nil {
		return
	}
	name := a.link.Attrs().Name
	switch silence := fmt.Errorf("nobody answers on %s. Check its cable, switch port and VLAN", name); {
	case !p.answers() && (p.hadNode || p.hadARouter):
		count(&f.Lost, p.hadARouter, silence)
	case !p.answers():
		count(&f.Quiet, false, silence)
	case a.route == routedAsOwner:
	case a.route == routeGone:
		count(&f.Quiet, a.hadRoute, fmt.Errorf("%s has lost the route to its subnet. Restore that route", name))
	case a.route != routedHere:
		count(&f.Quiet, a.route == notRouted, fmt.Errorf("%s has no route to the clients. Give it an address, or write floating_ip with its prefix", name))
	default:
		f.Answered++
		if router := p.routers.state(); router == routerAnswers {
			f.RouterAnswers++
		} else if router == routerSilent {
			f.RouterSilent++
			f.Why = cmp.Or(f.Why, explain(a.FloatingIP, fmt.Errorf("the router does not answer on %s. Check the switch's uplink and the default route", name)).Error())
		}
	}
	if a.gateway.lost && !f.Certain { // that moves nothing, because a check may be about to restore the route
		why := fmt.Errorf("%s has lost its default route via %v. Restore that route, or restart the app", name, a.gateway.router)
		f.Why, f.Certain = explain(a.FloatingIP, why).Error(), true
	}
	if other, ok := p.rivalFor(a.Address.Addr()); ok {
		f.SecondHolder = fmt.Sprintf("floating_ip %v has a second holder: %v also answers for it on %s", a.Address.Addr(), other, name)
	}
}
