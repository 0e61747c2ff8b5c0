package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// rewrite asks for datadriven's flag, which golden files of this package have.
func rewrite() bool { return flag.Lookup("rewrite").Value.String() == "true" }

const page = "../../docs/configuration.md"

// TestReferenceIsCurrent: the tables of the page are those of the decoder. With
// -rewrite they are written.
func TestReferenceIsCurrent(t *testing.T) {
	src, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(src)
	for _, made := range [][2]string{{"keys", keysTable()}, {"app keys", appKeysTable()}} {
		name, table := made[0], made[1]
		begin, end := "<!-- generated: "+name+" -->\n", "<!-- end: "+name+" -->\n"
		before, rest, ok := strings.Cut(text, begin)
		old, after, ok2 := strings.Cut(rest, end)
		if !ok || !ok2 {
			t.Fatalf("%s lacks the marks %q and %q", page, begin, end)
		}
		if old != table && !rewrite() {
			t.Errorf("the table %q of %s is not that of the code: go test ./policy/config -run TestReferenceIsCurrent -rewrite", name, page)
		}
		text = before + begin + table + end + after
	}
	if rewrite() {
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// refKey is one key of the configuration. Value, Default and Meaning are
// Markdown.
type refKey struct {
	YAML    string // path with dots; APP and NODE stand for a name
	Erlang  string // how it is written in a .config, "…" being its value
	Value   string
	Default string // empty: none
	Meaning string
}

// allKeys lists every key that Load knows, from the tables that it decodes with;
// a mapping with known keys is described by these.
func allKeys() []refKey {
	d := newDecoder()
	var keys []refKey
	for _, f := range d.yamlKeys() {
		keys = append(keys, f.keys("", "{regent, …}")...)
	}
	return keys
}

// keys are those of a field and, below it, of its value. parent is the path of
// the mapping it stands in, and form that mapping in Erlang.
func (f field) keys(parent, form string) []refKey {
	k := refKey{
		YAML: parent + f.name, Erlang: f.doc.erlang,
		Value: f.doc.value, Default: f.doc.defaultValue, Meaning: f.doc.meaning,
	}
	if k.Erlang == "" {
		k.Erlang = pairIn(form, f.name)
	}
	var keys []refKey
	if k.Meaning != "" {
		keys = append(keys, k)
	}
	if f.doc.inner == nil {
		return keys
	}
	path, inside := k.YAML+".", k.Erlang
	if f.doc.entry != "" {
		path, inside = path+f.doc.entry+".", pairIn(inside, f.doc.entry)
	}
	for _, g := range f.doc.inner() {
		keys = append(keys, g.keys(path, inside)...)
	}
	return keys
}

// appPath is before the keys of an app, which have a table of their own.
const appPath = "apps.APP."

func keysTable() string {
	var b strings.Builder
	b.WriteString("| YAML | Erlang | value | default | meaning |\n|---|---|---|---|---|\n")
	for _, k := range allKeys() {
		if !strings.HasPrefix(k.YAML, appPath) {
			fmt.Fprintf(&b, "| `%s` | `%s` | %s | %s | %s |\n", k.YAML, k.Erlang, k.Value, k.Default, k.Meaning)
		}
	}
	return b.String()
}

func appKeysTable() string {
	var b strings.Builder
	b.WriteString("| key | value | default | meaning |\n|---|---|---|---|\n")
	for _, k := range allKeys() {
		if name, ok := strings.CutPrefix(k.YAML, appPath); ok {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", name, k.Value, k.Default, k.Meaning)
		}
	}
	fmt.Fprintf(&b, "\nThese keys are not supported yet: `%s`. A file that has one of them is refused.\n", strings.Join(notYet, "`, `"))
	return b.String()
}

// TestKeysAreComplete: every key of every table says what it means, or its value
// has keys that do; and a key of kernel stands in the list too.
func TestKeysAreComplete(t *testing.T) {
	d := newDecoder()
	var check func(path string, fields []field)
	check = func(path string, fields []field) {
		for _, f := range fields {
			if f.doc.inner == nil && (f.doc.meaning == "" || f.doc.value == "") {
				t.Errorf("nothing says what %s%s means", path, f.name)
			}
			if f.doc.inner != nil {
				check(path+f.name+".", f.doc.inner())
			}
		}
	}
	check("", d.yamlKeys())
	check("kernel.", d.kernelKeys())
	keys := allKeys()
	for _, f := range d.kernelKeys() {
		if !slices.ContainsFunc(keys, func(k refKey) bool { return k.Erlang == kernelForm(f.name) }) {
			t.Errorf("the reference lacks %s", kernelForm(f.name))
		}
	}
	if len(keys) < 40 {
		t.Errorf("only %d keys", len(keys))
	}
}
