package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

// These tests find the keys in the tables of keys.go, and give each key those of its sample values that fit.

const showHead = "servers: [n@a, n@b, n@c]\nlease: 1m\n"

// appKinds are the keys of an app "web" before a test adds one.
var appKinds = []string{
	"command: [x]",
	"nodes: each, command: [x]",
	"nodes: all",
	"nodes: all, command: [x]",
	"nodes: all, command: [x], with: [db], cleanup: [x], announce: [x], floating_ip: {address: 10.0.0.8/24}",
	"nodes: all, command: [x], health: {http: 'https://localhost'}, ready: {http: 'https://localhost'}, eligible: {http: 'https://localhost'}",
	"nodes: all, command: [x], data: /srv/web, copy_every: 10s",
	"nodes: all, unit: web.service",
	"nodes: all, compose: /srv/c.yaml, mount: {device: /dev/x, path: /srv}",
	"nodes: all, command: [x], schedule: {cron: '@daily'}",
	"nodes: all, command: [x], beside: [db]",
}

// samples returns values for a key. Most follow from its type.
func samples(k key) []string {
	named := map[string][]string{
		"address": {"10.0.0.9/24"}, "floating_ip": {"10.0.0.9/24", "'fd00::9'"}, "mount": {"{device: /dev/y, path: /mnt/y, type: btrfs}"},
		"window": {"02:00-05:00"}, "cron": {"'30 2 * * *'"}, "zone": {"UTC", "Asia/Tokyo"}, "unit": {"x.service"}, "copy_bandwidth": {"80Mbit/s"},
		"start_phases": {"[]", "[{go: 1}]"}, "distributed": {"[{app: x, timeout: 1s, nodes: [n@a, [b, c]]}]"}, "defaults": {"{user: u}"},
		"device": {"/dev/z"}, "data": {"/var/lib/x", "vol", "none", "[none]"}, "HOST": {"10.0.0.1"}, "arbiter": {"n@d"}, "app": {"x"}, "server": {"tls://x:1"},
	}
	if values := named[k.name[strings.LastIndexByte(k.name, '.')+1:]]; values != nil {
		return values
	}
	if k.choices != nil {
		return k.choices[:min(4, len(k.choices))]
	}
	kind, _, _ := strings.Cut(k.allowed, ",")
	return map[string][]string{
		"duration": {"0s", "1s", "10s", "1h", "infinity"}, "`true`": {"true", "false"}, "integer": {"0", "3", "99"}, "number": {"0.5"},
		"string": {"word", "/srv/x", "'yes: #'"}, "size": {"1.5G"}, "anything": {"{a: [1, 2.5, '1', null]}"}, "absolute path": {"/srv/x"},
		"list of nodes": {"[n@c, a, b]"}, "list of strings": {"[x, 'a b', 1, '']"}, "list of apps": {"[db]"}, "`HOST:PORT`": {"'[::1]:80'"},
		"URL": {"'https://localhost/?a#b'"}, "path or volume": {"/var/lib/x", "vol"}, "pattern": {"['*.log', '!a']"}, "`notify`": {"notify"}, "a check": {"{tcp: ':1'}"},
	}[kind]
}

// setting returns a file that sets one key. Its path may have placeholders.
func setting(path, value string) string {
	path = strings.NewReplacer("APP", "web", "HOST", "a", "cookies.NODE", "cookies.far@x", "NODE", "n@a").Replace(path)
	names := strings.Split(path, ".")
	rest := map[string]string{"mount": "device: /dev/x, path: /srv", "floating_ip": "address: 10.0.0.8/24", "far@x": "file: f, server: s", "distributed": "app: x, nodes: [n@a]"}
	for i := len(names) - 1; i >= 0; i-- {
		pairs := []string{names[i] + ": " + value}
		if i > 0 && rest[names[i-1]] != "" { // a later file replaces these mappings as a whole
			pairs = append(pairs, slices.DeleteFunc(strings.Split(rest[names[i-1]], ", "), func(p string) bool { return strings.HasPrefix(p, names[i]+":") })...)
		}
		if value = "{" + strings.Join(pairs, ", ") + "}"; i == 1 && names[0] == "distributed" {
			value = "[" + value + "]"
		}
	}
	return value + "\n"
}

