package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// decoder turns values into settings and collects errors. If one of its methods returns ok false,
// it has added the error already.
type decoder struct {
	errors   []Diagnostic
	warnings []Diagnostic

	// What the files say so far. A file replaces what earlier files say. finish turns the following
	// fields into those of config.
	config                       *Config
	distributed                  []entry
	mandatory, optional, servers nodeList
	permissions                  []located[Permission]
	addresses                    map[node.Name]located[Address]
	cookies                      map[node.Name]located[Foreign]
	apps                         map[policy.App]*definition
	syntax                       syntax // of the last section with apps, or of the last section if there are no apps
}

// nodeList is a list of nodes with its position.
type nodeList struct {
	nodes []located[node.Name]
	at    Position
}

func newDecoder() *decoder {
	return &decoder{
		config:    &Config{Ports: Ports{defaultClientPort, defaultClusterPort}},
		addresses: map[node.Name]located[Address]{},
		cookies:   map[node.Name]located[Foreign]{},
		apps:      map[policy.App]*definition{},
		syntax:    yaml,
	}
}

// storeIfOK returns a function that stores a value if ok is true.
func storeIfOK[T any](dst *T) func(T, bool) {
	return func(v T, ok bool) {
		if ok {
			*dst = v
		}
	}
}

func (d *decoder) add(diag Diagnostic) { collect(&d.errors, diag) }

// collect stores at most reportsMax+1 entries. The last one only tells sorted that there are more.
func collect(list *[]Diagnostic, diag Diagnostic) {
	if len(*list) > reportsMax {
		return
	}
	diag.Message = oneLine(diag.Message)
	*list = append(*list, diag)
}

func (d *decoder) errorf(at Position, hint, format string, args ...any) {
	d.add(Diagnostic{Position: at, Message: fmt.Sprintf(format, args...), Hint: hint})
}

func (d *decoder) warnf(at Position, hint, format string, args ...any) {
	collect(&d.warnings, Diagnostic{Position: at, Message: fmt.Sprintf(format, args...), Hint: hint})
}

// sorted sorts by position within each file. The files keep their order.
func sorted(list []Diagnostic) []Diagnostic {
	if len(list) > reportsMax {
		more := Diagnostic{Position: Position{File: list[reportsMax].File}, Message: fmt.Sprintf("there are more: only %d are shown", reportsMax)}
		return append(sorted(list[:reportsMax]), more)
	}
	order := map[string]int{}
	for _, e := range list {
		if _, seen := order[e.File]; !seen {
			order[e.File] = len(order)
		}
	}
	slices.SortStableFunc(list, func(a, b Diagnostic) int {
		if a.File != b.File {
			return order[a.File] - order[b.File]
		}
		return a.compare(b.Position)
	})
	return list
}

// field is a key of a section or mapping: its name, the function that reads its value, and its
// documentation.
type field struct {
	name string
	read func(value)
	doc  doc
}

// object reads a mapping with known keys.
func (d *decoder) object(v value, what string, fields ...field) {
	if len(d.errors) > reportsMax {
		return // saves time with a huge wrong file: further errors are not shown
	}
	d.eachKey(v, what, func(name string, p pair) {
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		switch {
		case what == theApp && slices.Contains(notYet, name):
			d.errorf(p.key.at, "", "%s is not supported by this version", name)
		case i < 0:
			d.errorf(p.key.at, d.suggest(name, fields), "unknown key %s in %s", clip(name), what)
		default:
			fields[i].read(p.val)
		}
	})
}

// eachKey calls read for each pair of a mapping whose keys are names.
func (d *decoder) eachKey(v value, what string, read func(name string, p pair)) {
	for _, p := range d.pairs(v, what) {
		if name, ok := p.key.str(); ok {
			read(name, p)
		} else {
			d.errorf(p.key.at, "", "expected a key of %s, found %v", what, p.key)
		}
	}
}

// pairs reads a mapping. Repeated keys are errors.
func (d *decoder) pairs(v value, what string) []pair {
	if v.kind == kindNull && v.syntax == yaml {
		return nil // YAML: nothing after the colon
	}
	pairs, bad, ok := v.entries()
	if !ok {
		d.errorf(bad.at, "", "expected %s, found %v", pairsOf(v, what), bad)
		return nil
	}
	if len(pairs) > entriesMax {
		d.tooMany(pairs[entriesMax].key.at, what)
		return nil
	}
	seen := map[string]Position{}
	var out []pair
	for _, p := range pairs {
		key := p.key.jsonKey()
		if first, again := seen[key]; again {
			d.errorf(p.key.at, "", "duplicate key %s in %s, first at %v", clip(key), what, first)
			continue
		}
		seen[key] = p.key.at
		out = append(out, p)
	}
	return out
}

