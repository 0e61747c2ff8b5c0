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
	for _, made := range [][2]string{{"keys", keysTable()}, {"app keys", appKeysTable()}, {"checks", checksTable()}} {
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
	text := k.defaultText()
	if text == "" {
		return ""
	}
	return code(text)
}

// table formats the keys as a table. withErlangRules has the same keys, with the defaults that apply
// under Erlang's rules.
func table(prefix string, keys, withErlangRules []key) string {
	var b strings.Builder
	b.WriteString("| key | value | default | meaning | restarts |\n|---|---|---|---|---|\n")
	for i, k := range keys {
		value := defaultOf(k)
		if other := defaultOf(withErlangRules[i]); other != value {
			value += "; `rules: erlang`: " + other
		}
		b.WriteString(row(code(k.name), k.allowed, value, k.meaning, afterChange(prefix, k.name)))
	}
	return b.String()
}

func row(cells ...string) string {
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// checksTable has the keys of health. The other checks have some of them, with the same meaning.
func checksTable() string {
	keys := appKeys()
	var text strings.Builder
	text.WriteString("| key | value | default | meaning |\n|---|---|---|---|\n")
	for _, k := range findKey(keys, "health").keys {
		var value strings.Builder
		value.WriteString(defaultOf(k))
		for _, check := range []string{"ready", "eligible"} {
			if other := findKey(findKey(keys, check).keys, k.name); other != nil && defaultOf(*other) != defaultOf(k) {
				value.WriteString("; " + code(check) + ": " + defaultOf(*other))
			}
		}
		text.WriteString(row(code(k.name), k.allowed, value.String(), k.meaning))
	}
	return text.String()
}

// step is what a running cluster needs to get the new value of a key.
type step string

const (
	byApply       step = "config apply"
	byReload      step = "reload"
	byNothing     step = "the file alone"
	byAppRestart  step = "the app restarts"
	byNodeRestart step = "the node must restart"
	byVoters      step = "use `regent voters`"
	byPermit      step = "use `regent permit`"
)

// afterChange says what restarts for a user of "regent apply". That command does the steps that restart nothing.
func afterChange(prefix, name string) string {
	switch s := stepFor(prefix, name); {
	case s == byAppRestart, prefix != "" && (name == "with" || name == "beside"): // package rollout stops and starts the group
		return "app"
	case prefix+name == "defaults":
		return "as in an app"
	case s == byApply, s == byReload, s == byNothing:
		return ""
	case strings.HasPrefix(string(s), string(byNodeRestart)):
		return "node"
	default:
		return string(s)
	}
}

// stepFor asks the functions that decide a reload. The prefix is "apps.APP." for a key of a distributed app.
func stepFor(prefix, name string) step {
	name, _, _ = strings.Cut(name, ".")
	switch advice := Advice(prefix + name); {
	case prefix == "" && (name == "rules" || name == "distributed"), prefix != "" && findKey(new(App).specKeys(), name) != nil:
		return byApply
	case prefix+name == "remote_apply":
		return byNothing
	case needsRestart(prefix + name):
		return byAppRestart
	default:
		return stepOfAdvice(advice)
	}
}

func stepOfAdvice(advice string) step {
	switch {
	case advice == "":
		return byReload
	case strings.HasPrefix(advice, "The files change "):
		return byApply
	case strings.Contains(advice, "regent voters"):
		return byVoters
	case strings.Contains(advice, "regent permit"):
		return byPermit
	case strings.Contains(advice, "stop ALL nodes"):
		return byNodeRestart + "; for another NATS or account, stop all nodes first"
	case advice == "Restart the node":
		return byNodeRestart
	}
	return step(advice)
}

// TestReloadDoesWhatTheReferenceSays changes each key of a node that runs an app.
func TestReloadDoesWhatTheReferenceSays(t *testing.T) {
	const (
		lists = "distributed: [{app: web, nodes: [n1@a, n2@b, n3@c]}, {app: db, nodes: [n1@a, n2@b, n3@c]}]\n"
		apps  = "apps: {db: {command: [db]}, part: {}, web: {command: [web], user: u, cleanup: [rm]}}\n"
	)
	values := map[string]string{
		"rules": "erlang", "sync": "{optional: [n2@b], timeout: 1s}", "distributed": "[{app: web, nodes: [n3@c, n2@b, n1@a]}, {app: db, nodes: [n1@a]}]",
		"permissions": "{web: false}", "net_ticktime": "9s", "hosts": "{a: 10.0.0.1}", "ports": "{client: 1}", "addresses": "{n1@a: {client: 'a:1'}}",
		"lease": "9s", "kv_outage": "1s", "watchdog": "/dev/watchdog", "servers": "[n1@a]", "arbiter": "n4@d", "replace_voter_after": "1m",
		"allow_exec": "true", "cookies": "{far@x: {file: f, server: x}}", "application_env": "{web: {a: b}}",

		"command": "[new]", "unit": "new.service", "compose": "/srv/new.yaml", "floating_ip": "10.0.0.9/24", "mount": "{device: /dev/sdb, path: /srv/a}", "env": "{A: b}", "dir": "/srv", "user": "v", "group": "g",
		"limits": "{files: 99}", "nats": "false", "args": "1", "type": "transient, on_crash_loop: next_node", "ready": "notify", "start_timeout": "9s",
		"health": "notify", "eligible": "{exec: [x]}", "stop": "{signal: INT}", "cleanup": "[new]", "restart": "{max: 9}", "after": "[db]",
		"logs": "{files: 2}", "included_applications": "[part]", "takeover": "never", "failback": "{delay: 1s}", "on_crash_loop": "stop",
		"start_type": "otp", "start_phases": "[go]", "with": "[db]", "beside": "[db]", "schedule": "'@daily'",
		"data": "/srv/new", "max_lag": "1h", "disposable": "cache", "volume_dir": "/d/v", "nodes": "[n2@b]", "failover_timeout": "9s", "freeze": "0s",
		"announce": "[point]", "copy_every": "1h", "copy_pause": "0s", "copy_bandwidth": "1MB/s", "copy_except": "cache/", "database_copies": "use",
	}
	check := func(prefix, name, format string) {
		t.Run(prefix+name, func(t *testing.T) {
			if values[name] == "" {
				t.Fatal("add a value for this key to the test")
			}
			stored := files{"old.yaml": lists + apps, "new.yaml": fmt.Sprintf(format, name, values[name])}
			if prefix == "" && name == "nats" { // an app has a key of that name too
				stored["new.yaml"] = "nats: {server: x}"
			}
			if name == "unit" || name == "compose" { // such an app has no command
				stored["old.yaml"] = lists + "apps: {web: {" + name + ": " + strings.Replace(values[name], "new", "old", 1) + "}}"
			}
			if name == "max_lag" || name == "disposable" || name == "copy_every" { // they need other keys
				stored["old.yaml"] = lists + "apps: {web: {compose: /srv/old.yaml, data: db}}"
			}
			if name == "copy_bandwidth" || name == "copy_except" || name == "copy_pause" || name == "database_copies" {
				stored["old.yaml"] = lists + "apps: {web: {command: [web], data: /srv/a, copy_every: 1m}}"
			}
			if name == "volume_dir" {
				stored["old.yaml"] = lists + "apps: {web: {compose: /srv/old.yaml, mount: {device: /dev/x, path: /d}}}"
			}
			if name == "nodes" || name == "failover_timeout" { // such an app is not in distributed
				stored["old.yaml"] = "apps: {web: {command: [web], nodes: [n1@a]}}"
			}
			old := mustLoad(t, stored, "old.yaml")
			node := Running{Config: old, Specs: old.Specs, Runs: []policy.App{"web"}, Check: func(App) error { return nil }}
			node.Lease, _ = old.Timing(false)
			changes := PlanReload(node, mustLoad(t, stored, "old.yaml", "new.yaml")).Changes
			if len(changes) == 0 {
				t.Fatal("a reload sees no change")
			}
			last := changes[len(changes)-1] // "rules" also changes defaults, which come first
			got := stepOfAdvice(last.Advice)
			if last.Effect == Restarts {
				got = byAppRestart
			}
			if want := stepFor(prefix, name); got != want {
				t.Errorf("the reference says %q, but a reload does this: %+v", want, changes)
			}
		})
	}
	for _, k := range newConfig().keys() {
		if k.name != "apps" && k.name != "defaults" && stepFor("", k.name) != byNothing {
			check("", k.name, "%s: %s")
		}
	}
	for _, k := range new(App).keys() {
		check("apps.web.", k.name, "apps: {web: {%s: %s}}")
	}
}

func keysTable() string {
	keys := slices.DeleteFunc(flatten("", newConfig().keys()), func(k key) bool { return strings.HasPrefix(k.name, "apps.") })
	keys = commonFirst(keys, "hosts", "servers", "arbiter", "remote_apply", "sync", "lease")
	return table("", keys, keys)
}

// commonFirst moves the named keys and their nested keys to the top.
func commonFirst(keys []key, names ...string) []key {
	rank := func(k key) int {
		name, _, _ := strings.Cut(k.name, ".")
		if i := slices.Index(names, name); i >= 0 {
			return i
		}
		return len(names)
	}
	slices.SortStableFunc(keys, func(a, b key) int { return rank(a) - rank(b) })
	return keys
}

func appKeysTable() string {
	keys := func(rules policy.Rules) []key {
		all := slices.DeleteFunc(flatten("", new(newApp("", rules)).keys()), func(k key) bool {
			outer, _, nested := strings.Cut(k.name, ".")
			return nested && slices.Contains(checkKeys, outer) // see checksTable
		})
		return commonFirst(all, "nodes", "command", "unit", "compose", "schedule")
	}
	return table("apps.APP.", keys(policy.RegentRules), keys(policy.ErlangRules))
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

// externalYAML has the keys that don't go with the arbiter of richYAML.
const externalYAML = "nats: {server: x, creds: /c, tlsca: /a, tlscert: /t, tlskey: /k, tlsfirst: true, js_domain: d, inbox_prefix: i}\n# or nkey: /n"

// richYAML must use every configuration key, because other tests cover only the keys that it uses.
func TestRichYAMLHasAllKeys(t *testing.T) {
	for _, k := range flatten("", newConfig().keys()) {
		name := strings.TrimSuffix(k.name, "."+k.entry)
		if !strings.Contains(richYAML+externalYAML+mixedDefaults, name[strings.LastIndexByte(name, '.')+1:]+":") {
			t.Errorf("richYAML lacks %s", k.name)
		}
	}
}
