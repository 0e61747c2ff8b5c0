package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/job/calendar"
	"github.com/regent/regent/policy/node"
)

// decoder reads the values of files into a Config. After an error its methods return a zero value and
// continue, so that the user sees all errors at once.
type decoder struct {
	config           *Config
	zones            calendar.Zones
	errors, warnings Diagnostics

	// decoder.finish uses these fields after the last file.
	apps       []tree.Value // the value of "apps" in each file, not decoded yet
	defaults   []tree.Value // the same for "defaults"
	strays     []stray
	hostsAt    map[node.Name]Position // host names that stand for nodes
	entryAt    map[entryID]Position
	includedAt map[policy.App][]Position // positions of the elements of App.Included

	emptyApps    map[policy.App]tree.Value // the apps without a key in any file
	appsWithKeys map[policy.App]bool

	suspects Diagnostics  // warnings that are probably the cause of all errors
	unitless []bareNumber // see suggestUnits
	trial    bareNumber   // a text to read in the place of one such number

	// If no file sets "rules", the first non-empty one of these fields is used.
	distributedRules, appRules, lastRules policy.Rules
}

func newDecoder(zones calendar.Zones) decoder {
	return decoder{
		zones:      zones,
		config:     newConfig(),
		entryAt:    map[entryID]Position{},
		includedAt: map[policy.App][]Position{},
		lastRules:  policy.RegentRules,
	}
}

// entryID identifies an entry of a mapping, for example {"addresses", "node1@a"}.
type entryID struct{ key, name string }

func rulesOfSyntax(v tree.Value) policy.Rules {
	if v.Erlang {
		return policy.ErlangRules
	}
	return policy.RegentRules
}

// errorf adds an error. The caller may set the Hint of the result.
func (d *decoder) errorf(at Position, format string, args ...any) *Diagnostic {
	return d.errors.add(at, fmt.Sprintf(format, args...))
}

func (d *decoder) warnf(at Position, format string, args ...any) *Diagnostic {
	return d.warnings.add(at, fmt.Sprintf(format, args...))
}

// toleratef is for a fault with which a node of an earlier release has booted. See Diagnostic.BarsReload.
func (d *decoder) toleratef(at Position, format string, args ...any) *Diagnostic {
	w := d.warnf(at, format, args...)
	d.warnings[len(d.warnings)-1].cause = errTolerated // that may be the line which stands for all further warnings
	return w
}

func (d *decoder) expected(v tree.Value, what string) *Diagnostic {
	e := d.errorf(v.At, "expected %s, found %v", what, v)
	e.Hint = templateHint(v.Text)
	return e
}

func (d *decoder) expectedPair(v tree.Value, what string) {
	if v.Kind != tree.Tuple || v.IsPair() {
		d.expected(v, what)
		return
	}
	d.errorf(v.At, "expected %s, found a tuple with %d elements, not 2", what, len(v.Items)).Hint = "check where the braces close"
}

// object reads a mapping with known keys. In errors, the prefix comes before the name of each key.
func (d *decoder) object(v tree.Value, what, prefix string, keys []key) {
	for _, p := range d.namedPairs(v, what) {
		name := p.Key.Text
		switch k := findKey(keys, name); {
		case len(d.errors) > maxReports:
			return // stop early, so that a huge invalid file doesn't take long
		case k != nil:
			k.read(d, p.Value, prefix+name)
		case name == "nats" && (what == "ready" || what == "health"):
			d.errorf(p.Key.At, "%s is not supported by this version", prefix+name)
		default:
			d.errorf(p.Key.At, "unknown key %s in %s", tree.Clip(name), what).Hint = unknownKeyHint(p, what, keys)
		}
	}
}

func findKey(keys []key, name string) *key {
	if i := slices.IndexFunc(keys, func(k key) bool { return k.name == name }); i >= 0 {
		return &keys[i]
	}
	return nil
}

// namedPairs reads a mapping whose keys must be strings or atoms.
func (d *decoder) namedPairs(v tree.Value, what string) []tree.Pair {
	return slices.DeleteFunc(d.pairs(v, what), func(p tree.Pair) bool {
		if !p.Key.IsText() {
			d.expected(p.Key, "a key of "+what)
		}
		return !p.Key.IsText()
	})
}

// pairs reads a mapping, or an Erlang list of pairs. Repeated keys are errors.
func (d *decoder) pairs(v tree.Value, what string) []tree.Pair {
	pairs := v.Pairs
	switch {
	case v.Kind == tree.Map, v.Kind == tree.Null:
	case !v.Erlang:
		e := d.expected(v, "a mapping for "+what)
		e.Hint = cmp.Or(e.Hint, mappingHint(v, what))
	case !v.IsList():
		d.expected(v, "{Key, Value} pairs for "+what)
	default:
		for _, item := range v.Items {
			if !item.IsPair() {
				d.expectedPair(item, "{Key, Value} pairs for "+what)
				return nil
			}
			pairs = append(pairs, tree.Pair{Key: item.Items[0], Value: item.Items[1]})
		}
	}
	if len(pairs) > maxEntries {
		d.errorf(pairs[maxEntries].Key.At, "more than %d entries in %s", maxEntries, what)
		return nil
	}
	unique := make([]tree.Pair, 0, len(pairs))
	seen := map[string]Position{}
	for _, p := range pairs {
		name := p.Key.AsKey()
		if first, again := seen[name]; again {
			d.errorf(p.Key.At, "duplicate key %s in %s, first in line %d", tree.Clip(name), what, first.Line)
			continue
		}
		seen[name] = p.Key.At
		unique = append(unique, p)
	}
	return unique
}

