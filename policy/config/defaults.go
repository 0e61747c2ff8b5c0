package config

// This file reads the key "defaults", and hands its keys to the apps. fit.go says which apps get a key.

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// defaults returns a field that only remembers its values. It prints nothing, because each app prints the keys that it has got.
func defaults() field {
	return field{
		allowed: "keys of an app",
		read:    func(d *decoder, v tree.Value, _ string) { d.defaults = append(d.defaults, v) },
		print:   func() string { return "" },
	}
}

// leaf is one value of an app or of the defaults. Each key of a nested mapping is a leaf of its own.
type leaf struct {
	outer tree.Value // the app's key, such as stop
	inner tree.Value // the nested key, such as timeout; its Text is empty if there is none
	value tree.Value
}

func (l leaf) path() string {
	if l.inner.Text == "" {
		return l.outer.Text
	}
	return l.outer.Text + "." + l.inner.Text
}

func (l leaf) at() Position { return cmp.Or(l.inner.At, l.outer.At) }

// definition returns a mapping for an app that has only this leaf.
func (l leaf) definition() tree.Value {
	if l.inner.Text == "" {
		return mapping(l.outer, l.value)
	}
	return mapping(l.outer, mapping(l.inner, l.value))
}

// isCheckKind reports whether the leaf says what a check does. A check has only one such key.
func (l leaf) isCheckKind() bool {
	return slices.Contains(checkKeys, l.outer.Text) && slices.Contains(checkKinds, l.inner.Text)
}

var (
	checkKeys  = []string{"ready", "health", "eligible"}
	checkKinds = []string{"http", "tcp", "exec", "notify"}

	// mergedKeys have mappings, whose keys an app overrides one by one.
	mergedKeys = append([]string{"env", "limits", "stop", "restart", "logs", "failback", "schedule"}, checkKeys...)
)

func mapping(key, value tree.Value) tree.Value {
	return tree.Value{At: key.At, Kind: tree.Map, Erlang: value.Erlang, Pairs: []tree.Pair{{Key: key, Value: value}}}
}

// entriesOf returns the entries of a mapping in either syntax. Unlike decoder.pairs, it reports no errors.
func entriesOf(v tree.Value) []tree.Pair {
	pairs := slices.Clip(v.Pairs)
	for _, item := range v.Items {
		if item.IsPair() {
			pairs = append(pairs, tree.Pair{Key: item.Items[0], Value: item.Items[1]})
		}
	}
	return pairs
}

// leavesOf returns the leaves of an app's definition. It writes short forms out.
func leavesOf(definition tree.Value) (leaves []leaf) {
	for _, p := range entriesOf(definition) {
		l := leaf{outer: p.Key, value: p.Value}
		nested := func(name string) tree.Value { return tree.Value{At: p.Key.At, Kind: tree.String, Text: name} }
		switch name := p.Key.Text; {
		case !slices.Contains(mergedKeys, name), isNull(p.Value):
		case name == "restart" && p.Value.IsText():
			l.inner = nested("when")
		case slices.Contains(checkKeys, name) && p.Value.Text == "notify":
			l.inner, l.value.Kind, l.value.Text = nested("notify"), tree.Bool, "true"
		default:
			for _, inner := range entriesOf(p.Value) {
				leaves = append(leaves, leaf{p.Key, inner.Key, inner.Value}.withoutAuto())
			}
			continue
		}
		leaves = append(leaves, l.withoutAuto())
	}
	return leaves
}

// isNull reports whether a value turns a default off. An empty value does not, because it is often a mistake.
func isNull(v tree.Value) bool {
	return v.Kind == tree.Null && v.Spelled || v.Kind == tree.Atom && (v.Text == "null" || v.Text == "undefined")
}

// readDefaults reports the errors and warnings of the defaults once, and returns their leaves. A later file replaces single leaves.
func (d *decoder) readDefaults() (shared []leaf) {
	for _, v := range d.defaults {
		d.checkDefaults(v)
		later := leavesOf(v)
		replaced := map[string]bool{}
		for _, l := range later {
			replaced[l.path()] = true
			for _, kind := range checkKinds {
				replaced[l.outer.Text+"."+kind] = replaced[l.outer.Text+"."+kind] || l.isCheckKind()
			}
		}
		shared = slices.DeleteFunc(shared, func(l leaf) bool { return replaced[l.path()] })
		shared = append(shared, slices.DeleteFunc(later, func(l leaf) bool { return isNull(l.value) })...)
	}
	return shared
}

// checkDefaults reads one block into an app that has checks, because a default may set only their times.
func (d *decoder) checkDefaults(v tree.Value) {
	a := newApp("", d.config.Rules)
	for _, key := range []string{"type", "restart.max"} { // those of an earlier block don't count
		delete(d.entryAt, entryID{key, ""})
	}
	for _, c := range []*policy.Check{&a.Checks.Ready, &a.Checks.Health, &a.Checks.Eligible} {
		c.HTTP = "https://localhost"
	}
	keys := a.keys()
	for i, k := range keys {
		if reason, own := ownKeys[k.name]; own {
			keys[i].read = refuseDefault(reason)
		}
	}
	dataKey := findKey(keys, "data")
	refuseData := dataKey.read
	dataKey.read = func(d *decoder, v tree.Value, what string) {
		if !saysNoData(v) {
			refuseData(d, v, what)
		}
	}
	times := findKey(keys, "schedule")
	refuseCron := refuseDefault("it would turn every app into a job")
	findKey(times.keys, "cron").read = refuseCron
	times.read = func(d *decoder, v tree.Value, what string) {
		if v.IsText() {
			refuseCron(d, v, what)
		} else {
			d.object(v, what, what+".", times.keys)
		}
	}
	d.object(v, inDefaults, "", keys)
	d.checkRestartWhen(a)
}