func pairsOf(v value, what string) string {
	if v.syntax == erlang {
		return "{Key, Value} pairs for " + what
	}
	return "a mapping for " + what
}

// suggest returns a hint for an unknown key: the right place for it, a similar key, or all known
// keys.
func (d *decoder) suggest(name string, fields []field) string {
	if hint, ok := rightPlace(name); ok {
		return hint
	}
	best, distance := "", max(2, len(name)/4)+1
	for _, f := range fields {
		if n := editDistance(name, f.name); n < distance {
			best, distance = f.name, n
		}
	}
	if best != "" {
		return "did you mean " + best + "?"
	}
	var known []string
	for _, f := range fields {
		known = append(known, f.name)
	}
	return "known keys: " + strings.Join(known, ", ")
}

// rightPlace returns a hint for keys that people often put into the wrong place.
func rightPlace(name string) (hint string, ok bool) {
	switch name {
	case "sync_nodes_mandatory", "sync_nodes_optional", "sync_nodes_timeout":
		return fmt.Sprintf("in Erlang it belongs to the kernel section, in YAML it is sync: {%s: ...}", strings.TrimPrefix(name, "sync_nodes_")), true
	case "distributed", "permissions", "net_ticktime":
		return "in Erlang it belongs to the kernel section, in YAML to the top", true
	case "kernel", "regent":
		return "in YAML the keys of this section stand at the top", true
	}
	return "", false
}

