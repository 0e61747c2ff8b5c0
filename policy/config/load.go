package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// Reader returns the content of a file. For a missing file, the error must wrap fs.ErrNotExist.
type Reader func(path string) ([]byte, error)

// These limits bound the time and memory for any input. Measure before you raise one.
const (
	SizeMax     = 4 << 20 // bytes of all files together
	maxIncludes = 200
	maxEntries  = 10_000 // of one list or mapping
)

// Load reads files in this order, with the files that they include. File names may omit ".config".
// The error is a [Diagnostics].
func Load(read Reader, files ...string) (*Config, error) { return LoadWithParams(read, files, nil) }

// LoadWithParams is Load with parameters that override the files.
func LoadWithParams(read Reader, files []string, params []Param) (*Config, error) {
	return LoadWithZones(read, anyZone, files, params)
}

// LoadWithZones is LoadWithParams, and also refuses a time zone that does not exist. Pass time.LoadLocation.
func LoadWithZones(read Reader, zones func(string) (*time.Location, error), files []string, params []Param) (*Config, error) {
	seen := contents{}
	read = readOnce(seen.recording(read))
	load := func(trial bareNumber) *loader {
		l := &loader{read: read, decoder: newDecoder(zones)}
		l.trial = trial
		l.load(files, params)
		return l
	}
	l := load(bareNumber{})
	if len(l.errors) > 0 {
		l.suggestUnits(load)
		return nil, l.errors.sorted(l.files)
	}
	l.config.Warnings, l.config.at.origin.read = l.warnings.sorted(l.files), seen
	return l.config, nil
}

func (l *loader) load(files []string, params []Param) {
	l.config.at.origin = origin{files: slices.Clone(files), params: params}
	for _, name := range files {
		l.files = append(l.files, name)
		if found, src, err := l.find(name); err != nil {
			l.errorf(Position{File: name}, "%v", err).cause = err
		} else {
			l.file(found, src, nil)
		}
	}
	for _, p := range params {
		l.files = append(l.files, p.pair.Key.At.File)
		l.section(p.section, tree.Value{Erlang: true, Kind: tree.Map, Pairs: []tree.Pair{p.pair}})
	}
	l.finish()
	report := l.warnf
	if len(l.errors) > 0 {
		report = l.errorf // a lookalike may be the cause of the errors
	}
	for _, r := range l.lookalikes {
		report(r.Position, "%s", r.Message)
	}
	if len(l.errors) > 0 && len(l.suspects) > 0 {
		l.errors = l.suspects // the other errors would blame apps that are right
	}
	for _, s := range l.suspects {
		l.warnf(s.Position, "%s", s.Message).Hint = s.Hint
	}
}

// Files returns the names of the files that Load has read, also of included ones.
func (c *Config) Files() []string { return slices.Clone(c.at.files) }

// Param is a key on the command line of erl: -kernel KEY TERM.
type Param struct {
	section string
	pair    tree.Pair
}

// ParseParam checks the syntax of a parameter.
func ParseParam(section, key, term string) (Param, error) {
	name := "-" + section + " " + key // errors show this text instead of a file name
	keys, _, err := tree.ParseErlang(name, []byte(key+" ."))
	if err != nil || len(keys) != 1 || keys[0].Kind != tree.Atom {
		return Param{}, fmt.Errorf("%q is not an atom", key)
	}
	keys[0].At = Position{File: name}
	terms, _, err := tree.ParseErlang(name, []byte(term+" ."))
	if err != nil {
		return Param{}, fmt.Errorf("column %d of %q: %s", err.Column, term, err.Message)
	}
	if len(terms) != 1 {
		return Param{}, fmt.Errorf("expected one term, found %q", term)
	}
	return Param{section, tree.Pair{Key: keys[0], Value: terms[0]}}, nil
}

type loader struct {
	decoder
	read       Reader
	files      []string     // in the order of reading
	lookalikes []tree.Error // the warnings of tree.ReadYAML
	includes   int
	size       int // bytes of all files
}

