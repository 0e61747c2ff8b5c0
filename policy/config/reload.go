package config

// This file decides what a running node takes from files that have changed.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Effect says what a reload does with a change.
type Effect string

// The effects.
const (
	Added      Effect = "added"
	Removed    Effect = "removed"
	Changed    Effect = "changed"
	Restarts   Effect = "restarts"    // changed, and the app restarts because it runs on this node
	NotApplied Effect = "not_applied" // needs another command, which Advice names
	Unusable   Effect = "unusable"    // not applied, because the app could not start with it
)

// Applies reports whether the node takes the change.
func (e Effect) Applies() bool { return e != NotApplied && e != Unusable }

// Change is one difference between a running node and its files.
type Change struct {
	Key    string `json:"key"`
	Effect Effect `json:"effect"`
	Advice string `json:"advice,omitempty"` // why the change is not applied, and what to do
	Also   string `json:"also,omitempty"`   // the apps of its group that restart with the app
	Detail string `json:"detail,omitempty"` // the values, or for Unusable a cause that Advice lacks; may contain secrets, and must not leave the machine
}

var secretKeys = lazy.Compile(`^cookies$|^nats$|env$|\.(args|command|cleanup|announce|ready|health|eligible)\b`)

// ForLog returns Detail, unless it may have a secret. Logs are often sent to other machines.
func (c Change) ForLog() string {
	if c.Effect == Added || c.Effect != Unusable && secretKeys.MatchString(c.Key) {
		return "(not logged)"
	}
	return c.Detail
}

// Running describes the node that reloads.
type Running struct {
	Config  *Config
	Lease   policy.Lease
	Specs   []policy.Spec // the cluster's specification
	Voters  []node.Name   // the cluster's voters, sorted
	Started []policy.App  // the apps that this node runs, or is a standby for
	Runs    []policy.App
	InGo    []policy.App    // the apps that the node's program has registered
	Check   func(App) error // returns why the app could not start on this node

	FirstVoters []node.Name // the voters of the cluster's first boot
	Addresses   []Address   // where the node reaches the voters, and where it would listen as a voter
}

// ErrMachine marks an error of Running.Check that quotes no command, so other machines may see it.
var ErrMachine = errors.New("on this machine")

// Reload is what a running node takes from its files.
type Reload struct {
	Config  *Config // the node's configuration afterwards
	Changes []Change
	Renewed []policy.App // an instance of these apps must restart to get the change
}

// keysWithoutRestart are the keys of an app that don't affect an instance that runs.
var keysWithoutRestart = []string{"type", "stop", "restart", "after", "on_crash_loop", "takeover", "eligible", "schedule", "max_lag", "disposable", "freeze",
	"copy_every", "copy_bandwidth", "copy_except", "copy_pause", "database_copies"}

// PlanReload compares a running node with its files. An app gets all its changes or none: a new command
// may rely on its new cleanup.
func PlanReload(node Running, files *Config) Reload {
	r := node.plan(files, false)
	if !r.Config.cleanupsFit(node.Lease) {
		r = node.plan(files, true)
	}
	if len(files.Specs) > 0 {
		for _, d := range CompareSpecs(node.Specs, files.SpecsBeside(node.Specs, node.FirstVoters)) {
			r.Changes = append(r.Changes, Change{Key: "distributed", Effect: NotApplied, Advice: "The files change " + d.Change() + ". Run: regent apply"})
		}
	}
	before, after, wanted := node.Config.nodeSettings(), r.Config.nodeSettings(), files.nodeSettings()
	for _, key := range before.Differing(wanted) {
		if key == "servers" && len(node.Voters) > 0 && slices.Equal(node.Voters, files.listedVoters()) {
			continue // the files have caught up with "regent voters"
		}
		c := Change{Key: key, Effect: Changed, Detail: fromTo(before[key], wanted[key])}
		if key == "addresses" { // all entries would fill the screen
			c.Detail = "the entry of " + join(differing(node.Config.Addresses, files.Addresses), plain)
		}
		if after[key] != wanted[key] {
			c.Effect, c.Advice = NotApplied, cmp.Or(Advice(key), "Restart the node")
		}
		r.Changes = append(r.Changes, c)
	}
	return r
}

