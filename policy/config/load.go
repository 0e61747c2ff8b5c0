package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/policy/config/erlterm"
)

// Reader returns the content of a file. After an error that is fs.ErrNotExist, the search for an
// included file continues at the next place.
type Reader func(path string) ([]byte, error)

// Limits of a configuration. They limit the time and memory for any input. docs/configuration.md
// lists them. Some code needs time that grows with the square of such a value, so measure before
// you raise one.
const (
	SizeMax     = erlterm.MaxSize // bytes of all files together
	includesMax = 200
	entriesMax  = 10_000 // entries of one list or mapping: apps, nodes, hosts
	phasesMax   = 100    // start phases of an app
	partsMax    = 10     // levels of apps that include other apps
	reportsMax  = 100    // errors that are reported; the same for warnings
)

// Load reads files in this order, with the files that they include. File names may omit ".config".
// The error is a [Diagnostics] with all errors found.
func Load(read Reader, files ...string) (*Config, error) {
	l := loader{decoder: newDecoder(), read: read}
	for _, name := range files {
		l.load(name)
	}
	c := l.finish()
	if len(l.errors) > 0 {
		return nil, Diagnostics(sorted(l.errors))
	}
	return c, nil
}

type loader struct {
	*decoder
	read  Reader
	files int // included files
	size  int // bytes of all files
}

// load reads a file that the caller has named.
func (l *loader) load(name string) {
	found, src, err := l.find([]string{name})
	if err != nil {
		l.add(Diagnostic{Position: Position{File: name}, Message: err.Error(), cause: err})
		return
	}
	l.decodeFile(found, src, nil)
}

// find reads the first candidate that exists. It tries each name also with ".config".
func (l *loader) find(candidates []string) (string, []byte, error) {
	var tried []string
	for _, name := range candidates {
		tried = append(tried, name)
		if !strings.HasSuffix(name, ".config") {
			tried = append(tried, name+".config")
		}
	}
	for _, name := range tried {
		src, err := l.read(name)
		if err == nil || !errors.Is(err, fs.ErrNotExist) {
			return name, src, err
		}
	}
	return "", nil, notFound(tried)
}

// notFound is the list of names that were tried. It wraps fs.ErrNotExist.
type notFound []string

func (n notFound) Error() string { return "no such file, looked for " + strings.Join(n, ", ") }
func (n notFound) Unwrap() error { return fs.ErrNotExist }

// decodeFile reads one file. within are the files that include it, outermost first.
func (l *loader) decodeFile(name string, src []byte, within []string) {
	if l.size += len(src); l.size > SizeMax {
		l.errorf(Position{name, 1, 1}, "", "the configuration is larger than %d MiB", SizeMax>>20)
		return
	}
	within = append(slices.Clip(within), name)
	if isErlang(name, src) {
		l.erlang(name, src, within)
		return
	}
	v, err := parseYAML(name, bytes.TrimPrefix(src, []byte("\ufeff")))
	if err != nil {
		l.add(err.(Diagnostic))
		return
	}
	l.yamlFile(v)
}

// isErlang decides by the content. A file that begins with [ or with a comment of Erlang (%) is
// Erlang. A file that begins with { is Erlang if its last character is a dot or its name ends with
// .config. An empty file is Erlang if its name ends with .config.
func isErlang(name string, src []byte) bool {
	rest, comment := src, false
	for {
		rest = bytes.TrimLeft(rest, " \t\r\n\f\v\ufeff")
		if !bytes.HasPrefix(rest, []byte("%")) || bytes.HasPrefix(rest, []byte("%YAML")) || bytes.HasPrefix(rest, []byte("%TAG")) {
			break
		}
		_, rest, _ = bytes.Cut(rest, []byte("\n"))
		comment = true
	}
	switch {
	case len(rest) == 0:
		return comment || strings.HasSuffix(name, ".config")
	case rest[0] == '[':
		return true
	case rest[0] == '{':
		return comment || strings.HasSuffix(name, ".config") || bytes.HasSuffix(bytes.TrimRight(rest, " \t\r\n"), []byte("."))
	}
	return comment
}

// erlang reads the sections and includes of a file, in their order.
func (l *loader) erlang(name string, src []byte, within []string) {
	items, err := erlangItems(name, src)
	if err != nil {
		l.add(err.(Diagnostic))
		return
	}
	seen := map[string]Position{}
	for _, item := range items {
		switch {
		case item.kind == kindText:
			l.include(item, within)
		case item.kind == kindTuple && len(item.items) == 2 && item.items[0].kind == kindAtom:
			section := item.items[0]
			if first, again := seen[section.text]; again {
				l.errorf(section.at, "", "duplicate application %s, first at %v", section.text, first)
				continue
			}
			seen[section.text] = section.at
			l.section(section.text, item.items[1])
		default:
			l.errorf(item.at, "", "expected {Application, [{Key, Value}]} or \"FILE\", found %v", item)
		}
	}
}

// erlangItems returns the elements of the list in an Erlang configuration. The error is a
// Diagnostic.
func erlangItems(name string, src []byte) ([]value, error) {
	f, err := erlterm.Parse(src)
	if e, ok := errors.AsType[*erlterm.Error](err); ok {
		return nil, Diagnostic{Position: Position{name, e.Line, e.Column}, Message: e.Message}
	}
	if len(f.Terms) == 0 {
		p := f.Position(len(src))
		return nil, Diagnostic{Position: Position{name, p.Line, p.Column}, Message: "unexpected end of file, expected a list of {Application, [{Key, Value}]}"}
	}
	if len(f.Terms) > 1 {
		return nil, Diagnostic{Position: fromTerm(f, name, f.Terms[1]).at, Message: "second term, expected one list"}
	}
	v := fromTerm(f, name, f.Terms[0])
	if v.kind != kindList || f.Terms[0].Tail != nil {
		return nil, Diagnostic{Position: v.at, Message: fmt.Sprintf("expected a list of {Application, [{Key, Value}]}, found %v", v)}
	}
	if keysWithin(v, 0) > keysMax {
		return nil, deepKey(v.at)
	}
	return v.items, nil
}

// include reads an included file. It looks beside the including file first, then in the working
// directory.
func (l *loader) include(v value, within []string) {
	if l.files++; l.files > includesMax {
		if l.files == includesMax+1 {
			l.errorf(v.at, "", "more than %d includes", includesMax)
		}
		return
	}
	candidates := []string{v.text}
	if including := within[len(within)-1]; !path.IsAbs(v.text) {
		if beside := path.Join(path.Dir(including), v.text); beside != v.text {
			candidates = []string{beside, v.text}
		}
	}
	name, src, err := l.find(candidates)
	if err != nil {
		l.add(Diagnostic{Position: v.at, Message: fmt.Sprintf("include %s: %v", quote(v.text), err), cause: err})
		return
	}
	for i, outer := range within {
		if path.Clean(outer) == path.Clean(name) {
			l.errorf(v.at, "", "include cycle: %s", strings.Join(append(slices.Clone(within[i:]), name), " includes "))
			return
		}
	}
	l.decodeFile(name, src, within)
}
