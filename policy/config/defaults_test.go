package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

const threeMachines = "servers: [n@a, n@b, n@c]\n"

const mixedDefaults = `
defaults:
  nodes: all
  nats: false
  user: www
  env: {TZ: UTC}
  limits: {memory: 1G}
  stop: {signal: INT, timeout: 1m}
  restart: {when: always, within: 1m}
  freeze: 2m
  health: {interval: 9s}
  schedule: {zone: Asia/Tokyo}
  copy_every: 1m
`

// Each pair has a file with short forms, and the same file written out.
func TestDefaultsMeanTheSameAsKeysInEachApp(t *testing.T) {
	const always = "type: permanent, on_crash_loop: next_node"
	for name, pair := range map[string][2]string{
		"each kind of app": {mixedDefaults + `
apps:
  cmd: {command: [x], data: /srv/x, health: {tcp: ":80"}}
  unit: {unit: x.service}
  project: {compose: /srv/c.yaml}
  job: {command: [x], schedule: "@daily"}
  ip: {floating_ip: 10.0.0.9/24}
  ingo: {}`, `
apps:
  cmd: {command: [x], data: /srv/x, health: {tcp: ":80", interval: 9s}, nodes: all, nats: false, user: www, env: {TZ: UTC}, limits: {memory: 1G},
    stop: {signal: INT, timeout: 1m}, restart: {when: always, within: 1m}, freeze: 2m, copy_every: 1m, ` + always + `}
  unit: {unit: x.service, nodes: all, nats: false, env: {TZ: UTC}, stop: {timeout: 1m}, restart: {when: always, within: 1m}, freeze: 2m, ` + always + `}
  project: {compose: /srv/c.yaml, nodes: all, nats: false, env: {TZ: UTC}, stop: {timeout: 1m}, restart: {when: always, within: 1m}, freeze: 2m, ` + always + `}
  job: {command: [x], schedule: {cron: "@daily", zone: Asia/Tokyo}, nodes: all, nats: false, user: www, env: {TZ: UTC}, limits: {memory: 1G}, stop: {signal: INT, timeout: 1m}}
  ip: {floating_ip: 10.0.0.9/24, nodes: all, nats: false, stop: {timeout: 1m}, restart: {when: always, within: 1m}, freeze: 2m, ` + always + `}
  ingo: {nodes: all, nats: false, stop: {timeout: 1m}, restart: {when: always, within: 1m}, ` + always + `}`},
		"own keys win one by one": {
			"apps: {a: {command: [x], nats: true, env: {A: own}, stop: {timeout: 1s}}}\ndefaults: {nats: false, env: {A: a, B: b}, stop: {signal: INT, timeout: 9s}}",
			"apps: {a: {command: [x], env: {A: own, B: b}, stop: {signal: INT, timeout: 1s}}}"},
		"null turns a default off": {
			"defaults: {nodes: all, user: u, env: {A: a, B: b}, limits: {cpu: 1}, restart: always, ready: notify}\napps: {a: {command: [x], nodes: null, user: ~, env: {A: null}, limits: null, restart: null, ready: null}}",
			"apps: {a: {command: [x], env: {B: b}}}"},
		"an empty value does not": {"defaults: {env: {A: a}}\napps: {a: {command: [x], env: }}", "apps: {a: {command: [x], env: {A: a}}}"},
		"distributed wins": {
			"defaults: {nodes: all, failover_timeout: 5s, nats: false}\ndistributed: [{app: a, nodes: [n@b]}]\napps: {b: {}}",
			"distributed: [{app: a, nodes: [n@b]}]\napps: {a: {nats: false}, b: {nodes: all, failover_timeout: 5s, nats: false}}"},
		"a group follows its member": {
			"defaults: {nodes: all, takeover: never, failback: {delay: 1s}, freeze: 2m}\napps: {a: {command: [x], with: [b]}, b: {command: [x], nodes: [n@b], takeover: exclusive, failback: {healthy_for: 2s}, freeze: 3m}}",
			"apps: {a: {command: [x], with: [b]}, b: {command: [x], nodes: [n@b], failback: {delay: 1s, healthy_for: 2s}, freeze: 3m}}"},
		"a group keeps its timeout": {
			"defaults: {nodes: all, failover_timeout: 1s}\napps: {a: {}, b: {with: [a], failover_timeout: 9s}}",
			"apps: {a: {}, b: {with: [a], nodes: all, failover_timeout: 9s}}"},
		"a group with a disk is not frozen": {
			"lease: 30s\ndefaults: {nodes: all, freeze: 2m}\napps: {a: {command: [x], with: [b]}, b: {mount: {device: /dev/x, path: /x}}, c: {command: [x]}}",
			"lease: 30s\napps: {a: {command: [x], with: [b]}, b: {mount: {device: /dev/x, path: /x}, nodes: all}, c: {command: [x], nodes: all, freeze: 2m}}"},
		"an included app gets no nodes": {"defaults: {nodes: all}\napps: {a: {included_applications: [b]}, b: {}}", "apps: {a: {included_applications: [b], nodes: all}, b: {}}"},
		"checks": {
			"defaults: {user: u, health: notify}\napps: {a: {command: [x], health: {retries: 9}}, b: {unit: b.service, health: {exec: [x]}}, c: {unit: c.service}}",
			"apps: {a: {command: [x], user: u, health: {notify: true, retries: 9}}, b: {unit: b.service, user: u, health: {exec: [x]}}, c: {unit: c.service}}"},
		"always":         {"apps: {a: {command: [x], restart: always, health: notify}}", "apps: {a: {command: [x], health: notify, restart: {when: always}, " + always + "}}"},
		"unless-stopped": {"apps: {a: {unit: a.service, restart: unless-stopped}}", "apps: {a: {unit: a.service, restart: always, " + always + "}}"},
		"on-failure":     {"defaults: {restart: always}\napps: {a: {command: [x], restart: on-failure}}", "apps: {a: {command: [x]}}"},
		"no":             {"defaults: {restart: {max: 9}, type: transient}\napps: {a: {command: [x], restart: no}}", "apps: {a: {command: [x], restart: {max: 0}, on_crash_loop: stop}}"},
		"no for a job":   {"defaults: {restart: {max: 9, backoff: 1m}}\napps: {a: {command: [x], schedule: '@daily', restart: no}, b: {nats: true}}", "apps: {a: {command: [x], schedule: '@daily'}, b: {restart: {max: 9, backoff: 1m}}}"},
		"Erlang's rules": {"rules: erlang\napps: {a: {restart: always}, b: {restart: on-failure}}", "rules: erlang\napps: {a: {restart: {when: always, max: 3}, " + always + "}, b: {restart: {max: 3}, on_crash_loop: next_node}}"},
	} {
		t.Run(name, func(t *testing.T) {
			short, long := yamlConfig(t, threeMachines+pair[0]), yamlConfig(t, threeMachines+pair[1])
			if short.YAML() != long.YAML() {
				t.Errorf("got:\n%s\nwant:\n%s", short.YAML(), long.YAML())
			}
			if len(short.Warnings) != len(long.Warnings) {
				t.Errorf("warnings: %v, want %v", short.Warnings, long.Warnings)
			}
			lease, _ := long.Timing(false)
			if !maps.Equal(new(Printer).Compared(short, "n@a", lease), new(Printer).Compared(long, "n@a", lease)) {
				t.Error("the nodes would report different settings")
			}
			node := Running{Config: long, Lease: lease, Specs: long.Specs, Check: func(App) error { return nil }}
			if changes := PlanReload(node, short).Changes; len(changes) > 0 {
				t.Errorf("a reload changes %+v", changes)
			}
			if again := yamlConfig(t, short.YAML()).YAML(); again != short.YAML() {
				t.Errorf("%s\nis read as\n%s", short.YAML(), again)
			}
		})
	}
}