// find reads the first file that exists. It tries each name also with ".config".
func (l *loader) find(names ...string) (string, []byte, error) {
	var tried notFound
	for _, name := range names {
		tried = append(tried, name, strings.TrimSuffix(name, ".config")+".config")
	}
	tried = slices.Compact(tried)
	for _, name := range tried {
		if src, err := l.read(name); !errors.Is(err, fs.ErrNotExist) {
			return name, src, err
		}
	}
	return "", nil, tried
}

// notFound has the file names that were tried.
type notFound []string

func (n notFound) Error() string { return "no such file, looked for " + strings.Join(n, ", ") }
func (n notFound) Unwrap() error { return fs.ErrNotExist }

// file decodes one file. The last argument lists the files that include it, outermost first.
func (l *loader) file(name string, src []byte, parents []string) {
	l.files, l.config.at.files = append(l.files, name), append(l.config.at.files, name)
	l.size += len(src)
	plain := tree.PlainText(src)
	defer l.nameForeignFile(name, plain, len(l.errors))
	switch err := tree.RefuseZeroBytes(name, plain); {
	case l.size > SizeMax:
		l.errorf(Position{File: name, Line: 1, Column: 1}, "the configuration is larger than %d MiB", SizeMax>>20)
	case err != nil:
		l.errorf(err.Position, "%s", err.Message)
	case isErlang(name, plain):
		l.config.at.erlangFiles = append(l.config.at.erlangFiles, name)
		l.erlangFile(name, plain, parents)
	default:
		l.yamlFile(name, src)
	}
}

// isErlang detects a file's syntax from its first character, and from its name only if that is ambiguous.
func isErlang(name string, src []byte) bool {
	src = bytes.Trim(src, " \t\r\n\f\v\ufeff")
	switch {
	case len(src) == 0, src[0] == '{':
		return strings.HasSuffix(name, ".config") || bytes.HasSuffix(src, []byte("."))
	case src[0] == '%':
		return !bytes.HasPrefix(src, []byte("%YAML")) && !bytes.HasPrefix(src, []byte("%TAG"))
	}
	return src[0] == '['
}

func (l *loader) yamlFile(name string, src []byte) {
	v, warnings, err := tree.ReadYAML(name, src)
	l.lookalikes = append(l.lookalikes, warnings...)
	switch {
	case err != nil:
		l.errorf(err.Position, "%s", err.Message)
	case v.Kind != tree.Map:
		l.expected(v, "a mapping with keys like distributed and apps")
	default:
		if len(v.Pairs) == 0 {
			l.warnf(v.At, "the file has no settings")
		}
		l.lastRules = policy.RegentRules
		l.object(withoutEnvelope(v), atTop, "", l.config.keys())
	}
}

// withoutEnvelope returns the configuration in the output of "regent config show --json". Any other file stays as it is.
func withoutEnvelope(v tree.Value) tree.Value {
	if len(v.Pairs) != 2 {
		return v
	}
	values := map[string]tree.Value{}
	for _, p := range v.Pairs {
		values[p.Key.Text] = p.Value
	}
	if values["schema"].Text == "1" && values["config"].Kind == tree.Map {
		return values["config"]
	}
	return v
}

func (l *loader) erlangFile(name string, src []byte, parents []string) {
	const form = "a list of {Application, [{Key, Value}]}"
	switch terms, end, err := tree.ParseErlang(name, src); {
	case err != nil:
		l.errorf(err.Position, "%s", err.Message)
	case len(terms) == 0:
		l.errorf(end, "unexpected end of file, expected "+form)
	case len(terms) > 1:
		l.errorf(terms[1].At, "second term, expected one list")
	case terms[0].Kind != tree.List:
		l.expected(terms[0], form)
	default:
		l.sections(terms[0].Items, append(slices.Clip(parents), name))
	}
}

