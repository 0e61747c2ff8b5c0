// Package escape (not for users) decides whether an app has handed work to a daemon. It judges what really runs:
//
//   - A client is a process of the app that makes a daemon start work, such as "docker run".
//   - A guest is the first process of a container, or of a service that systemd-run has made. No stop of the app ends it.
//
// Nobody tells the node how a client has ended. So its guests show whether the work is done, or only the client was killed.
package escape

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// A client counts when it has lasted this long. Scripts make many short calls, to prepare their work or to poll.
const (
	launchLasts = 5 * time.Second  // a container that has done its task is usually gone by then
	errandLasts = 15 * time.Second // ssh, "docker exec" and "systemctl start" may first wait for a slow partner
)

// quietMin is how long an app must run without a client before it may move again. A script may only pause between two
// calls, or be about to end because its client was killed.
const quietMin = 10 * time.Second

// Client is a process of the app that hands work to a daemon.
type Client struct {
	policy.Process
	config.Client

	Age time.Duration
}

func (c Client) lasts() bool {
	if c.Launches {
		return c.Age >= launchLasts
	}
	return c.Age >= errandLasts
}

// Sight is what one look has found.
type Sight struct {
	At      time.Duration // on any steady clock
	Clients []Client
	Guests  []policy.Process // all of this machine; may be left out unless there are clients, or the watch IsAlert
}

func (s Sight) has(guest policy.Process) bool { return slices.Contains(s.Guests, guest) }

func (s Sight) living(guests []policy.Process) []policy.Process {
	return slices.DeleteFunc(slices.Clone(guests), func(g policy.Process) bool { return !s.has(g) })
}

// call is a client, as the last look has seen it.
type call struct {
	Client

	guests       []policy.Process // they have begun after the client, so some may belong to others
	hasLostGuest bool             // one has ended just before that look
}

// update adds no guests once the work is known, because the later ones are those of others.
func (c *call) update(now Client, s Sight) {
	isKnown := c.lasts() && len(c.guests) > 0
	living := s.living(c.guests)
	c.hasLostGuest = len(living) < len(c.guests)
	c.Client, c.guests = now, living
	if isKnown || !c.Launches { // "docker exec" makes no container, so each new one is that of others
		return
	}
	c.guests = slices.DeleteFunc(slices.Clone(s.Guests), func(g policy.Process) bool { return g.StartTime < c.StartTime })
}

// leftBehind returns the work of a client that has ended while the app runs on.
func (c call) leftBehind(s Sight) []policy.Process {
	living := s.living(c.guests)
	hasFinished := c.hasLostGuest || len(living) < len(c.guests) // it has ended with its guest, so the rest is not its own
	if hasFinished || !c.lasts() {
		return nil
	}
	return living
}

// Watch follows one instance of an app. The zero value is ready.
type Watch struct {
	calls   []call
	orphans []policy.Process // guests whose client is gone
	program config.Escape    // "": nothing holds the app
	heldAt  time.Duration    // of the last look with a client that lasts
	hasHeld bool
	known   policy.Escaped // what the record has, or is about to get

	onlyOrphans    bool // the hold is that of an earlier instance, all of whose work is known
	hasSeenOrphans bool // under this instance
}

// Inherit takes over what an earlier instance has left on this machine. Once the watch has a finding, it ignores the
// record, which then only repeats that finding.
func (w *Watch) Inherit(earlier policy.Escaped, at time.Duration) {
	if earlier.IsSet() && !w.hasHeld {
		w.hold(config.Escape(earlier.Program), at)
		w.known = policy.Escaped{Program: earlier.Program, Guests: earlier.Guests}
		w.orphans = earlier.Guests
		w.onlyOrphans = len(earlier.Guests) > 0
	}
}

func (w *Watch) hold(program config.Escape, at time.Duration) {
	w.program, w.heldAt, w.hasHeld = program, at, true
	w.onlyOrphans = false
}

// dropEndedOrphans may lift a hold at once, because an app in a crash loop never runs for quietMin.
func (w *Watch) dropEndedOrphans(s Sight) {
	w.orphans = s.living(w.orphans)
	if len(w.orphans) > 0 {
		w.hasSeenOrphans = true
		return
	}
	// After a boot, the daemon may have started the same work again, with other processes.
	mayBeRestarted := !w.hasSeenOrphans && len(s.Guests) > 0
	if w.onlyOrphans && !mayBeRestarted {
		w.program = ""
	}
	w.onlyOrphans = false
}

// IsAlert reports whether the next Sight needs the guests.
func (w *Watch) IsAlert() bool { return len(w.calls) > 0 || len(w.orphans) > 0 }

// IsUndecided reports whether a client may count soon.
func (w *Watch) IsUndecided() bool { return len(w.calls) > 0 && w.program == "" }

// Look takes a sight of the running instance.
func (w *Watch) Look(s Sight) {
	w.dropEndedOrphans(s)
	var staying []call
	for _, c := range w.calls {
		if slices.ContainsFunc(s.Clients, func(now Client) bool { return now.Process == c.Process }) {
			staying = append(staying, c)
		} else {
			w.orphans = append(w.orphans, c.leftBehind(s)...)
		}
	}
	w.calls = staying
	w.Glimpse(s)
	// A young client keeps a hold that there is: a restarted app may be about to do the same again.
	if !w.IsAlert() && s.At-w.heldAt >= quietMin {
		w.program = ""
	}
}

// Glimpse takes a sight of an instance that is being stopped. A client that is missing now may have been killed.
func (w *Watch) Glimpse(s Sight) {
	for _, now := range s.Clients {
		i := slices.IndexFunc(w.calls, func(c call) bool { return c.Process == now.Process })
		if i < 0 {
			i = len(w.calls)
			w.calls = append(w.calls, call{Client: now})
		}
		w.calls[i].update(now, s)
		if now.lasts() {
			w.hold(now.Program, s.At)
		}
	}
}

// End takes the sight after the instance's end. Even a young client counts if its guest outlives it.
func (w *Watch) End(s Sight) {
	w.dropEndedOrphans(s)
	for _, c := range w.calls {
		c.update(c.Client, s)
		if c.lasts() || c.Launches && len(c.guests) > 0 {
			w.hold(c.Program, s.At)
			w.orphans = append(w.orphans, c.guests...)
		}
	}
	w.calls = nil
}

// Finding returns what holds the app, without the node. It is empty if nothing does.
func (w *Watch) Finding() policy.Escaped {
	if w.program == "" {
		return policy.Escaped{}
	}
	all := slices.Clone(w.orphans)
	for _, c := range w.calls {
		if c.lasts() {
			all = append(all, c.guests...)
		}
	}
	found := policy.Escaped{Program: string(w.program)}
	for _, guest := range all {
		if !slices.Contains(found.Guests, guest) && len(found.Guests) < policy.GuestsMax {
			found.Guests = append(found.Guests, guest)
		}
	}
	return found
}

// News returns the finding once after each change. The end of an inherited hold is a change too.
func (w *Watch) News() (_ policy.Escaped, isNew bool) {
	found := w.Finding()
	isNew = !found.Equal(w.known)
	w.known = found
	return found, isNew
}
