package config

// This file says which apps get a key of "defaults".

import (
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// ownKeys are the keys that apps can't share, with the reasons.
var ownKeys = map[string]string{
	"command":               "each app runs its own program",
	"unit":                  "a unit belongs to one app",
	"compose":               "a Compose project belongs to one app",
	"floating_ip":           "an address moves with one app",
	"announce":              "it points the clients of one app at its owner",
	"mount":                 "a disk moves with one app",
	"volume_dir":            "the volumes of the projects would mix",
	"data":                  "data belongs to one app, and only data: none fits several",
	"disposable":            "it names the directories or volumes of one app",
	"cleanup":               "it removes what one app leaves behind, while the others still run",
	"beside":                "it would put all apps into one group",
	"with":                  "it would put all apps into one group",
	"after":                 "the apps that it names would wait for themselves",
	"included_applications": "only one app may include another",
	"start_phases":          "they are the steps of one program",
}

// taker is an app with only its own keys.
type taker struct {
	App
	own      map[string]tree.Value // by the paths of its leaves; the key of a mapping is there too
	shared   map[string]leaf       // the defaults, by their paths
	listed   bool                  // it has an entry in distributed
	included bool                  // it is a part of another app
	group    []*taker              // all members, including this app
}

// findTakers returns all apps, sorted. Its first argument has the apps in distributed.
func (d *decoder) findTakers(apps map[policy.App]App, shared []leaf) (all []*taker) {
	if len(shared) == 0 {
		return nil
	}
	byPath := map[string]leaf{}
	for _, l := range shared {
		byPath[l.path()] = l
	}
	trial := newDecoder(d.zones) // the real reading reports the errors
	trial.config.Rules = d.config.Rules
	drafts, takers := maps.Clone(apps), map[policy.App]*taker{}
	field := appEntries(&drafts)
	for _, v := range d.apps {
		for _, p := range entriesOf(v) {
			trial.errors = nil // too many would end the reading
			field.read(&trial, mapping(p.Key, p.Value), "apps")
		}
	}
	for _, name := range sortedKeys(drafts) {
		_, listed := apps[name]
		t := &taker{App: drafts[name], own: map[string]tree.Value{}, shared: byPath, listed: listed}
		t.group, takers[name], all = []*taker{t}, t, append(all, t)
	}
	for _, v := range d.apps {
		for _, p := range entriesOf(v) {
			if t := takers[policy.App(p.Key.Text)]; t != nil {
				t.noteOwn(p.Value)
			}
		}
	}
	for _, t := range all {
		for _, name := range t.partners() {
			t.join(takers[name])
		}
		for _, name := range t.Included {
			if part := takers[name]; part != nil {
				part.included = true
			}
		}
	}
	return all
}

func (t *taker) noteOwn(definition tree.Value) {
	for _, l := range leavesOf(definition) {
		t.own[l.outer.Text] = tree.Value{}
		t.own[l.path()] = l.value
	}
}

// join makes one group of two. findGroups reports an unknown app, and a group that is too large.
func (t *taker) join(other *taker) {
	if other == nil || slices.Contains(t.group, other) || len(t.group)+len(other.group) > policy.TogetherMax {
		return
	}
	group := slices.Concat(t.group, other.group)
	for _, member := range group {
		member.group = group
	}
}

// mentions reports whether the app sets one of these keys, or turns it off.
func (t *taker) mentions(paths ...string) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		_, ok := t.own[path]
		return ok
	})
}

func (t *taker) sets(path string) bool { return t.mentions(path) && !isNull(t.own[path]) }

// value returns the text of the app's own key, or else that of the default. It is empty if neither is there.
func (t *taker) value(path string) string {
	if t.sets(path) {
		return t.own[path].Text
	}
	if t.gets(path) {
		return t.shared[path].value.Text
	}
	return ""
}

// gets reports whether the app gets this default.
func (t *taker) gets(path string) bool {
	l, ok := t.shared[path]
	return ok && ruleFor(l).fits(t) && !t.overrides(l)
}

func (t *taker) inGroup(is func(*taker) bool) bool { return slices.ContainsFunc(t.group, is) }

// overrides reports whether the app's own keys, or those of its group, replace a default.
func (t *taker) overrides(l leaf) bool {
	outer := l.outer.Text
	if t.mentions(l.path()) || isNull(t.own[outer]) {
		return true
	}
	switch l.path() {
	case "nodes":
		if t.inGroup(func(m *taker) bool { return m.listed || m.sets("nodes") }) {
			return true
		}
		// Only the member with the timeout gets the list, so that the group has that timeout.
		return !t.mentions("failover_timeout") && t.inGroup(func(m *taker) bool { return m.mentions("failover_timeout") })
	case "type", "on_crash_loop":
		return t.sets("restart.when")
	case "restart.max":
		return restartWhen(t.own["restart.when"].Text) == restartNever
	case "restart.when":
		return restartWhen(l.value.Text) == restartNever && t.sets("restart.max") && t.Restart.Max > 0
	}
	switch {
	case slices.Contains([]string{"failover_timeout", "takeover", "failback", "freeze"}, outer): // a group has one value
		return !t.sets(outer) && t.inGroup(func(m *taker) bool { return m.mentions(outer) })
	case l.isCheckKind():
		return t.mentions(convert(checkKinds, func(kind string) string { return outer + "." + kind })...)
	case l.inner.Text == "ca_file", l.inner.Text == "skip_verify":
		return slices.Contains(checkKeys, outer) && t.mentions(outer+".ca_file", outer+".skip_verify")
	}
	return false
}

// rule says which apps a default fits.
type rule struct {
	fits func(*taker) bool
	whom string // completes "it is for"
}

