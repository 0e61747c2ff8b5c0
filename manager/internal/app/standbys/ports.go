package standbys

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Does another program have an app's port on this standby? That is only a remark, because the start may end that program.

const portsEvery = 5 * time.Second

// portWatch is what a node keeps from one round to the next.
type portWatch struct {
	*Standbys
	network string
	seen    []procinfo.Listener
	owned   map[policy.App]ownPorts
	strays  map[policy.App][]procinfo.Listener
}

// ownPorts is the last look at an app that runs here.
type ownPorts struct {
	pid   int
	among []procinfo.Listener // while these stay the same, nobody needs to read the app's open files again
	bound standby.Bound
}

// WatchPorts notes where this node's apps listen, and names the programs that are in the way of the others, until ctx ends.
func (s *Standbys) WatchPorts(ctx context.Context) {
	w := portWatch{Standbys: s, network: procinfo.Network()}
	for async.Sleep(ctx, async.UntilBeat(portsEvery)) {
		w.round(ctx)
	}
}

func (w *portWatch) round(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, standby.ConnectMax) // for all writes
	defer cancel()
	st, c, lasting := w.Agent.Status(), w.Agent.Config(), sync.OnceValue(w.lastingListeners)
	owned, strays := map[policy.App]ownPorts{}, map[policy.App][]procinfo.Listener{}
	for i := range st.Apps {
		a := &st.Apps[i]
		app, configured := c.App(a.Name)
		if !configured || len(listed(a)) < 2 || a.State == status.AppStopped {
			continue
		}
		load := w.Apps.Workload(c, app)
		if !load.MayListen() {
			continue
		}
		runsHere := slices.Contains(st.Instances, a.Name)
		if runsHere && a.Node == w.Self && a.State == status.AppRunning {
			owned[a.Name] = w.tell(ctx, a, load, lasting())
		}
		if bound := w.record(a.Name).Bound; len(bound.Sockets) > 0 && a.Permitted[w.Self] {
			isElsewhere := !runsHere && a.State == status.AppRunning && bound.IsElsewhere(a.Node, w.network)
			strays[a.Name] = findStrays(bound, isElsewhere, lasting(), w.strays[a.Name])
		}
	}
	w.owned = owned
	w.remark(strays)
}

// lastingListeners leaves out those that are new since the last look, such as that of one transfer.
func (w *portWatch) lastingListeners() []procinfo.Listener {
	before := map[procinfo.Listener]bool{}
	for _, l := range w.seen {
		before[l] = true
	}
	w.seen = procinfo.Listeners(procinfo.Self)
	return slices.DeleteFunc(slices.Clone(w.seen), func(l procinfo.Listener) bool { return !before[l] })
}

// tell writes into the app's record where it listens. After a failure, the next round writes it.
func (w *portWatch) tell(ctx context.Context, a *status.App, load workload.Workload, lasting []procinfo.Listener) ownPorts {
	last, known := w.owned[a.Name]
	if !known || last.pid != a.PID { // its sockets are still new
		return ownPorts{pid: a.PID}
	}
	if !slices.Equal(last.among, lasting) {
		own := load.Listeners(a.PID, lasting)
		last.among, last.bound = lasting, standby.NewBound(w.Self, w.network, socketsOf(own), socketsOf(without(lasting, own)))
	}
	set := func(r standby.Record) standby.Record {
		r.Bound = last.bound
		return r
	}
	if w.lacks(a.Name, set) {
		if err := w.change(ctx, a.Name, set); err != nil {
			w.Log.Debug("the store has not noted where the app listens", "app", string(a.Name), "cause", err)
		}
	}
	return last
}

// findStrays returns the listeners that are in an app's way. While the app itself may be on this machine, it only keeps the known ones.
func findStrays(bound standby.Bound, isElsewhere bool, all, known []procinfo.Listener) (strays []procinfo.Listener) {
	for _, l := range all {
		if bound.Needs(socketOf(l)) && (isElsewhere || slices.Contains(known, l)) {
			strays = append(strays, l)
		}
	}
	return without(strays, procinfo.HeldBy([]int{procinfo.Self}, strays)) // a Go program may listen on all its nodes
}

func (w *portWatch) remark(strays map[policy.App][]procinfo.Listener) {
	for _, apps := range []map[policy.App][]procinfo.Listener{w.strays, strays} {
		for app := range apps {
			if !slices.Equal(w.strays[app], strays[app]) {
				w.Agent.Post(machine.Remarked{App: app, Kind: trouble.PortTaken, Text: standby.TakenText(socketsOf(strays[app])), Advice: standby.TakenAdvice})
			}
		}
	}
	w.strays = strays
}

func without(all, some []procinfo.Listener) []procinfo.Listener {
	return slices.DeleteFunc(slices.Clone(all), func(l procinfo.Listener) bool { return slices.Contains(some, l) })
}

func socketOf(l procinfo.Listener) standby.Socket {
	return standby.Socket{Protocol: l.Protocol, Address: l.AddrPort}
}

func socketsOf(listeners []procinfo.Listener) (all []standby.Socket) {
	for _, l := range listeners {
		all = append(all, socketOf(l))
	}
	return all
}