func refuseDefault(reason string) func(*decoder, tree.Value, string) {
	return func(d *decoder, v tree.Value, what string) {
		d.errorf(v.At, "%s can't be in defaults, because %s", what, reason).Hint = "move it to the app that needs it"
	}
}

// readApps reads the definitions in all files, and adds the defaults. It reports whether the defaults are usable.
func (d *decoder) readApps(apps map[policy.App]App) bool {
	d.checkAppNames()
	before := len(d.errors)
	shared := d.readDefaults()
	var given []sharedLeaf
	if len(d.errors) == before {
		given = d.chooseDefaults(d.findTakers(apps, shared), shared)
	}
	usable := len(d.errors) == before
	field := appEntries(&apps)
	// An app may set only the times of a check, so it needs the kind first. All other defaults need the app's own keys first.
	d.giveDefaults(field, given, leaf.isCheckKind)
	for _, v := range d.apps {
		field.read(d, withoutNulls(v, shared), "apps")
	}
	for _, name := range sortedKeys(apps) {
		d.checkRestartWhen(apps[name])
	}
	d.giveDefaults(field, given, func(l leaf) bool { return !l.isCheckKind() })
	return usable
}

// maxSharedValues bounds the time and memory for the copies of the defaults.
const maxSharedValues = 500_000

// sharedLeaf is a default, with the apps that get it.
type sharedLeaf struct {
	leaf
	apps []policy.App
}

func (d *decoder) chooseDefaults(takers []*taker, shared []leaf) (given []sharedLeaf) {
	values := 0
	for _, l := range shared {
		l.value.Walk(func(string, tree.Value) { values++ })
	}
	if values*len(takers) > maxSharedValues {
		d.errorf(shared[0].at(), "%d values in defaults for %d apps are too many", values, len(takers)).Hint = "keep fewer keys in defaults"
		return nil
	}
	for _, l := range shared {
		rule, s, fitsSome := ruleFor(l), sharedLeaf{leaf: l}, false
		for _, t := range takers {
			if !rule.fits(t) {
				continue
			}
			fitsSome = true
			if !t.overrides(l) {
				s.apps = append(s.apps, t.Name)
			}
		}
		if !fitsSome {
			d.warnf(l.at(), "the default %s fits no app: it is for %s", tree.Clip(l.path()), rule.whom).Hint = hintForUnusedDefault(l)
		}
		given = append(given, s)
	}
	return given
}

// hintForUnusedDefault knows that the default is seldom the mistake. More often an app lacks a key.
func hintForUnusedDefault(l leaf) string {
	switch l.outer.Text {
	case "copy_every", "max_lag":
		return "give an app the keys that it lacks, such as data: /srv/wiki and nodes: all. Without data, nothing is copied"
	case "copy_pause", "copy_bandwidth", "copy_except", "database_copies":
		return "give an app the keys data and copy_every, or remove the default"
	}
	return "give an app the key that it lacks, or remove the default"
}

// giveDefaults reads the chosen defaults into their apps. It drops the warnings, because checkDefaults has reported them.
func (d *decoder) giveDefaults(apps field, given []sharedLeaf, chosen func(leaf) bool) {
	warnings := slices.Clone(d.warnings)
	for _, s := range given {
		if !chosen(s.leaf) {
			continue
		}
		for _, app := range s.apps {
			at := cmp.Or(d.entryAt[entryID{"apps", string(app)}], d.config.at.distributed)
			apps.read(d, mapping(tree.Value{At: at, Kind: tree.String, Text: string(app)}, s.definition()), "apps")
			d.entryAt[entryID{"defaults." + s.path(), string(app)}] = s.at()
		}
	}
	d.warnings = warnings
}

// keyAt returns the place of the first of these keys that the app has from the defaults, or else the place of the app.
func (d *decoder) keyAt(app policy.App, paths ...string) Position {
	for _, path := range paths {
		if at, shared := d.entryAt[entryID{"defaults." + path, string(app)}]; shared {
			return at
		}
	}
	return d.entryAt[entryID{"apps", string(app)}]
}

// withoutNulls returns the value of "apps" without the keys that only turn a default off.
func withoutNulls(apps tree.Value, shared []leaf) tree.Value {
	if len(shared) == 0 {
		return apps
	}
	paths := map[string]bool{}
	for _, l := range shared {
		paths[l.outer.Text], paths[l.path()] = true, true
	}
	return editEntries(apps, func(_ string, definition tree.Value) (tree.Value, bool) {
		return editEntries(definition, func(outer string, v tree.Value) (tree.Value, bool) {
			if isNull(v) {
				return v, !paths[outer]
			}
			rest := editEntries(v, func(inner string, v tree.Value) (tree.Value, bool) {
				return v, !isNull(v) || !paths[outer+"."+inner]
			})
			emptied := len(entriesOf(v)) > 0 && len(rest.Pairs)+len(rest.Items) == 0
			return rest, !emptied
		}), true
	})
}

// editEntries returns a copy of a mapping in either syntax. The function returns the new value of an entry, and whether to keep it.
func editEntries(v tree.Value, edit func(string, tree.Value) (tree.Value, bool)) tree.Value {
	edited := v
	edited.Pairs, edited.Items = nil, nil
	for _, p := range v.Pairs {
		if value, keep := edit(p.Key.Text, p.Value); keep {
			edited.Pairs = append(edited.Pairs, tree.Pair{Key: p.Key, Value: value})
		}
	}
	for _, item := range v.Items {
		if item.IsPair() {
			value, keep := edit(item.Items[0].Text, item.Items[1])
			if !keep {
				continue
			}
			item.Items = []tree.Value{item.Items[0], value}
		}
		edited.Items = append(edited.Items, item)
	}
	return edited
}