func (c *Config) listedVoters() []node.Name { return union(c.Servers, []node.Name{c.Arbiter}) }

func (c *Config) cleanupsFit(l policy.Lease) bool {
	return c.longestCleanup() <= l.Cleanup && c.CleanupLaunch() <= l.Launch
}

func (node Running) plan(files *Config, keepCleanups bool) Reload {
	next := *node.Config
	next.Rules, next.Specs, next.Env, next.Apps = files.Rules, files.Specs, files.Env, nil
	next.Permissions, next.at.files, next.at.unlistedJobs = maps.Clone(next.Permissions), files.at.files, files.at.unlistedJobs
	node.takeMachines(&next, files)
	r := Reload{Config: &next}
	names := convert(slices.Concat(node.Config.Apps, files.Apps), func(a App) policy.App { return a.Name })
	for _, name := range union(names) {
		old, _ := node.Config.App(name)
		wanted, _ := files.App(name)
		changes := node.compareApp(old, wanted)
		if held := node.hold(old, wanted, keepCleanups); len(changes) > 0 && held.Effect != "" {
			for i, c := range changes {
				changes[i].Effect, changes[i].Advice, changes[i].Detail = held.Effect, held.Advice, held.Detail
				if held.Effect != Unusable { // there, Detail is read as the cause, and is logged
					changes[i].Detail = c.Detail
				}
			}
			wanted = old
		} else if slices.ContainsFunc(changes, func(c Change) bool { return needsRestart(c.Key) }) {
			r.Renewed = append(r.Renewed, name)
		}
		r.Changes = append(r.Changes, changes...)
		r.Changes = append(r.Changes, compareNeeds(node.Config, files, name)...)
		if wanted == nil {
			continue
		}
		a := *wanted
		if old != nil && old.HasWork() {
			a.Logs = old.Logs
		} else if permitted, said := files.Permissions[name]; said && a.HasWork() {
			next.Permissions = put(next.Permissions, name, permitted)
		}
		next.Apps = append(next.Apps, a)
	}
	if !next.cleanupsFit(node.Lease) && keepCleanups { // the files put more cleanups into one group
		next.Specs = node.Config.Specs
	}
	return r
}

