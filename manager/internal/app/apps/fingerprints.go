package apps

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby"
)

// WatchFingerprints tells the state machine the fingerprints of each app that has this node and others in its list, until ctx ends.
func (r *Reloader) WatchFingerprints(ctx context.Context) {
	looks := slowLooks{}
	for pause := 2 * suspectEvery; bus.SleepToBeat(ctx, pause); {
		st, looked := r.Agent.Status(), 0
		for _, a := range st.Apps {
			if nodes := slices.Concat(a.Nodes...); len(nodes) > 1 && slices.Contains(nodes, st.Node) && ctx.Err() == nil {
				looked++
				looks.hangs(a.Name, func() { r.fingerprint(a.Name, r.Runners.routine) })
			}
		}
		pause = standbyEvery * time.Duration(min(1+looked/100, 12))
	}
}

// Fingerprint tells the state machine the present fingerprints of an app. It may hang.
func (r *Reloader) Fingerprint(name policy.App) { r.fingerprint(name, r.Runners.definition) }

func (r *Reloader) fingerprint(name policy.App, define func(*config.Config, config.App) workload.Definition) {
	c := r.Agent.Config()
	var all standby.Fingerprints
	if app, ok := c.App(name); ok {
		all = workload.Of(define(c, *app)).Fingerprints(&r.Runners.sums)
		if app.Compose != "" { // viewers could otherwise guess the passwords of .env
			r.Runners.unkeyed.Store(name, slices.Clone(all))
			keyed := r.Roster.Keys.Get().Hasher()
			for i := range all {
				if all[i].Sum != "" {
					all[i].Sum = keyed(string(name) + "\x00" + all[i].Name + "\x00" + all[i].Sum) // or see which are equal
				}
			}
		}
	}
	old, _ := r.Runners.fingerprints.Swap(name, all)
	if told, _ := old.(standby.Fingerprints); !slices.Equal(told, all) {
		r.Agent.Post(machine.Fingerprinted{App: name, All: all})
	}
}

// Settings returns the sums of a unit's settings, or those of a project's last fingerprints. It may hang.
func (r *Reloader) Settings(name policy.App) (_ standby.Look, ok bool) {
	c := r.Agent.Config()
	app, ok := c.App(name)
	if !ok {
		return standby.Look{}, false
	}
	finder, _ := r.Runners.finders.LoadOrStore(name, &workload.SettingsFinder{})
	last, _ := r.Runners.unkeyed.Load(name)
	fingerprints, _ := last.(standby.Fingerprints)
	look, ok := workload.Of(r.Runners.routine(c, *app)).Settings(finder.(*workload.SettingsFinder), fingerprints)
	keys := r.Roster.Keys.Get()
	keyed := keys.Hasher() // viewers could otherwise guess a password
	for setting, sum := range look.Sums {
		if sum != standby.Unreadable {
			look.Sums[setting] = keyed(string(name) + "\x00" + setting + "\x00" + sum)
		}
	}
	look.Cookie = keys.Fingerprint()
	look.Source = sourceOf(app)
	return look, ok
}

// sourceOf has no key, because it must outlast the cookie. It changes when the machine is installed anew.
func sourceOf(app *config.App) string {
	machineID, _ := os.ReadFile("/etc/machine-id") // a container may have none
	sum := sha256.Sum256(fmt.Appendln(machineID, "regent", app.Unit, app.Compose))
	return hex.EncodeToString(sum[:8])
}
