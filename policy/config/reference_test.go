package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

// rewrite returns the flag -rewrite, which the package datadriven defines.
func rewrite() bool { return flag.Lookup("rewrite").Value.String() == "true" }

const page = "../../docs/configuration.md"

// TestReferenceIsCurrent compares the tables in the configuration reference with keys.go. With
// -rewrite it updates the tables.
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

// flatten returns the given keys and all their nested keys. Each name becomes a path such as
// addresses.NODE.client.
func flatten(prefix string, keys []key) (all []key) {
	for _, k := range keys {
		k.name = strings.TrimSuffix(prefix+k.name+"."+k.entry, ".")
		if k.meaning != "" || k.keys == nil {
			all = append(all, k)
		}
		all = append(all, flatten(k.name+".", k.keys)...)
	}
	return all
}

// defaultOf returns the default value of a key as text.
func defaultOf(k key) string {
	text := k.print()
	if comment, ok := strings.CutPrefix(text, "# "); ok {
		return comment
	}
	if text == "" || text == "[]" {
		return ""
	}
	return code(text)
}

// table formats the keys as a table. withErlangRules has the same keys, with the defaults that apply
// under Erlang's rules.
func table(keys, withErlangRules []key) string {
	var b strings.Builder
	b.WriteString("| key | value | default | meaning |\n|---|---|---|---|\n")
	for i, k := range keys {
		value := defaultOf(k)
		if other := defaultOf(withErlangRules[i]); other != value {
			value += "; `rules: erlang`: " + other
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.name, k.allowed, value, k.meaning)
	}
	return b.String()
}

func keysTable() string {
	keys := slices.DeleteFunc(flatten("", newConfig().keys()), func(k key) bool { return strings.HasPrefix(k.name, "apps.") })
	return table(keys, keys)
}

func appKeysTable() string {
	regent, erlang := newApp("", policy.RegentRules), newApp("", policy.ErlangRules)
	return table(flatten("", regent.keys()), flatten("", erlang.keys()))
}

func TestEveryConfigKeyIsDocumented(t *testing.T) {
	keys := flatten("", newConfig().keys())
	for _, k := range keys {
		if k.meaning == "" || k.allowed == "" {
			t.Errorf("%s has no meaning or no allowed values", k.name)
		}
	}
	if len(keys) < 40 {
		t.Errorf("only %d keys", len(keys))
	}
	const erlangPage = "../../docs/erlang.md"
	src, err := os.ReadFile(erlangPage)
	if err != nil {
		t.Fatal(err)
	}
	kernel, _ := newConfig().erlangKeys()
	for _, k := range kernel {
		if !strings.Contains(string(src), code(k.name)) {
			t.Errorf("%s lacks the kernel parameter %s", erlangPage, k.name)
		}
	}
}

// richYAML must use every configuration key, because other tests cover only the keys that it uses.
func TestRichYAMLHasAllKeys(t *testing.T) {
	for _, k := range flatten("", newConfig().keys()) {
		name := strings.TrimSuffix(k.name, "."+k.entry)
		if !strings.Contains(richYAML, name[strings.LastIndexByte(name, '.')+1:]+":") {
			t.Errorf("richYAML lacks %s", k.name)
		}
	}
}