// editDistance returns the Levenshtein distance of a and b.
func editDistance(a, b string) int {
	if len(a) > 100 || len(b) > 100 {
		return max(len(a), len(b))
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// text reads a string that is not empty.
func (d *decoder) text(v value, what string) (string, bool) {
	s, ok := d.anyText(v, what)
	if ok && s == "" {
		d.errorf(v.at, "", "expected %s, found an empty string", what)
		return "", false
	}
	return s, ok
}

// anyText reads a string. It accepts numbers as they are written, but not true and null, because
// they often mean something else.
func (d *decoder) anyText(v value, what string) (string, bool) {
	s, ok := v.str()
	if !ok && v.raw != "" {
		s, ok = v.raw, true
	}
	switch {
	case !ok && v.kind == kindBool:
		d.errorf(v.at, "put it in quotes", "expected %s, found %v", what, v)
	case !ok:
		d.errorf(v.at, "", "expected %s, found %v", what, v)
	case strings.ContainsRune(s, 0):
		d.errorf(v.at, "", "%s contains a zero byte", what)
		return "", false
	}
	return s, ok
}

// list reads a list.
func (d *decoder) list(v value, what string) ([]value, bool) {
	items, ok := v.list()
	if !ok {
		d.errorf(v.at, "", "expected %s, found %v", what, v)
	}
	if len(items) > entriesMax {
		d.tooMany(items[entriesMax].at, what)
		return nil, false
	}
	return items, ok
}

func (d *decoder) tooMany(at Position, what string) {
	d.errorf(at, "", "more than %d entries in %s", entriesMax, what)
}

func (d *decoder) node(v value) (located[node.Name], bool) {
	s, ok := d.text(v, "a node name")
	if !ok {
		return located[node.Name]{}, false
	}
	n, err := node.Parse(s)
	if err != nil {
		d.errorf(v.at, "", "%v", err)
		return located[node.Name]{}, false
	}
	return located[node.Name]{n, v.at}, true
}

// nodeList reads a list of different nodes.
func (d *decoder) nodeList(v value, what string) nodeList {
	list := nodeList{at: v.at}
	items, ok := d.list(v, "a list of nodes for "+what)
	if !ok {
		return list
	}
	seen := map[node.Name]Position{}
	for _, item := range items {
		if n, ok := d.node(item); ok && d.unrepeated(seen, n, what) {
			list.nodes = append(list.nodes, n)
		}
	}
	return list
}

// unrepeated adds n to seen. If n is already there, it reports an error and returns false.
func (d *decoder) unrepeated(seen map[node.Name]Position, n located[node.Name], what string) bool {
	first, again := seen[n.value]
	if again {
		d.errorf(n.at, "", "node %s is repeated in %s, first at %v", n.value, what, first)
		return false
	}
	seen[n.value] = n.at
	return true
}

func (d *decoder) app(v value) (policy.App, bool) {
	s, ok := d.text(v, "an app name")
	if !ok {
		return "", false
	}
	app, err := policy.ParseApp(s)
	if err != nil {
		d.errorf(v.at, "", "%v", err)
		return "", false
	}
	return app, true
}

func (d *decoder) bool(v value, what string) (b, ok bool) {
	if v.kind != kindBool && v.kind != kindAtom || v.text != "true" && v.text != "false" {
		d.errorf(v.at, "", "expected true or false for %s, found %v", what, v)
		return false, false
	}
	return v.text == "true", true
}

// integer reads an integer from low to high.
func (d *decoder) integer(v value, what string, low, high int) (int, bool) {
	n, err := strconv.Atoi(v.text)
	if v.kind != kindInt {
		d.errorf(v.at, "", "expected an integer for %s, found %v", what, v)
		return 0, false
	}
	if err != nil || n < low || n > high {
		d.errorf(v.at, "", "%s must be between %d and %d, found %s", what, low, high, clip(v.text))
		return 0, false
	}
	return n, true
}

// durationMax is the limit of Erlang's timers: 2^32-1 ms, 49 days.
const durationMax = (1<<32 - 1) * time.Millisecond

// duration reads a duration in whole milliseconds, at least `least`. In Erlang it is an integer,
// counted in unit. In YAML it is a Go duration.
func (d *decoder) duration(v value, what string, unit, least time.Duration) (time.Duration, bool) {
	n, ok := d.anyDuration(v, what, unit)
	switch {
	case !ok:
		return 0, false
	case n < 0:
		d.errorf(v.at, "", "%s must not be negative, found %s", what, clip(v.text))
	case n < least && n == 0:
		d.errorf(v.at, "", "%s must be greater than 0", what)
	case n < least:
		d.errorf(v.at, "", "%s must be at least %v, found %v", what, least, n)
	case n > durationMax:
		d.errorf(v.at, "", "%s is too long, at most %v", what, durationMax)
	case n%time.Millisecond != 0:
		d.errorf(v.at, "", "%s must be whole milliseconds, found %v", what, n)
	default:
		return n, true
	}
	return 0, false
}

func (d *decoder) anyDuration(v value, what string, unit time.Duration) (time.Duration, bool) {
	if v.syntax == erlang {
		return d.erlangDuration(v, what, unit)
	}
	if v.kind == kindInt && v.text == "0" {
		return 0, true
	}
	if v.kind == kindInt || v.kind == kindFloat {
		hint := fmt.Sprintf("write %sms or %ss", v.text, v.text)
		if unit == time.Second {
			hint = fmt.Sprintf("write %ss", v.text)
		}
		d.errorf(v.at, hint, "%s has no unit", what)
		return 0, false
	}
	n, err := time.ParseDuration(v.text)
	if v.kind != kindText || err != nil {
		d.errorf(v.at, "", "expected a duration like 5s or 200ms for %s, found %v", what, v)
		return 0, false
	}
	return n, true
}

func (d *decoder) erlangDuration(v value, what string, unit time.Duration) (time.Duration, bool) {
	if v.kind != kindInt {
		units := "milliseconds"
		if unit == time.Second {
			units = "seconds"
		}
		d.errorf(v.at, "", "expected an integer number of %s for %s, found %v", units, what, v)
		return 0, false
	}
	n, err := strconv.ParseInt(v.text, 10, 64)
	switch {
	case err != nil && strings.HasPrefix(v.text, "-"):
		return -1, true
	case err != nil || n > int64(durationMax/unit):
		return durationMax + 1, true
	}
	return time.Duration(n) * unit, true
}

// timeout reads a duration or infinity.
func (d *decoder) timeout(v value, what string, least time.Duration) (policy.Timeout, bool) {
	if s, ok := v.str(); ok && s == "infinity" {
		return policy.Infinite, true
	}
	if v.syntax == erlang && v.kind != kindInt {
		d.errorf(v.at, "", "expected milliseconds or infinity for %s, found %v", what, v)
		return 0, false
	}
	n, ok := d.duration(v, what, time.Millisecond, least)
	return policy.Timeout(n), ok
}
