package config

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

func TestAnAppWithoutNodesIsRefused(t *testing.T) {
	const db = "db: {command: [db], nodes: all}, "
	for text, want := range map[string]string{
		"apps: {web: {command: [x]}}":                                                                                  "web has no key nodes",
		"apps: {" + db + "web: {unit: a.service}}":                                                                     "web has no key nodes",
		"apps: {" + db + "web: {compose: /c.yaml, after: [db]}}":                                                       "web has no key nodes",
		"defaults: {nodes: all}\napps: {other: {}, web: {command: [x], nodes: null}}":                                  "web has no key nodes",
		"apps: {web: {floating_ip: 10.0.0.9/24}}":                                                                      "web has floating_ip, but no key nodes",
		"apps: {web: {command: [x], data: /srv/x, copy_every: 1m}}":                                                    "web has data, but no key nodes",
		"defaults: {nodes: each}\napps: {log: {command: [x]}, web: {command: [x], mount: {device: /dev/x, path: /x}}}": "web has mount, but no key nodes",

		"apps: {web: {command: [x], nodes: each}}":                                       "",
		"apps: {" + db + "web: {command: [x], with: [db]}}":                              "",
		"apps: {web: {command: [x], schedule: '@daily'}}":                                "",
		"apps: {web: {nats: false}}":                                                     "",
		"apps: {part: {command: [x]}, web: {nodes: all, included_applications: [part]}}": "",
		"distributed: [{app: web, nodes: all}]\napps: {web: {command: [x]}}":             "",
		"rules: erlang\napps: {web: {command: [x]}}":                                     "",
		"defaults: {nodes: all, failover_timeout: 1s, takeover: never, freeze: 9s}\napps: {db: {command: [db]}, web: {command: [x], nodes: each}}":    "",
		"defaults: {nodes: each}\napps: {" + db + "web: {command: [x]}, cache: {command: [x], with: [db]}, dump: {command: [x], schedule: '@daily'}}": "",
	} {
		c := yamlConfig(t, machinesABC+text)
		got := fmt.Sprintln(Diagnostics(c.WarningsAndRefusals()))
		if len(c.Warnings) > 0 || (len(c.Refusals()) == 1) != (want != "") || !strings.Contains(got, want) {
			t.Errorf("%s\ngives %s", text, got)
		} else if want != "" && (!strings.Contains(got, "nodes: all") || !strings.Contains(got, "nodes: each") || strings.Contains(c.YAML(), "web:\n    nodes: each")) {
			t.Errorf("%s\ngives %s\nand is shown as\n%s", text, got, c.YAML())
		}
	}
	for _, text := range []string{`[{regent, [{apps, [{web, [{command, ["x"]}]}]}]}].`, "addresses: {n@a: {client: 'a:1'}}\napps: {web: {command: [x]}}"} {
		if got := yamlConfig(t, text).WarningsAndRefusals(); len(got) > 0 {
			t.Errorf("%s\ngives %v", text, got)
		}
	}
}

func TestEachDoesNotGoWithTheKeysOfOneInstance(t *testing.T) {
	for keys, want := range map[string]string{
		"schedule: '@daily'":                "has schedule, so it can't run on each node",
		"floating_ip: 10.0.0.9/24":          "has floating_ip, so",
		"mount: {device: /dev/x, path: /x}": "has mount, so",
		"data: /srv/x":                      "has data, so",
		"announce: [x]":                     "has announce, so",
		"failover_timeout: 1s":              "has failover_timeout, but runs on each node",
		"with: [db]":                        "web runs on each node",
	} {
		wantOutcome(t, machinesABC+"apps: {db: {command: [db], nodes: all}, web: {command: [x], nodes: each, "+keys+"}}", "error", want)
	}
	wantOutcome(t, machinesABC+"distributed: [{app: web, nodes: each}]", "error", "write nodes: each in the app")
	wantOutcome(t, machinesABC+"distributed: [{app: web, nodes: all}]\napps: {web: {nodes: each}}", "error", "also has an entry in distributed")
	wantOutcome(t, machinesABC+"apps: {web: {command: [x], nodes: [each]}}", "error", "write nodes: each")
}

func TestWritingEachChangesNothingOnANode(t *testing.T) {
	old := yamlConfig(t, machinesABC+"apps: {web: {command: [x]}}")
	files := yamlConfig(t, machinesABC+"defaults: {nodes: each}\napps: {web: {command: [x]}}")
	lease, _ := old.Timing(false)
	r := PlanReload(Running{Config: old, Lease: lease, Runs: []policy.App{"web"}}, files)
	if len(r.Changes) > 0 || !maps.Equal(new(Printer).Compared(old, "regent@a", lease), new(Printer).Compared(files, "regent@a", lease)) || !maps.Equal(old.OwnSettings(), files.OwnSettings()) {
		t.Errorf("a reload changes %+v, or the hashes differ", r.Changes)
	}
	if !files.Apps[0].Local || !strings.Contains(files.YAML(), "nodes: each") || strings.Contains(old.YAML(), "each") {
		t.Errorf("the files are shown as\n%s\nand\n%s", old.YAML(), files.YAML())
	}
}
