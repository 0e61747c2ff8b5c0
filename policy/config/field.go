package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

// key is a row of the tables in keys.go.
type key struct {
	name string
	field
	meaning string // Markdown for docs/configuration.md; may be empty if the value has keys itself
}

// field reads and prints one Go variable. This file has the fields for common types of values.
// special.go has those that only one key uses.
type field struct {
	// read stores v in the variable. The last parameter is the key's name, for errors.
	read func(d *decoder, v tree.Value, what string)
	// print returns the variable as YAML, or "" to leave the key out. A block begins with a line
	// break. A text that begins with "# " turns the whole line into a comment.
	print func() string

	// The tables in docs/configuration.md are generated from these fields.
	allowed string // the possible values, in Markdown
	entry   string // placeholder for the names in a mapping, such as NODE in addresses.NODE
	keys    []key  // the nested keys of the value, or of each entry

	choices   []string // all possible values, for the schema; nil: there are others
	usual     string   // the default, if print leaves it out
	takesAuto bool     // see orAuto
}

// before returns a field that calls a function before it reads a value.
func (f field) before(prepare func(*decoder, *tree.Value)) field {
	read := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		prepare(d, &v)
		read(d, v, what)
	}
	return f
}

// at returns a field that also stores the position of its value, for errors that are found later.
func (f field) at(dst *Position) field {
	return f.before(func(_ *decoder, v *tree.Value) { *dst = v.At })
}

// withDefault returns a field that names its default in the manual, although it prints none.
func (f field) withDefault(value string) field {
	f.usual = value
	return f
}

// printIfUnset returns a field that prints another text while its variable is not set.
func (f field) printIfUnset(unset func() bool, instead string) field {
	print := f.print
	f.print = func() string {
		if unset() {
			return instead
		}
		return print()
	}
	return f
}

// bind returns a field that stores its value in *dst. A later configuration file replaces the whole value.
func bind[T any](dst *T, allowed string, format func(T) string, read func(*decoder, tree.Value, string) T) field {
	return field{
		allowed: allowed,
		read:    func(d *decoder, v tree.Value, what string) { *dst = read(d, v, what) },
		print:   func() string { return format(*dst) },
	}
}

// text returns the field for a string that is not empty. The last argument describes the string in errors.
func text(dst *string, expected string) field {
	return bind(dst, "string", quoteIfSet, func(d *decoder, v tree.Value, _ string) string { return d.text(v, expected) })
}

func nodeName(dst *node.Name) field {
	return bind(dst, "node", quoteIfSet, func(d *decoder, v tree.Value, _ string) node.Name { return d.nodeOrHost(v) })
}

func appName(dst *policy.App) field {
	return bind(dst, "app", quoteIfSet, func(d *decoder, v tree.Value, _ string) policy.App { return d.app(v) })
}

func boolean(dst *bool) field {
	return bind(dst, "`true`, `false`", strconv.FormatBool, (*decoder).bool)
}

// negatedBoolean returns the field for a boolean that is true by default. The variable holds its opposite.
func negatedBoolean(off *bool) field {
	return bind(off, "`true`, `false`", words("false", ""), func(d *decoder, v tree.Value, what string) bool {
		return !d.bool(v, what)
	})
}

// either returns the field for a choice of two words. The first word means true.
func either(dst *bool, yes, no string) field {
	f := bind(dst, code(yes)+", "+code(no), words(yes, no), func(d *decoder, v tree.Value, what string) bool {
		return readWord(d, v, what, yes, no) == yes
	})
	f.choices = []string{yes, no}
	return f
}

func oneOf[T ~string](dst *T, choices ...T) field {
	f := bind(dst, join(choices, code), quoteIfSet, func(d *decoder, v tree.Value, what string) T {
		return readWord(d, v, what, choices...)
	})
	f.choices = convert(choices, plain)
	return f
}

func integer(dst *int, low, high int) field {
	return bind(dst, "integer", strconv.Itoa, func(d *decoder, v tree.Value, what string) int {
		v = d.number(v)
		n, err := strconv.Atoi(v.Text)
		switch {
		case v.Kind != tree.Int:
			d.expected(v, "an integer for "+what)
		case err != nil || n < low || n > high:
			d.errorf(v.At, "%s must be between %d and %d, found %s", what, low, high, tree.Clip(v.Text))
		default:
			return n
		}
		return *dst
	})
}

// optionalInteger is like integer, but has no default.
func optionalInteger(dst *int, low, high int) field {
	return integer(dst, low, high).printIfUnset(func() bool { return *dst == 0 }, "")
}

var bytesPattern = lazy.Compile(`^(\d+(?:\.\d+)?) ?(?:([KMGT])I?)?B?$`)

