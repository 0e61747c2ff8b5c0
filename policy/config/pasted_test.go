package config

import (
	"errors"
	"strings"
	"testing"
)

func TestSmallMistakesAreNamed(t *testing.T) {
	floating := func(node, rest string) string {
		return "distributed: [{app: web, nodes: [" + node + "]}]\napps: {web: {floating_ip: 10.0.0.1/24}}\n" + rest
	}
	for src, want := range map[string]string{
		floating("n@a", "hosts: {a: 10.0.0.1}"):                         "10.0.0.1 is the address of n@a",
		floating("n@a", "hosts: {a: '10.0.0.1:5000'}"):                  "10.0.0.1 is the address of n@a",
		floating("n@a", "addresses: {n@a: {cluster: '10.0.0.1:7000'}}"): "10.0.0.1 is the address of n@a",
		floating("n@10.0.0.1", ""):                                      "10.0.0.1 is the address of n@10.0.0.1",
	} {
		if w := Diagnostics(yamlConfig(t, src).Warnings); !errors.Is(w, ErrNodeAddress) || !strings.Contains(w.Error(), want) {
			t.Errorf("%s\ngives %v, want a warning with %q", src, w, want)
		}
	}
	for src, want := range map[string]string{
		"apps: {a: {vip: 10.0.0.9}}":        "did you mean floating_ip?",
		"apps: {a: {Virtual-IP: 10.0.0.9}}": "did you mean floating_ip?",
		"apps: {a: {cmd: [x]}}":             "did you mean command?",
		"apps: {a: {evn: {}}}":              "did you mean env?",
		"apps: {a: {pid: 1}}":               "to see all keys",

		"//why\n{\n  \"lease\": \"5s\"\n}":                     "f:1:1: // begins no comment",
		"{\"lease\": \"5s\" //why\n}":                          "f:1:16: // begins no comment",
		"{\"lease\": \"5s\", /* why */ \"rules\": \"erlang\"}": "f:1:17: /* begins no comment",
		"// why\nlease: 5s":                                    "f:1:1: // begins no comment",
		"lease:\u00a05s\nrules: erlang":                        "f:1:7: this is a no-break space",
		"lease:\u202f5s":                                       "f:1:7: this is the invisible character U+202F",
		"lease:\u200b 5s\nrules: erlang":                       "f:1:7: this is the invisible character U+200B",
	} {
		if kind, text := outcome(src); kind != "error" || !strings.Contains(text, want) || strings.Contains(text, "mapping values") {
			t.Errorf("%s\ngives %s:\n%s\nwant an error with %q", src, kind, text, want)
		}
	}
	for _, src := range []string{
		floating("n@a", "hosts: {a: 10.0.0.2}"),
		"{apps: {a: {command: [ls, //host/share, /*/x/*/]}}}",
		`{"apps": {"a": {"command": ["curl", "http://a//b", "/* c */"]}}}`,
	} {
		if kind, text := outcome(src); kind == "error" || strings.Contains(text, "comment") || strings.Contains(text, "can't move") {
			t.Errorf("%s\ngives %s:\n%s", src, kind, text)
		}
	}
}