// compareApp returns the changes of one app. One of the two definitions may be nil.
func (node Running) compareApp(old, wanted *App) (changes []Change) {
	switch {
	case wanted == nil:
		return []Change{{Key: appKey(old.Name), Effect: Removed}}
	case old == nil:
		return []Change{{Key: appKey(wanted.Name), Effect: Added, Detail: quoteListIfSet(wanted.Command)}}
	case old.isLike(*wanted):
		return nil
	}
	a, b := *old, *wanted
	a.Local = a.Local && b.Local // compare the same keys
	b.Local = a.Local
	if a.RestartGiven == b.RestartGiven { // print both, so that a new health check does not look like a change of restart
		a.RestartGiven, b.RestartGiven = true, true
	}
	// This key restarts nothing. It also counts if the files only write its default out: see App.hashedSettings.
	if before, after := a.Cleanup.onFailureText(), b.Cleanup.onFailureText(); before != after {
		changes = append(changes, Change{Key: appKey(a.Name) + ".cleanup.on_failure", Effect: Changed, Detail: fromTo(before, after)})
		a.Cleanup.Blocks = b.Cleanup.Blocks
	}
	if a.HasNoData != b.HasNoData && slices.Equal(a.Data, b.Data) { // that answer restarts nothing either
		changes = append(changes, Change{Key: appKey(a.Name) + ".data.none", Effect: Changed, Detail: fromTo(fmt.Sprint(a.HasNoData), fmt.Sprint(b.HasNoData))})
		a.HasNoData = b.HasNoData
	}
	before, after := a.settings(), b.settings()
	for _, key := range before.Differing(after) {
		c := Change{Key: key, Effect: Changed, Detail: fromTo(before[key], after[key])}
		if strings.HasSuffix(key, ".env") {
			c.Detail = join(Settings(a.Env).Differing(b.Env), func(name string) string { return name + " " + fromTo(a.Env[name], b.Env[name]) })
		}
		if Advice(key) != "" && old.HasWork() {
			c.Effect, c.Advice = NotApplied, Advice(key)
		} else if needsRestart(key) && slices.Contains(node.Runs, old.Name) && !old.Schedule.IsSet() { // a job's run goes on
			c.Effect = Restarts
			if s := policy.FindSpec(node.Specs, old.Name); s != nil {
				c.Also = join(node.Config.NeededBy(old.Name), plain)
			}
		}
		changes = append(changes, c)
	}
	if !a.Local && a.Schedule.IsSet() != b.Schedule.IsSet() { // the times belong to the specification, but a job needs another runner
		changes = append(changes, Change{Key: appKey(a.Name) + ".schedule", Effect: Changed, Detail: fromTo(a.Schedule.String(), b.Schedule.String())})
	}
	if wanted.Local && !old.Local {
		changes = append(changes, Change{Key: appKey(old.Name), Effect: NotApplied, Advice: "The files make it a local app. Run \"regent apply\" if the cluster still distributes it. Then restart the node"})
	}
	return changes
}

func needsRestart(key string) bool {
	parts := strings.Split(key, ".")
	return len(parts) == 3 && Advice(key) == "" && !slices.Contains(keysWithoutRestart, parts[2])
}

// hold returns why an app keeps its old definition. The Effect is empty if the app may change.
func (node Running) hold(old, wanted *App, keepCleanups bool) Change {
	losesCommand := old != nil && (wanted == nil || !wanted.HasWork() && old.HasWork() && !slices.Contains(node.InGo, old.Name))
	switch {
	case losesCommand && (slices.Contains(node.Started, old.Name) || slices.Contains(node.Runs, old.Name)):
		return Change{Effect: NotApplied, Advice: fmt.Sprintf("The files no longer define %s, but it is started. To stop and remove it, run: regent apply", old.Name)}
	case wanted == nil, old != nil && len(node.compareApp(old, wanted)) == 0:
		return Change{}
	case keepCleanups && wanted.cleanupTime() > old.cleanupTime():
		return Change{Effect: NotApplied, Advice: adviceOnLease(wanted.Name)}
	}
	if err := node.Check(*wanted); errors.Is(err, ErrMachine) {
		return Change{Effect: Unusable, Advice: fmt.Sprintf("%s could not start with the new settings %v", wanted.Name, err)}
	} else if err != nil {
		return Change{Effect: Unusable, Advice: string(wanted.Name) + " could not start with the new settings. Fix them, and run the command again", Detail: err.Error()}
	}
	return Change{}
}

func adviceOnLease(app policy.App) string {
	return "The cleanup of " + string(app) + " does not fit into the lease that the node runs with. Restart the node"
}

func fromTo(a, b string) string { return cmp.Or(a, "(not set)") + " -> " + cmp.Or(b, "(not set)") }

// FileState says what the changes mean for somebody who looks at the node.
func (r Reload) FileState() policy.FileState {
	var state policy.FileState
	for _, c := range r.Changes {
		switch {
		case c.Effect.Applies():
			return policy.FilesChanged
		case c.Effect == Unusable, state == policy.FilesUnusable:
			state = policy.FilesUnusable
		case c.Key == "servers", c.Key == "arbiter": // a restart would not apply them either
		case c.Key != "distributed": // the state machine compares the specification
			state = policy.FilesPartly
		}
	}
	return state
}
