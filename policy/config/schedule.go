package config

// This file reads the key "schedule", which makes an app a job.

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/job/calendar"
	"github.com/regent/regent/policy/node"
)

// schedule returns the field for a mapping, or just a line of a crontab.
func schedule(a *App) field {
	s := &a.Schedule
	noteZone := func(d *decoder, v *tree.Value) { d.entryAt[entryID{"zone", string(a.Name)}] = v.At }
	f := inline([]key{
		{"cron", bind(&s.Cron, "crontab times", quoteIfSet, (*decoder).cron), "The times of a [job](jobs.md). Short form: `schedule: \"30 2 * * *\"`."},
		{"zone", bind(&s.Zone, "time zone", quoteIfSet, (*decoder).zone).before(noteZone).withDefault("UTC"), "A zone such as `Europe/Berlin`."},
		{"timeout", duration((*time.Duration)(&s.Timeout), time.Second), "A longer run is stopped, and has failed."},
		{"catch_up", duration((*time.Duration)(&s.CatchUp), time.Minute).withDefault("1h"), "How late a run may start."},
	})
	readMapping := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		before := len(d.errors)
		if v.IsMapping() {
			readMapping(d, v, what)
		} else {
			s.Cron = d.cron(v, what)
		}
		if !s.IsSet() && len(d.errors) == before {
			d.errorf(v.At, "schedule has no cron").Hint = `add the times, such as cron: "30 2 * * *"`
		}
		s.CatchUp = policy.Duration(s.LatestStart())
		d.entryAt[entryID{"schedule", string(a.Name)}] = v.At
	}
	return f.printIfUnset(func() bool { return !s.IsSet() }, "")
}

func (d *decoder) cron(v tree.Value, what string) string {
	if !v.IsText() {
		d.expected(v, "the times of a crontab line for "+what).Hint = `write one line in quotes, such as "30 2 * * *"`
		return ""
	}
	line, err := calendar.Parse(v.Text)
	if e, bad := errors.AsType[*calendar.Error](err); bad {
		d.errorf(v.At, "%s: %s", what, e.Cause).Hint = e.Hint
	} else if line.Surprise != nil {
		d.warnf(v.At, "%s: %s", what, line.Surprise.Cause).Hint = line.Surprise.Hint
	}
	return strings.ToLower(strings.Join(strings.Fields(v.Text), " ")) // all nodes must have the same text
}

func (d *decoder) zone(v tree.Value, what string) string {
	name := d.text(v, "a time zone such as Europe/Berlin")
	_, err := d.zones.Find(name)
	if e, bad := errors.AsType[*calendar.Error](err); bad {
		d.errorf(v.At, "%s: %s", what, e.Cause).Hint = e.Hint
	}
	if name == "UTC" {
		return ""
	}
	return name
}

func anyZone(string) (*time.Location, error) { return time.UTC, nil }

func (c *Config) isJob(app policy.App) bool {
	a, ok := c.App(app)
	return ok && a.Schedule.IsSet()
}

// LacksZone reports whether the app is a job whose times are UTC only because the files name no zone.
func (c *Config) LacksZone(app policy.App) bool {
	_, lacks := slices.BinarySearch(c.at.jobsWithoutZone, app)
	return lacks
}

// distributeJobs lets a job without an entry in distributed run on any one node: a job is never a local app.
// The lists of sync don't count, because they differ between nodes.
func (d *decoder) distributeJobs(c *Config, withoutCommand []string) {
	nodes := union(c.DistributedNodes(), c.Servers)
	var added []policy.Spec
	for _, a := range c.Apps {
		if _, listed := c.Spec(a.Name); listed || !a.Schedule.IsSet() {
			continue
		}
		if len(nodes) == 0 {
			d.warnf(d.entryAt[entryID{"schedule", string(a.Name)}], "these files name no nodes for the job %s", a.Name).Hint = "unless this machine is a cluster of its own, give the job the key nodes"
			continue
		}
		if similar := MostSimilar(string(a.Name), withoutCommand); similar != "" {
			problem := misspelledApp(a.Name, similar, c.at.distributed)
			d.warnf(problem.Position, "%s", problem.Message).Hint = problem.Hint
		}
		added = append(added, policy.Spec{App: a.Name, Groups: [][]node.Name{nodes}})
		c.at.unlistedJobs = append(c.at.unlistedJobs, a.Name)
	}
	c.addSpecs(added)
}

// SpecsBeside returns Specs for a cluster that already has the given specification. There an edit of servers changes no list:
// a job without an entry in distributed keeps the list that it got from the voters of the first boot, for as long as the
// entries name the same nodes. Any other list may be from an entry that was removed, so it follows the files.
func (c *Config) SpecsBeside(cluster []policy.Spec, firstVoters []node.Name) []policy.Spec {
	if len(c.at.unlistedJobs) == 0 {
		return c.Specs
	}
	listed := func(specs []policy.Spec) []node.Name {
		var groups [][]node.Name
		for _, s := range specs {
			if _, unlisted := slices.BinarySearch(c.at.unlistedJobs, s.App); !unlisted {
				groups = append(groups, s.Groups...)
			}
		}
		return union(groups...)
	}
	nodes := listed(c.Specs)
	if !slices.Equal(nodes, listed(cluster)) {
		return c.Specs
	}
	specs, arbiter := slices.Clone(c.Specs), []node.Name{c.Arbiter} // the arbiter is a voter, but gets no jobs
	for _, job := range c.at.unlistedJobs {
		own, old := policy.FindSpec(specs, job), policy.FindSpec(cluster, job)
		if own == nil || old == nil || !old.Schedule.IsSet() || len(old.Groups) != 1 {
			continue
		}
		if slices.Equal(union(old.Groups[0], arbiter), union(nodes, firstVoters, arbiter)) {
			own.Groups = old.Groups
		}
	}
	return specs
}