func (d *decoder) list(v tree.Value, what string) []tree.Value {
	switch {
	case !v.IsList():
		e := d.expected(v, what)
		e.Hint = cmp.Or(e.Hint, listHint(v))
	case len(v.Items) > maxEntries:
		d.errorf(v.Items[maxEntries].At, "more than %d entries in %s", maxEntries, what)
	default:
		return v.Items
	}
	return nil
}

// oneOrList returns the items of a list, or any other value as the only item.
func (d *decoder) oneOrList(v tree.Value, what string) []tree.Value {
	if !v.IsList() {
		return []tree.Value{v}
	}
	return d.list(v, what)
}

// text reads a string that is not empty.
func (d *decoder) text(v tree.Value, what string) string {
	if v.IsText() && v.Text == "" {
		d.errorf(v.At, "expected %s, found an empty string", what)
	}
	return d.textOrEmpty(v, what)
}

// textOrEmpty reads a string. It accepts a number as it is written. It refuses YAML's true and null,
// because they are often mistakes.
func (d *decoder) textOrEmpty(v tree.Value, what string) string {
	switch {
	case strings.ContainsRune(v.Text, 0):
		d.errorf(v.At, "%s contains a zero byte", what)
	case v.IsText():
		return v.Text
	case v.Kind == tree.Bool:
		d.expected(v, what).Hint = "put it in quotes"
	case v.Raw != "":
		return v.Raw
	default:
		d.expected(v, what)
	}
	return ""
}

func readWord[T ~string](d *decoder, v tree.Value, what string, choices ...T) T {
	if !slices.Contains(choices, T(v.Text)) {
		last := len(choices) - 1
		e := d.expected(v, fmt.Sprintf("%s or %s for %s", join(choices[:last], plain), choices[last], what))
		e.Hint = cmp.Or(e.Hint, wordHint(v, what))
		return ""
	}
	return T(v.Text)
}

func (d *decoder) bool(v tree.Value, what string) bool {
	if v.Kind == tree.String || v.Text != "true" && v.Text != "false" {
		d.expected(v, "true or false for "+what)
	}
	return v.Text == "true"
}

func (d *decoder) app(v tree.Value) policy.App { return readName(d, v, "an app name", policy.ParseApp) }
func (d *decoder) node(v tree.Value) node.Name { return readName(d, v, "a node name", node.Parse) }

func readName[T any](d *decoder, v tree.Value, what string, parse func(string) (T, error)) T {
	s := d.text(v, what)
	name, err := parse(s)
	if err != nil && s != "" {
		d.errorf(v.At, "%v", err).Hint = templateHint(s)
	}
	return name
}

// nodes reads node names and notes their positions in the map. A name that the map has already is an error.
func (d *decoder) nodes(items []tree.Value, what string, seen map[node.Name]Position) (names []node.Name) {
	for _, item := range items {
		n := d.nodeOrHost(item)
		if first, again := seen[n]; again {
			d.errorf(item.At, "node %s is repeated in %s, first at %v", n, what, first)
		} else if n != "" {
			seen[n] = item.At
			names = append(names, n)
		}
	}
	return names
}

// maxDuration is the limit of Erlang's timers, 49 days.
const maxDuration = (1<<32 - 1) * time.Millisecond

// duration reads a Go duration from YAML, or a number of units from Erlang.
func (d *decoder) duration(v tree.Value, what string, unit, least time.Duration) time.Duration {
	units := words("seconds", "milliseconds")(unit == time.Second)
	if d.trial.at == v.At && d.trial.text != "" {
		v.Text = d.trial.text
	}
	n, err := time.ParseDuration(v.Text)
	if v.Erlang {
		count, _ := strconv.ParseInt(v.Text, 10, 34) // saturates, so the product can't overflow
		n, err = time.Duration(count)*unit, nil
	}
	switch {
	case v.Erlang && v.Kind != tree.Int:
		d.expected(v, "an integer number of "+units+" for "+what)
	case err != nil && (v.Kind == tree.Int || v.Kind == tree.Float):
		d.errorf(v.At, "%s has no unit", what).Hint = "the units are ms, s, m and h"
		d.unitless = append(d.unitless, bareNumber{v.At, v.Text})
	case err != nil:
		e := d.expected(v, "a duration like 5s or 200ms for "+what)
		e.Hint = cmp.Or(e.Hint, "the units are ms, s, m and h, without a space; a day is 24h")
	case n < 0:
		d.errorf(v.At, "%s must not be negative, found %s", what, tree.Clip(v.Text))
	case n < least && n == 0:
		d.errorf(v.At, "%s must be greater than 0", what)
	case n < least:
		d.errorf(v.At, "%s must be at least %v, found %v", what, least, n)
	case n > maxDuration:
		d.errorf(v.At, "%s is too long, at most %v", what, maxDuration)
	case n%time.Millisecond != 0:
		d.errorf(v.At, "%s must be whole milliseconds, found %v", what, n)
	default:
		return n
	}
	return 0
}

func (d *decoder) timeout(v tree.Value, what string, least time.Duration) policy.Timeout {
	if v.Text == "infinity" {
		return policy.Infinite
	}
	if v.Erlang && v.Kind != tree.Int {
		d.expected(v, "milliseconds or infinity for "+what)
		return 0
	}
	return policy.Timeout(d.duration(v, what, time.Millisecond, least))
}
