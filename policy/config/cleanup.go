package config

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// Cleanup is a command that removes what an instance leaves behind.
type Cleanup struct {
	Command []string // empty: the app has no cleanup
	Timeout time.Duration
	Blocks  bool // "on_failure: block", which is the default

	onFailureGiven bool // see App.hashedSettings

	bare    bool          // the key has no command, and only describes the stop of a oneshot unit
	bareAt  tree.Position // until checkUnits has seen it
	oneshot bool          // see Config.WithOneshots
}

// oneshotStopTime is the time for the stop of a oneshot unit whose app lacks the key cleanup.
const oneshotStopTime = 3 * time.Second

// Time returns how long the cleanup may take, or 0 if there is none.
func (c Cleanup) Time() time.Duration {
	switch {
	case len(c.Command) > 0 || c.bare:
		return c.Timeout
	case c.oneshot:
		return oneshotStopTime
	}
	return 0
}

// cleanup returns the field for the key "cleanup". Its value is a mapping, or just a command.
func cleanup(c *Cleanup) field {
	f := inline(c.keys())
	readMapping := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		if v.IsMapping() {
			readMapping(d, v, what)
		} else {
			command(&c.Command).read(d, v, what)
		}
		if len(c.Command) == 0 && len(d.errors) == 0 {
			c.bare, c.bareAt = true, v.At
		}
		d.config.at.cleanup = cmp.Or(d.config.at.cleanup, v.At)
	}
	return f.printIfUnset(func() bool { return len(c.Command) == 0 && !c.bare }, "")
}

func onFailure(c *Cleanup) field {
	return either(&c.Blocks, "block", "continue").before(func(*decoder, *tree.Value) { c.onFailureGiven = true })
}

// onFailureText returns the value of on_failure as the files have it, or "".
func (c Cleanup) onFailureText() string {
	if !c.onFailureGiven {
		return ""
	}
	return onFailure(&c).print()
}

// CleanupTime returns how long the cleanups of these apps may take, one after the other.
func (c *Config) CleanupTime(apps ...policy.App) (sum time.Duration) {
	for _, name := range apps {
		a, _ := c.App(name)
		sum += a.cleanupTime()
	}
	return sum
}

// KillGrace returns how long an app in Go may take to return after a kill. A long lease adds no time in a group
// with cleanups, because a cleanup can't wait for a goroutine of a later member.
func (c *Config) KillGrace(app policy.App, lease policy.Lease) time.Duration {
	if c.CleanupTime(c.Together(app)...) > 0 {
		lease = policy.NewLease(0, 0)
	}
	return lease.KillGrace()
}

// cleanupTime returns how long the cleanup may take. The app may be nil.
func (a *App) cleanupTime() time.Duration {
	if a == nil {
		return 0
	}
	return a.Cleanup.Time() + a.unmountTime()
}

// longestCleanup returns how long a node needs to clean up after all its apps. Local apps are included,
// because a command can make them distributed while the node runs.
func (c *Config) longestCleanup() (longest time.Duration) {
	for _, a := range c.Apps {
		if a.cleanupTime() > 0 {
			longest = max(longest, a.cleanupTime(), c.CleanupTime(c.Together(a.Name)...))
		}
	}
	return longest + 2*c.CleanupLaunch() // once for the node, and once for the warden if the node hangs
}

// CleanupLaunch returns the extra time that a busy node needs to start the processes of all its cleanups
// at once. The first few fit into Lease.Kill.
func (c *Config) CleanupLaunch() time.Duration {
	const free, each = 4, 25 * time.Millisecond
	count := c.countApps(func(a App) bool { return a.cleanupTime() > 0 })
	return time.Duration(max(count-free, 0)) * each
}

// defaultLease returns the lease if no file sets one. It grows by the time for cleanups.
func (c *Config) defaultLease(external bool) time.Duration {
	ttl, outage := policy.EmbeddedTTL, policy.EmbeddedKVOutage
	if external {
		ttl, outage = policy.ExternalTTL, policy.ExternalKVOutage
	}
	if cleanup := c.longestCleanup(); cleanup > 0 {
		return max(ttl+cleanup, policy.ShortestLease(cmp.Or(c.KVOutage, outage), cleanup))
	}
	return ttl
}

// Commands counts the apps that have a command or a unit.
func (c *Config) Commands() int { return c.countApps(App.HasProcesses) }

func (c *Config) countApps(counts func(App) bool) (n int) {
	for _, a := range c.Apps {
		if counts(a) {
			n++
		}
	}
	return n
}

// manyCommands is how many commands a short lease has time to kill: see policy.Lease.WithApps.
const manyCommands = 50

func (d *decoder) warnAboutManyCommands(c *Config) {
	if c.Lease < 10*time.Second && c.Commands() > manyCommands {
		first := slices.IndexFunc(c.Apps, App.HasProcesses)
		w := d.warnf(cmp.Or(c.at.lease, d.entryAt[entryID{"apps", string(c.Apps[first].Name)}]), "the lease may be too short to kill %d commands at once", c.Commands())
		w.Hint = "set lease: 10s on all nodes, or lease: 20s with an external NATS"
	}
}

func (d *decoder) warnAboutLongerLease(c *Config) {
	if l, err := c.Timing(false); err == nil && l.Cleanup > 0 && c.Lease == 0 {
		w := d.warnf(c.at.cleanup, "the lease grows to %v (%v with an external NATS), because cleanup may take %v", l.TTL, c.defaultLease(true), l.Cleanup)
		w.Hint = fmt.Sprintf("set lease to end this warning. The shortest lease that fits is %v", policy.ShortestLease(l.KVOutage, l.Cleanup))
		if c.KVOutage == 0 {
			w.Hint += fmt.Sprintf(", or %v on three voters", shortestEmbedded+l.Cleanup)
		}
	}
}
