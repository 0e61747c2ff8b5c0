// Package tree (not for users) parses Erlang terms and YAML into one tree of values with their positions.
//
// The parsers accept any input: they never panic, and limits bound their time and memory.
package tree

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxValues limits the values of one file. Each takes about 200 bytes of memory.
const maxValues = 500_000

// Position is a place in a file. Line and Column count from 1, Column in characters. Line 0 means
// the whole file.
type Position struct {
	File         string
	Line, Column int
}

func (p Position) String() string {
	if p.Line == 0 {
		return p.File
	}
	return p.File + ":" + p.lineColumn()
}

func (p Position) lineColumn() string { return fmt.Sprintf("%d:%d", p.Line, p.Column) }

// after returns the position at the end of a text that begins at p.
func (p Position) after(text string) Position {
	for _, r := range text {
		p.Column++
		if r == '\n' {
			p.Line, p.Column = p.Line+1, 1
		}
	}
	return p
}

// Error is a syntax error.
type Error struct {
	Position
	Message string
}

func (e *Error) Error() string { return e.Position.String() + ": " + e.Message }

// fail stops the parser with a panic. The function catch turns the panic into an error.
func fail(at Position, format string, args ...any) {
	panic(&Error{at, fmt.Sprintf(format, args...)})
}

func catch(file string, err **Error) {
	switch r := recover().(type) {
	case nil:
	case *Error:
		*err = r
	default: // the YAML library can panic on broken input
		*err = &Error{Position{File: file}, fmt.Sprintf("the file is not readable: %v", r)}
	}
}

// Kind is the type of a Value.
type Kind uint8

// The kinds of values. Only YAML has Null and Bool. Only Erlang has Atom, Fun, ImproperList and
// Tuple.
const (
	Null Kind = iota
	Bool
	Int
	Float
	String // also an Erlang binary
	Atom
	Fun
	List
	ImproperList // [a|b]; the last item is the tail
	Tuple
	Map
)

// Value is a value in a file.
type Value struct {
	At      Position
	Kind    Kind
	Erlang  bool    // false: YAML
	Spelled bool    // the Null was written as null or ~, and not left empty
	binary  bool    // the String was written as <<…>>
	Text    string  // the text of a scalar; numbers are decimal
	Raw     string  // a number or boolean as YAML has it, an Erlang integer, or the bytes of a binary
	Older   string  // the number that YAML 1.1 reads, if YAML 1.2 reads something else: 010, 1_000
	Items   []Value // the elements of a list or tuple
	Pairs   []Pair  // the entries of a map, as written; a key may occur twice
}

// Pair is an entry of a map.
type Pair struct{ Key, Value Value }

// IsText reports whether v is a string, a binary or an atom.
func (v Value) IsText() bool { return v.Kind == String || v.Kind == Atom }

// IsList reports whether v is a list. In Erlang, "" is an empty list too.
func (v Value) IsList() bool { return v.Kind == List || v.Erlang && v.Kind == String && v.Text == "" }

// IsPair reports whether v is a tuple with two elements.
func (v Value) IsPair() bool { return v.Kind == Tuple && len(v.Items) == 2 }

// IsMapping reports whether v is a map, or has Erlang pairs as its elements.
func (v Value) IsMapping() bool { return v.Kind == Map || slices.ContainsFunc(v.Items, Value.IsPair) }

// Walk calls visit for v and for each value and key in it. A value in a mapping or in an Erlang pair comes with its key.
func (v Value) Walk(visit func(key string, inner Value)) { v.walk("", visit) }

func (v Value) walk(key string, visit func(string, Value)) {
	visit(key, v)
	for i, item := range v.Items {
		if key = ""; i == 1 && v.Kind == Tuple {
			key = v.Items[0].Text
		}
		item.walk(key, visit)
	}
	for _, p := range v.Pairs {
		p.Key.walk("", visit)
		p.Value.walk(p.Key.Text, visit)
	}
}

// String describes v for an error message.
func (v Value) String() string {
	switch v.Kind {
	case Bool, Atom:
		return Clip(v.Text)
	case Int, Float:
		return "the number " + Clip(v.Text)
	case String:
		return "the string " + strconv.Quote(Clip(v.Text))
	}
	return [...]string{
		Null: "nothing", Fun: "a fun", List: "a list", ImproperList: "an improper list", Tuple: "a tuple", Map: "a mapping",
	}[v.Kind]
}

// Clip shortens text from a file for a message.
func Clip(s string) string {
	if short := fmt.Sprintf("%.60s", s); short != s {
		return short + "…"
	}
	return s
}

// formatFloat always writes a decimal point, also before an exponent. Otherwise YAML would not read a
// float.
func formatFloat(f float64) string {
	s := strconv.FormatFloat(f, 'g', -1, 64)
	if mantissa, _, _ := strings.Cut(s, "e"); !strings.Contains(mantissa, ".") {
		return mantissa + ".0" + s[len(mantissa):]
	}
	return s
}