func TestDefaultsInSeveralFilesAndInErlang(t *testing.T) {
	stored := files{
		"a.yaml":   threeMachines + "defaults: {nodes: all, user: old, env: {A: a, B: b}, health: {tcp: ':80'}}\napps: {a: {command: [x], user: own}}",
		"b.config": `[{regent, [{defaults, [{user, "new"}, {env, [{"B", "c"}]}, {restart, always}, {stop, [{timeout, 2000}]}, {health, notify}]}, {apps, [{b, [{command, ["y"]}, {env, [{"A", undefined}]}]}]}]}].`,
		"long.yaml": threeMachines + `rules: erlang
apps:
  a: {command: [x], nodes: all, user: own, env: {A: a, B: c}, restart: always, stop: {timeout: 2s}, health: notify}
  b: {command: ["y"], nodes: all, user: new, env: {B: c}, restart: always, stop: {timeout: 2s}, health: notify}`,
	}
	if got, want := mustLoad(t, stored, "a.yaml", "b.config").YAML(), mustLoad(t, stored, "long.yaml").YAML(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// A fault in the defaults is reported once, at its line, however many apps there are.
func TestFaultsOfDefaults(t *testing.T) {
	var apps strings.Builder
	apps.WriteString("apps:\n")
	for i := range 30 {
		fmt.Fprintf(&apps, "  app%d: {command: [x]}\n", i)
	}
	for block, want := range map[string]string{
		"command: [x]":                         "command can't be in defaults, because each app runs its own program",
		"with: [app1]":                         "with can't be in defaults",
		"schedule: '@daily'":                   "would turn every app into a job",
		"schedule: {cron: '@daily'}":           "schedule.cron can't be in defaults",
		"nods: all":                            "did you mean nodes?",
		"nodes: [d]":                           "no node on the host d",
		"stop: {timeout: 5}":                   "stop.timeout has no unit",
		"restart: allways":                     "did you mean always?",
		"restart: always, on_crash_loop: stop": "does not go with on_crash_loop: stop",
		"dir: ~/x":                             "regent expands nothing",
		"copy_every: 1m":                       "the default copy_every fits no app: it is for apps with data and nodes",
		"health: {retries: 2}":                 "the default health.retries fits no app",
		"failover_timeout: 1s":                 "it is for apps with a list in the key nodes",
	} {
		c, err := Load(files{"f": threeMachines + "defaults: {" + block + "}\n" + apps.String()}.read, "f")
		found, _ := err.(Diagnostics)
		if err == nil {
			found = c.Warnings
		}
		if len(found) != 1 || found[0].Line != 2 || !strings.Contains(found.Error(), want) {
			t.Errorf("%s: got %v, want %q once in line 2", block, found, want)
		}
	}
}

func TestRestartWordsThatAreRefused(t *testing.T) {
	for keys, want := range map[string]string{
		"command: [x], schedule: '@daily', restart: always":     "restart: {max: 3, backoff: 1m}",
		"command: [x], schedule: '@daily', restart: on-failure": "a job runs at its times",
		"unit: a.service, restart: on-failure":                  "write restart: always",
		"restart: always, on_crash_loop: end_node":              "does not go with on_crash_loop: end_node",
		"restart: always, type: transient":                      "does not go with type: transient",
		"restart: {when: no, max: 2}":                           "does not go with restart.max",
		"restart: 'on-failure:5'":                               "restart: {max: 5",
		"restart: on-abnormal":                                  "Write restart: on-failure",
		"restart: unless_stopped":                               "did you mean unless-stopped?",
		"restart: false":                                        "write restart: no",
		"restart: true":                                         "write restart: always",
	} {
		if _, err := Load(files{"f": "apps: {a: {" + keys + "}}"}.read, "f"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

// A new key of an app needs a decision in fit.go.
func TestEachKeyIsSharedOrRefusedOnPurpose(t *testing.T) {
	forAll := []string{"nats", "args", "start_timeout", "start_type", "stop", "restart"}
	for _, k := range new(newApp("", policy.RegentRules)).keys() {
		var l leaf
		l.outer.Text = k.name
		if ownKeys[k.name] == "" && ruleFor(l).whom == "all apps" && !slices.Contains(forAll, k.name) {
			t.Errorf("fit.go does not say which apps get %s", k.name)
		}
		if isMapping := k.keys != nil || k.entry != ""; ownKeys[k.name] == "" && isMapping != slices.Contains(mergedKeys, k.name) {
			t.Errorf("mergedKeys is wrong about %s", k.name)
		}
	}
}

func TestAlwaysDiffersFromPermanent(t *testing.T) {
	for keys, want := range map[string]bool{
		"restart: always": true, "restart: unless-stopped": true, "restart: always, health: notify": true,
		"type: permanent, on_crash_loop: next_node": false, "restart: on-failure": false,
	} {
		c := yamlConfig(t, threeMachines+"apps: {a: {command: [x], "+keys+"}}")
		again := yamlConfig(t, c.YAML())
		if c.Apps[0].Restart.Always != want || again.Apps[0].Restart.Always != want {
			t.Errorf("%s: want Always %v in:\n%s", keys, want, c.YAML())
		}
	}
}

func TestAlwaysFromDefaultsGoesWithAnOwnCrashLoop(t *testing.T) {
	c := yamlConfig(t, threeMachines+"defaults: {restart: always}\napps: {a: {on_crash_loop: stop, restart: {max: 9}}, b: {restart: on-failure}}")
	for _, c := range []*Config{c, yamlConfig(t, c.YAML())} {
		a, b := c.Apps[0], c.Apps[1]
		if !a.Restart.Always || a.Type != policy.Permanent || a.OnCrashLoop != policy.CrashStop || a.Restart.Max != 9 || b.Restart.Always {
			t.Errorf("got:\n%s", c.YAML())
		}
	}
}