func basesFor(k key) (texts []string) {
	if !strings.HasPrefix(k.name, "apps.") {
		const web = "apps: {web: {command: [x], nodes: all}}\n"
		return []string{"servers: [n@a, n@b, n@c]\n" + web, "servers: [n@a, n@b, n@c]\n" + web + "nats: {server: x, tlscert: /c, tlskey: /k}"}
	}
	for _, kind := range appKinds {
		other := words("db: {command: [db], nodes: all}, ", "")(strings.Contains(kind, "[db]"))
		texts = append(texts, showHead+"apps: {"+other+"web: {"+kind+"}}")
	}
	return texts
}

func isCheck(k key) bool {
	return slices.ContainsFunc(checkKeys, func(check string) bool { return strings.HasPrefix(k.name, "apps.APP."+check+".") })
}

func loadTexts(texts ...string) (*Config, error) {
	stored := files{}
	for i, text := range texts {
		stored[fmt.Sprint(i)] = text
	}
	return Load(stored.read, sortedKeys(stored)...)
}

// difference says how a node would notice that it reads b in the place of a.
func difference(a, b *Config) string {
	for i, app := range b.Apps { // see TestOnFailureKeepsTheHashesAndRestartsNothing
		if old, ok := a.App(app.Name); ok && old.Cleanup.Blocks && app.Cleanup.Blocks {
			b.Apps[i].Cleanup.onFailureGiven = old.Cleanup.onFailureGiven
		}
	}
	lease, _ := a.Timing(false)
	node := Running{Config: a, Lease: lease, Specs: a.Specs, Runs: []policy.App{"web", "db"}, Check: func(App) error { return nil }}
	changes := PlanReload(node, b).Changes
	b.RulesGiven = a.RulesGiven // only "regent config check" asks, when it compares files
	switch {
	case len(changes) > 0:
		return fmt.Sprintf("a reload changes %+v", changes)
	case !maps.Equal(new(Printer).Compared(a, "n@a", lease), new(Printer).Compared(b, "n@a", lease)), !maps.Equal(a.OwnSettings(), b.OwnSettings()), len(Compare(a, b)) > 0:
		return "the nodes would report different settings"
	case !same(a, b):
		return fmt.Sprintf("the apps are\n%+v and\n%+v", a.Apps, b.Apps)
	case b.LacksZone("web") && !a.LacksZone("web"):
		return "the job has lost its zone"
	}
	for _, w := range b.WarningsAndRefusals() {
		if !slices.ContainsFunc(a.WarningsAndRefusals(), func(old Diagnostic) bool { return old.Message == w.Message }) {
			return "there is a new warning: " + w.Message
		}
	}
	return ""
}

// checkShown reads the output of "regent config show" in each format. It reports whether the texts are a configuration at all.
func checkShown(t *testing.T, texts ...string) bool {
	t.Helper()
	c, err := loadTexts(texts...)
	if err != nil {
		return false
	}
	json, err := ToJSON(c.YAML())
	if err != nil {
		t.Fatal(err)
	}
	for _, shown := range []string{c.YAML(), `{"schema":1,"config":` + string(json) + "}"} {
		again, err := loadTexts(shown)
		if err != nil {
			t.Fatalf("%q is shown as\n%s\nwhich is refused: %v", texts, shown, err)
		}
		if diff := difference(c, again); diff != "" {
			t.Fatalf("%q is shown as\n%s\nbut then %s", texts, shown, diff)
		}
	}
	return true
}

func TestWhatIsShownMeansTheSameForEveryKey(t *testing.T) {
	for _, k := range flatten("", newConfig().keys()) {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			fits := false
			bases := basesFor(k)
			if isCheck(k) { // they are many, and do the same for each kind of app
				bases = []string{bases[3], bases[5]}
			}
			for _, base := range bases {
				for _, value := range samples(k) {
					fits = checkShown(t, base, setting(k.name, value)) || fits
				}
			}
			if !fits {
				t.Error("no sample fits this key: add one to samples, or an app to appKinds")
			}
		})
	}
}