// sections reads the sections and includes of an Erlang file, in their order.
func (l *loader) sections(items []tree.Value, parents []string) {
	seen := map[string]Position{}
	for _, item := range items {
		switch {
		case item.Kind == tree.String:
			l.include(item, parents)
		case item.IsPair() && isKernelKey(item.Items[0].Text):
			l.misplaced(l.errorf, stray{item.Items[0].Text, outerList, item.Items[1]})
		case item.IsPair() && item.Items[0].Kind == tree.Atom:
			app := item.Items[0]
			if first, again := seen[app.Text]; again {
				l.errorf(app.At, "duplicate application %s, first at %v", app.Text, first)
				continue
			}
			seen[app.Text] = app.At
			l.noteStray(stray{app.Text, outerList, item.Items[1]})
			l.section(app.Text, item.Items[1])
		default:
			l.expectedPair(item, `{Application, [{Key, Value}]} or "FILE"`)
		}
	}
}

// include looks for a file beside the including file first, then in the working directory.
func (l *loader) include(v tree.Value, parents []string) {
	if l.includes++; l.includes > maxIncludes {
		if l.includes == maxIncludes+1 {
			l.errorf(v.At, "more than %d includes", maxIncludes)
		}
		return
	}
	names := []string{v.Text}
	if beside := path.Join(path.Dir(v.At.File), v.Text); !path.IsAbs(v.Text) && beside != v.Text {
		names = []string{beside, v.Text}
	}
	name, src, err := l.find(names...)
	if err != nil {
		l.errorf(v.At, "include %q: %v", tree.Clip(v.Text), err).cause = err
		return
	}
	if i := slices.IndexFunc(parents, func(p string) bool { return path.Clean(p) == path.Clean(name) }); i >= 0 {
		l.errorf(v.At, "include cycle: %s includes %s", strings.Join(parents[i:], " includes "), name)
		return
	}
	l.file(name, src, parents)
}

func (d *decoder) section(app string, v tree.Value) {
	d.lastRules = policy.ErlangRules
	if app == "regent" {
		_, keys := d.config.erlangKeys()
		d.object(v, app, "", keys)
	} else {
		d.environment(app, v)
	}
}

// environment reads the section of an application other than regent. Real files have many
// parameters of kernel that regent doesn't use, so these are only warnings.
func (d *decoder) environment(app string, v tree.Value) {
	var keys []key
	if app == "kernel" {
		keys, _ = d.config.erlangKeys()
	}
	for _, p := range d.namedPairs(v, app) {
		name := p.Key.Text
		switch k := findKey(keys, name); {
		case k != nil && v.Erlang:
			k.read(d, p.Value, name)
			continue
		case k != nil:
			d.errorf(p.Key.At, "%s is in the wrong place for YAML", name).Hint = misplacedKeyHint(name)
			continue
		case app != "kernel" && resembles(app, "regent") && findKey(d.config.keys(), name) != nil:
			d.warnf(p.Key.At, "%s has no effect in %s", name, app).Hint = "did you mean regent?"
		case app == "kernel" && v.Erlang:
			d.warnf(p.Key.At, "kernel parameter %s has no effect here", tree.Clip(name)).Hint = spellingHint(name, keys)
		}
		d.findStrays(app, p)
		p.Value.Walk(d.warnAboutNumber)
		d.config.Env[app] = put(d.config.Env[app], name, p.Value.JSONWithLists())
	}
}

// syncPrefix is Erlang's prefix for the keys that YAML has under "sync".
const syncPrefix = "sync_nodes_"

// erlangKeys divides the keys between the two sections of an Erlang file.
func (c *Config) erlangKeys() (kernel, regent []key) {
	for _, k := range c.keys() {
		switch {
		case k.name == "sync":
			for _, inner := range k.keys {
				inner.name = syncPrefix + inner.name
				kernel = append(kernel, inner)
			}
		case slices.Contains(inKernel, k.name):
			kernel = append(kernel, k)
		case k.name != "application_env":
			regent = append(regent, k)
		}
	}
	return kernel, regent
}