func ruleFor(l leaf) rule {
	if slices.Contains(checkKeys, l.outer.Text) {
		return ruleForCheck(l.outer.Text, l.inner.Text)
	}
	switch l.path() {
	case "stop.signal":
		return forCommands
	case "restart.when":
		if restartWhen(l.value.Text) == restartOnFailure {
			return rule{func(t *taker) bool { return !t.isJob() && !t.isService() }, "commands and apps in Go that are not jobs"}
		}
		return forAllButJobs
	case "restart.within":
		return forAllButJobs
	case "restart.backoff":
		return rule{func(t *taker) bool { return !t.isJob() || t.value("restart.max") != "" }, "apps that restart"}
	}
	switch l.outer.Text {
	case "nodes":
		if l.value.Text == each {
			return rule{(*taker).mayRunOnEachNode, "apps that need no list of nodes"}
		}
		return rule{func(t *taker) bool { return !t.listed && !t.included }, "apps without an entry in distributed"}
	case "failover_timeout":
		return rule{(*taker).hasNodes, "apps with a list in the key nodes"}
	case "takeover", "failback":
		return rule{(*taker).isDistributed, "apps with nodes"}
	case "freeze":
		return rule{(*taker).mayFreeze, "apps with nodes that can be frozen"}
	case "limits":
		return forCommands
	case "user", "group", "dir":
		return rule{(*taker).startsPrograms, "apps with a command, an exec check, a cleanup or announce"}
	case "env", "logs":
		return rule{func(t *taker) bool { return t.isService() || t.startsPrograms() }, "commands, units and Compose projects"}
	case "type":
		return forAllButJobs
	case "on_crash_loop":
		return rule{func(t *taker) bool { return !t.isJob() || len(t.partners()) == 0 }, "apps that are not jobs with the key with"}
	case "schedule":
		return rule{(*taker).isJob, "jobs"}
	case "data":
		return rule{func(t *taker) bool { return t.Unit != "" && t.Compose == "" && len(t.Mounts) == 0 }, "units without a mount"}
	case "max_lag":
		return rule{func(t *taker) bool { return len(t.Data) > 0 }, "apps with data"}
	case "copy_every":
		return rule{func(t *taker) bool { return len(t.Data) > 0 && t.isDistributed() }, "apps with data and nodes"}
	case "copy_pause":
		return rule{func(t *taker) bool { return t.value("copy_every") != "" && (t.Defined() || t.isService()) }, "apps with copy_every that are not written in Go"}
	case "copy_bandwidth", "copy_except", "database_copies":
		return rule{func(t *taker) bool { return t.value("copy_every") != "" }, "apps with copy_every"}
	}
	return rule{func(*taker) bool { return true }, "all apps"}
}

var (
	forCommands   = rule{func(t *taker) bool { return len(t.Command) > 0 }, "apps with a command"}
	forAllButJobs = rule{func(t *taker) bool { return !t.isJob() }, "apps that are not jobs"}
)

func ruleForCheck(check, key string) rule {
	var r rule
	switch key {
	case "http", "tcp":
		r = rule{func(*taker) bool { return true }, "all apps"}
	case "exec":
		r = rule{func(t *taker) bool { return check == "eligible" || t.Defined() || t.isService() }, "apps that are not written in Go"}
	case "notify":
		r = forCommands
	case "ca_file", "skip_verify":
		return rule{func(t *taker) bool { return strings.HasPrefix(t.value(check+".http"), "https:") }, "apps whose " + check + " has an https URL"}
	default:
		return rule{func(t *taker) bool { return t.hasCheck(check, checkKinds...) }, "apps with the check " + check}
	}
	if check == "eligible" {
		return rule{(*taker).isDistributed, "apps with nodes"}
	}
	return rule{func(t *taker) bool { return r.fits(t) && !t.isJob() }, r.whom + ", except jobs"}
}

func (t *taker) isJob() bool { return t.Schedule.IsSet() }

// isService reports whether systemd or Docker starts the app's programs.
func (t *taker) isService() bool { return t.Unit != "" || t.Compose != "" }

// hasNodes reports whether the key "nodes" gives the app a list.
func (t *taker) hasNodes() bool {
	return (t.sets("nodes") || t.gets("nodes")) && t.value("nodes") != each
}

func (t *taker) mayRunOnEachNode() bool {
	return !t.listed && !t.included && len(t.group) == 1 && t.keyForOneNode() == ""
}

func (t *taker) isDistributed() bool {
	return t.isJob() || t.inGroup(func(m *taker) bool { return m.listed || m.hasNodes() })
}

func (t *taker) hasCheck(check string, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool { return t.sets(check+"."+kind) || t.gets(check+"."+kind) })
}

// startsPrograms reports whether the node itself starts a program for the app.
func (t *taker) startsPrograms() bool {
	hasExec := func(check string) bool { return t.hasCheck(check, "exec") }
	hasCommand := len(t.Command) > 0 || len(t.Cleanup.Command) > 0 || len(t.Announce.Command) > 0
	return hasCommand || slices.ContainsFunc(checkKeys, hasExec)
}

func (t *taker) mayFreeze() bool {
	isBarred := func(m *taker) bool {
		a := m.App
		a.freezeGiven = false // the key overrides the default anyway
		inGo := !a.Defined() && !m.isService()
		return (m == t || !m.isJob()) && (inGo || a.freezeBar() != "")
	}
	turnsOff := t.shared["freeze"].value.Text == "0" || t.shared["freeze"].value.Text == "0s"
	return t.isDistributed() && (turnsOff || !t.inGroup(isBarred))
}
