package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

func TestWithAndAfter(t *testing.T) {
	const entries = "distributed: [{app: a, nodes: [n@h]}, {app: far, nodes: [m@h]}]\napps: "
	for apps, want := range map[string]string{
		"{a: {with: [b]}, b: {with: [c]}, c: {}}":                  "[c b a]",
		"{a: {with: [b]}, b: {with: [a]}}":                         "[a b]",
		"{a: {with: [b], after: [b]}, b: {with: [a]}}":             "[b a]",
		"{a: {with: [b]}, b: {after: [a]}}":                        "[a b]",
		"{a: {after: [far]}}":                                      "[]",
		"{a: {with: [b]}}":                                         "f:2:19: with names b, but there is no such app",
		"{a: {after: [a]}}":                                        "cycle",
		"{a: {after: [far]}, far: {after: [a]}}":                   "cycle",
		"{a: {with: [b], after: [b]}, b: {after: [a]}}":            "cycle",
		"{a: {with: [b], after: [far]}, b: {}, far: {after: [b]}}": "cycle",
		"{a: {with: [far]}}":                                       "lists of nodes differ",
		"{b: {with: [c]}, c: {}}":                                  "none of them has nodes",
	} {
		c, err := Load(func(string) ([]byte, error) { return []byte(entries + apps), nil }, "f")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(c.Together("a"))
			for _, printed := range []string{c.YAML(), SpecsYAML(nil, c.Specs)} {
				if !policy.SameSpecs(c.Specs, mustLoad(t, files{"f": printed}, "f").Specs) {
					t.Errorf("%s is printed as:\n%s", apps, printed)
				}
			}
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", apps, got, want)
		}
	}
}

func TestWhatAMemberNeeds(t *testing.T) {
	const disk = "mount: {device: LABEL=d, path: /srv/d}"
	for apps, want := range map[string]string{
		"{a: {with: [b]}, b: {with: [c]}, c: {}}":                    "[c b]",
		"{a: {beside: [b]}, b: {with: [c]}, c: {}}":                  "[]",
		"{a: {with: [c]}, A: {with: [c]}, c: {}}":                    "[c]",
		"{a: {beside: [b], after: [b]}, b: {}}":                      "[b]",
		"{a: {with: [c]}, A: {with: [c], " + disk + "}, c: {}}":      "[c A]",
		"{a: {beside: [b]}, b: {" + disk + "}}":                      "[]",
		"{a: {beside: [b], command: [/srv/d/x]}, b: {" + disk + "}}": "[b]",
		"{a: {with: [b], beside: [b]}, b: {}}":                       "in with and in beside",
		"{a: {beside: [b]}}":                                         "beside names b, but there is no such app",
	} {
		c, err := Load(func(string) ([]byte, error) {
			return []byte("distributed: [{app: a, nodes: [n@h]}]\napps: " + apps), nil
		}, "f")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(c.Needs("a"))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", apps, got, want)
		}
	}
}