// WithOwnJobs returns the configuration of a node with the embedded NATS. If the files have neither distributed nor servers,
// the node founds a cluster with those of sync, and the jobs run there. It does not change c.
func (c *Config) WithOwnJobs(self node.Name) *Config {
	nodes := slices.DeleteFunc(union(c.Sync.Mandatory, c.Sync.Optional, []node.Name{self}), func(n node.Name) bool { return n == c.Arbiter })
	if len(c.Specs) > 0 || len(nodes) == 0 || c.ClientOnly(self) || c.countApps(func(a App) bool { return a.Schedule.IsSet() }) == 0 {
		return c
	}
	c = new(*c)
	c.Apps, c.Specs = slices.Clone(c.Apps), nil
	for i, a := range c.Apps {
		if a.Schedule.IsSet() {
			c.Apps[i].Local, c.Specs = false, append(c.Specs, c.Distribute(a.Name, 0, [][]node.Name{nodes}))
		}
	}
	return c
}

// checkJobs refuses the keys that need an app which runs all the time.
func (d *decoder) checkJobs(c *Config, groups map[policy.App][]policy.App) {
	for i, a := range c.Apps {
		for _, other := range a.After {
			if c.isJob(other) {
				e := d.errorf(d.entryAt[reference(a.Name, "after", other)], "%s can't start after %s, which has a schedule", a.Name, other)
				e.Hint = "remove it from after. To run two programs in order, call both from one script"
			}
		}
		for _, other := range a.partners() {
			if c.isJob(other) && !a.Schedule.IsSet() {
				e := d.errorf(d.partnerAt(&a, other), "%s can't run with %s, which has a schedule", a.Name, other)
				e.Hint = "turn it round: give " + string(other) + " the key with: [" + string(a.Name) + "]"
			}
		}
		refuse := func(given bool, what, hint string) {
			if given && a.Schedule.IsSet() {
				d.errorf(d.entryAt[entryID{"schedule", string(a.Name)}], "%s has a schedule, so it can't have %s", a.Name, what).Hint = hint
			}
		}
		refuse(a.Checks.Ready.IsSet(), "ready", "remove ready. The exit status tells whether a run has worked")
		refuse(len(a.FloatingIPs) > 0, "floating_ip", "give the address to another app, and name that app in the job's key with")
		refuse(a.Type != policy.Temporary, "type: "+string(a.Type), "remove type. The end of a run never ends the node")
		refuse(len(a.Mounts) > 0 && !a.HasProcesses(), "only a mount", "add the command or the unit that the job runs")
		if a.Schedule.IsSet() {
			d.checkRetries(&c.Apps[i])
			d.warnAboutJob(c, a, groups[a.Name])
		}
	}
}

// areJoinedWithoutJobs reports whether the apps would be one group even if no job had the key "with". Their present group has these members.
func (c *Config) areJoinedWithoutJobs(apps, members []policy.App) bool {
	group := apps[:1:1]
	for range members {
		for _, member := range members {
			a, _ := c.App(member)
			if linked := append([]policy.App{a.Name}, a.partners()...); !a.Schedule.IsSet() && slices.ContainsFunc(linked, func(b policy.App) bool { return slices.Contains(group, b) }) {
				group = union(group, linked)
			}
		}
	}
	return len(union(group, apps)) == len(group)
}

// warnAboutJob names what a job's keys mean, if that is probably not what the writer has meant.
func (d *decoder) warnAboutJob(c *Config, a App, group []policy.App) {
	at := d.entryAt[entryID{"schedule", string(a.Name)}]
	if _, given := d.entryAt[entryID{"zone", string(a.Name)}]; !given {
		c.at.jobsWithoutZone = append(c.at.jobsWithoutZone, a.Name)
	}
	if slices.ContainsFunc(a.Command, func(word string) bool { return strings.Contains(word, `\%`) }) {
		d.warnf(at, `the command of %s has \%%. Cron removes that backslash, and regent passes it on`, a.Name).Hint = `if the line comes from a crontab, write % without a backslash`
	}
	if apps := slices.DeleteFunc(slices.Clone(a.With), c.isJob); len(apps) > 1 && !c.areJoinedWithoutJobs(apps, group) {
		d.warnf(at, "the job %s makes %s a group, so they fail and move together", a.Name, join(apps, plain)).Hint = "name one app in with, and the others in after"
	}
	if len(a.With) > 0 && a.CrashLoopGiven && a.OnCrashLoop != policy.CrashNextNode && a.OnCrashLoop != newApp(a.Name, c.Rules).OnCrashLoop {
		d.warnf(at, "on_crash_loop has no effect, because the job %s follows %s", a.Name, a.With[0]).Hint = "remove it"
	}
}