// byteCount returns the field for a size such as 512M. M, MB and MiB all mean 1024 K.
func byteCount(dst *policy.Bytes, least policy.Bytes) field {
	const most policy.Bytes = 1 << 50
	return bind(dst, "size", policy.Bytes.String, func(d *decoder, v tree.Value, what string) policy.Bytes {
		v = d.number(v)
		m := bytesPattern.FindStringSubmatch(strings.ToUpper(v.Text))
		if m == nil {
			d.expected(v, "a size like 512M or 2G for "+what)
			return *dst
		}
		n, _ := strconv.ParseFloat(m[1], 64) // a number that is too large becomes infinity
		n *= float64(int64(1) << (10 * strings.Index(" KMGT", m[2])))
		if n < float64(least) || n > float64(most) {
			d.errorf(v.At, "%s must be between %v and %v, found %s", what, least, most, tree.Clip(v.Text))
			return *dst
		}
		return policy.Bytes(n)
	}).printIfUnset(func() bool { return *dst < least }, "")
}

// processors returns the field for a number of processors. The kernel allows no less than 0.01.
func processors(dst *float64) field {
	format := func(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }
	return bind(dst, "number", format, func(d *decoder, v tree.Value, what string) float64 {
		if n, err := strconv.ParseFloat(v.Text, 64); err == nil && n >= 0.01 && n <= 10_000 {
			return n
		}
		d.expected(v, "a number between 0.01 and 10000 for "+what).Hint = "0.5 means half a processor"
		return *dst
	}).printIfUnset(func() bool { return *dst == 0 }, "")
}

// duration returns the field for a duration. Erlang files give it in milliseconds.
func duration(dst *time.Duration, least time.Duration) field {
	return bind(dst, "duration", time.Duration.String, func(d *decoder, v tree.Value, what string) time.Duration {
		return d.duration(v, what, time.Millisecond, least)
	}).printIfUnset(func() bool { return *dst < least }, "")
}

// seconds is like duration, but Erlang files give the value in seconds.
func seconds(dst *time.Duration) field {
	f := duration(dst, time.Second)
	f.read = func(d *decoder, v tree.Value, what string) { *dst = d.duration(v, what, time.Second, time.Second) }
	return f
}

// durationByStore is a duration with one default for the embedded NATS and one for an external NATS.
func durationByStore(dst *time.Duration, embedded, external time.Duration) field {
	comment := fmt.Sprintf("# %v, or %v with an external NATS", embedded, external)
	return autoDuration(dst, time.Millisecond).printIfUnset(func() bool { return *dst == 0 }, comment)
}

// timeout returns the field for a duration or infinity.
func timeout(dst *policy.Timeout, least time.Duration) field {
	return bind(dst, "duration, `infinity`", policy.Timeout.String, func(d *decoder, v tree.Value, what string) policy.Timeout {
		return d.timeout(v, what, least)
	}).printIfUnset(func() bool { return *dst == 0 && least > 0 }, "")
}

// nodeList returns the field for a list of nodes without repetitions.
func nodeList(dst *[]node.Name, at *listPositions) field {
	return bind(dst, "list of nodes", quoteList, func(d *decoder, v tree.Value, what string) []node.Name {
		*at = listPositions{v.At, map[node.Name]Position{}}
		return d.nodes(d.list(v, "a list of nodes for "+what), what, at.nodes)
	})
}

// block returns the field for a mapping with known keys. Each file changes only the keys that it has.
func block(keys []key) field {
	return field{
		keys:  keys,
		read:  func(d *decoder, v tree.Value, what string) { d.object(v, what, what+".", keys) },
		print: func() string { return printKeys(keys) },
	}
}

// inline is like block, but prints the mapping on one line.
func inline(keys []key) field {
	f := block(keys)
	f.print = func() string {
		set := slices.DeleteFunc(slices.Clone(keys), func(k key) bool { return k.print() == "" })
		return "{" + join(set, func(k key) string { return k.name + ": " + k.print() }) + "}"
	}
	return f
}

// entries returns the field for a mapping with names of the user's choice. Each file changes only the entries
// that it has. newEntry reads a name, and returns it with the default value. fieldOf returns the field
// for the value of an entry.
func entries[K ~string, V any](dst *map[K]V, placeholder string, newEntry func(*decoder, tree.Value) (K, V), fieldOf func(*V) field) field {
	var entry V // one field serves all entries, because the field of an app is costly to make
	inner := fieldOf(&entry)
	f := field{entry: placeholder, allowed: inner.allowed, keys: inner.keys}
	f.read = func(d *decoder, v tree.Value, what string) {
		for _, p := range d.pairs(v, what) {
			var name K
			name, entry = newEntry(d, p.Key)
			if earlier, ok := (*dst)[name]; ok {
				entry = earlier
			}
			inner.read(d, p.Value, what)
			if name != "" {
				d.entryAt[entryID{what, string(name)}] = p.Key.At
				*dst = put(*dst, name, entry)
			}
		}
	}
	f.print = func() string {
		return printMap(*dst, func(value V) string {
			entry = value
			return inner.print()
		})
	}
	return f
}

// put sets a key and returns the map. It creates the map if m is nil.
func put[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = value
	return m
}