// These keys stand for one another, so each pair is a case of its own.
func TestWhatIsShownMeansTheSameForRestarts(t *testing.T) {
	settings := []string{"nats: true", "restart: always", "restart: on-failure", "restart: no", "restart: {max: 3}", "type: permanent", "type: temporary", "on_crash_loop: stop", "on_crash_loop: end_node"}
	loaded := 0
	for _, rules := range []string{"regent", "erlang"} {
		for _, kind := range []string{"command: [x], health: notify", "compose: /srv/c.yaml", "command: [x], schedule: '@daily'"} {
			for _, shared := range settings {
				for _, own := range settings {
					if checkShown(t, fmt.Sprintf("%srules: %s\ndefaults: {nodes: all, %s}\napps: {db: {command: [db], restart: no}, web: {%s, %s}}", showHead, rules, shared, kind, own)) {
						loaded++
					}
				}
			}
		}
	}
	if loaded < 350 {
		t.Errorf("only %d files are valid", loaded)
	}
}

// The defaults are those of the manual.
func TestWritingADefaultChangesNothing(t *testing.T) {
	for _, k := range flatten("", documentedKeys()) {
		value := k.defaultText()
		if value == "" {
			continue
		}
		t.Run(k.name, func(t *testing.T) {
			compared := false
			for _, base := range basesFor(k) {
				without, err := loadTexts(base)
				if outer, _, _ := strings.Cut(strings.TrimPrefix(k.name, "apps.APP."), "."); slices.Contains([]string{"mount", "cleanup"}, outer) && !strings.Contains(base, outer) {
					continue // the key would add a disk or a cleanup
				} else if outer == "distributed" {
					without, err = loadTexts(base, setting("distributed.app", "x"))
				}
				if err != nil {
					t.Fatal(err)
				}
				with, err := loadTexts(base, setting(k.name, value))
				if err != nil && !k.takesAuto {
					continue // the key needs another one
				} else if err != nil {
					t.Fatal(err)
				}
				compared = true
				if diff := difference(without, with); diff != "" {
					t.Errorf("%s\nwith %s: %s", base, value, diff)
				}
			}
			if !compared {
				t.Error("no file takes the default")
			}
		})
	}
}

func TestAutoUndoesAnEarlierFileAndADefault(t *testing.T) {
	for _, k := range flatten("", newConfig().keys()) {
		if !k.takesAuto || strings.Contains(k.name, "mount") {
			continue
		}
		places := []string{k.name}
		if path, ofApp := strings.CutPrefix(k.name, "apps.APP."); ofApp {
			places = append(places, "defaults."+path)
		}
		for _, base := range basesFor(k) {
			if strings.Contains(base, "[db]") { // the other app would keep the default
				continue
			}
			without, _ := loadTexts(base, setting(k.name, auto))
			for _, place := range places {
				for _, value := range samples(k) {
					if _, err := loadTexts(base, setting(place, value)); err != nil {
						continue
					}
					with, err := loadTexts(base, setting(place, value), setting(k.name, auto))
					if err != nil || !same(with, without) {
						t.Fatalf("%s\nauto does not undo %s: %s; error: %v", base, place, value, err)
					}
				}
			}
		}
	}
}

func TestATimeForFreezeIsNotTheDefault(t *testing.T) {
	for value, explicit := range map[string]bool{"auto": false, "60s": true} {
		c := yamlConfig(t, showHead+"apps: {web: {nodes: all, command: [x], freeze: "+value+"}}")
		if f := c.Freeze(c.Apps[0]); f.Limit != DefaultFreeze || f.Explicit != explicit || strings.Contains(c.YAML(), "freeze: auto") == explicit {
			t.Errorf("freeze: %s gives %+v in\n%s", value, f, c.YAML())
		}
	}
}
