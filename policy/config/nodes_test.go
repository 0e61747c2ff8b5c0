package config

import (
	"strings"
	"testing"
)

func TestAnAppIsOneBlock(t *testing.T) {
	const abc = "servers: [r@c, r@a, r@b]\n"
	for _, c := range []struct{ name, head, keys, entry string }{
		{"a list", "", "nodes: [r@b, [r@a, r@c]], failover_timeout: 5s", "timeout: 5s, nodes: [r@b, [r@a, r@c]]"},
		{"all in the order of servers", abc, "nodes: all", "nodes: [r@c, r@a, r@b]"},
		{"all in distributed", abc, "nodes: [r@c, r@a, r@b]", "nodes: all"},
		{"a new host comes last", abc + "hosts: {a: 10.0.0.1, A0: 10.0.0.4}\n", "nodes: all", "nodes: [r@c, r@a, r@b, r@A0]"},
		{"host names", abc + "hosts: {d: 10.0.0.4}\n", "nodes: [b, [d, r@c], a]", "nodes: [r@b, [r@d, r@c], r@a]"},
		{"host names in distributed", "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}\n", "nodes: [regent@c, regent@a, regent@b]", "nodes: [c, a, b]"},
		{"only hosts", "hosts: {b: 10.0.0.2, a: 10.0.0.1, c: 10.0.0.3}\n", "nodes: all", "nodes: [regent@b, regent@a, regent@c]"},
		{"no arbiter", "servers: [r@a, r@b]\narbiter: r@c\nhosts: {c: 10.0.0.3}\nsync: {optional: [r@c, r@d], timeout: 1s}\n", "nodes: all", "nodes: [r@a, r@b, r@d]"},
		{"no other cluster", abc + "hosts: {far: 10.9.0.1}\ncookies: {r@far: {file: f, server: far}}\n", "nodes: all", "nodes: [r@c, r@a, r@b]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			const follower = ", side: {command: [side], with: [web]}}"
			stored := files{
				"block.yaml": c.head + "apps: {web: {command: [web], " + c.keys + "}" + follower,
				"entry.yaml": c.head + "distributed: [{app: web, " + c.entry + "}]\napps: {web: {command: [web]}" + follower,
			}
			block, entry := mustLoad(t, stored, "block.yaml"), mustLoad(t, stored, "entry.yaml")
			if len(block.Specs) != 2 || !same(block, entry) || block.YAML() != entry.YAML() {
				t.Errorf("in one block:\n%s\nin distributed:\n%s", block.YAML(), entry.YAML())
			}
		})
	}
}

func TestAllHasTheNodesOfOtherApps(t *testing.T) {
	c := mustLoad(t, files{"f.config": `[{kernel, [{distributed, [{db, [r@b, r@a]}]}]}, {regent, [{apps, [{log, [{nodes, [r@c]}]}, {web, [{nodes, all}]}]}]}].`}, "f.config")
	if s, _ := c.Spec("web"); groupText(*s) != "[r@a, r@b, r@c]" {
		t.Errorf("all is %s", groupText(*s))
	}
}

func TestMistakesInTheNodesOfAnApp(t *testing.T) {
	for text, want := range map[string]string{
		"apps: {web: {nodes: all}}":                                            "f.yaml:1:21: all stands for no node",
		"servers: [r@alpha]\napps: {web: {nodes: [alpha, alpah]}}":             "f.yaml:2:29: the file names no node on the host alpah",
		"servers: [x@a, y@a, z@a]\napps: {web: {nodes: [a]}}":                  "the host a has several nodes: x@a, y@a, z@a",
		"servers: [r@a]\napps: {web: {nodes: [a, r@a]}}":                       "f.yaml:2:22: node r@a is repeated",
		"servers: [r@a]\narbiter: r@c\napps: {web: {nodes: [a, c]}}":           "arbiter r@c is also among the nodes of an app",
		"apps: {web: {nodes: []}}":                                             "the list of nodes is empty",
		"apps: {web: {nodes: r@a}}":                                            "expected a list of nodes",
		"apps: {web: {nodes: [all]}}":                                          "all",
		"apps: {web: {failover_timeout: 1s}}":                                  "web has failover_timeout, but no nodes",
		"apps: {web: {nodes: [r@a], timeout: 1s}}":                             "unknown key timeout",
		"distributed: [{app: web, nodes: [r@a]}]\napps: {web: {nodes: [r@a]}}": "web also has an entry in distributed",
		"servers: [r@a]\narbiter: r@c\napps: {web: {nodes: [r@a, r@c]}}":       "arbiter r@c is also among the nodes of an app",
		"servers: [r@a]\nhosts: {b.org: ::1}\napps: {web: {nodes: all}}":       "name",
		"servers: [x@a, y@b, z@c]\nhosts: {d: ::1}\napps: {web: {nodes: all}}": "all can't include the host d",
	} {
		if _, err := Load(files{"f.yaml": text}.read, "f.yaml"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
