package config

// This file says what to do about an unknown key: it is misspelled, in the wrong place, or from another tool.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// These words name the three large mappings in messages.
const (
	atTop      = "the configuration"
	inApp      = "the app"
	inDefaults = "defaults"
)

// foreignKey is what other tools call a setting.
type foreignKey struct {
	names   string // without capitals, - and _; separated by spaces
	advice  string
	example string // keys and values that do the same here; may be empty
}

func (f foreignKey) hint() string {
	if f.example == "" {
		return f.advice
	}
	return f.advice + ". For example, write " + f.example
}

const (
	forCompose = "that is a key of Docker Compose. Keep it in the Compose file, and name that file in an app"
	forSystemd = "that is a key of systemd. Keep it in the unit, and name that unit in an app"
)

// foreignAppKeys are from Docker Compose, systemd, Kubernetes, supervisord, keepalived and Pacemaker.
var foreignAppKeys = []foreignKey{
	{"image build containername networks networkmode labels capadd capdrop privileged devices extrahosts dns hostname secrets configs sysctls tmpfs " +
		"pullpolicy platform profiles extends links init tty stdinopen readonly securityopt shmsize container docker", forCompose, "compose: /srv/web/compose.yaml"},
	{"ports port expose publish publishport listen", "regent publishes no ports: the program or the Compose file does. Clients find the app at an address that moves with it", "floating_ip: 10.0.0.9/24"},
	{"volumes volume datadir statedirectory storage files paths", "did you mean data? It names the directories on the machine, or the volumes of a Compose project", "data: /srv/wiki"},
	{"mounts disk disks device filesystem requiresmountsfor", "did you mean mount?", "mount: {device: LABEL=data, path: /srv/data}"},
	{"envfile environmentfile", "regent reads no file of variables, but a unit or a Compose project can. A command gets them from env", "env: {PORT: 8080}"},
	{"environment envs", "did you mean env?", "env: {PORT: 8080}"},
	{"dependson depends requires wants needs", "did you mean after, which orders the starts, or with, which also keeps apps on one node?", "after: [db]"},
	{"bindsto partof colocate colocation together", "did you mean with?", "with: [db]"},
	{"before", "give the other app the key after", ""},
	{"syncevery syncinterval copyinterval copy copies replicate replication replicateevery rsync backup backupevery", "did you mean copy_every, which copies the directories in data?", "copy_every: 1m"},
	{"exclude excludes ignore copyexclude", "did you mean copy_except?", "copy_except: [cache/]"},
	{"bwlimit bandwidth", "did you mean copy_bandwidth?", "copy_bandwidth: 10MB/s"},
	{"cmd exec execstart run entrypoint program script", "did you mean command?", "command: [/usr/local/bin/web, --port, 8080]"},
	{"execstartpre execstartpost execreload execcondition killmode pidfile remainafterexit privatetmp protectsystem protecthome nonewprivileges dynamicuser " +
		"runtimedirectory standardoutput standarderror syslogidentifier umask nice ambientcapabilities", forSystemd, "unit: web.service"},
	{"execstop execstoppost poststop prestop", "did you mean cleanup?", "cleanup: [/usr/local/bin/tidy]"},
	{"service systemd", "did you mean unit?", "unit: web.service"},
	{"composefile dockercompose", "did you mean compose?", "compose: /srv/web/compose.yaml"},
	{"cwd workdir workingdir workingdirectory directory", "did you mean dir?", "dir: /srv/web"},
	{"vip vips ip virtualip virtualips virtualipaddress ipaddr ipaddress address", "did you mean floating_ip?", "floating_ip: 10.0.0.9/24"},
	{"hosts host node machines servers on placement priority nodeselector", "did you mean nodes, which lists the best node first?", "nodes: all"},
	{"replicas scale deploy instances numprocs", "regent runs exactly one instance, on one of the app's nodes", "nodes: all"},
	{"healthcheck livenessprobe check monitor trackscript", "did you mean health?", `health: {http: "http://localhost:8080/"}`},
	{"readinessprobe startupprobe", "did you mean ready?", `ready: {tcp: "localhost:8080"}`},
	{"watchdogsec", "did you mean health?", "health: {notify: true, interval: 30s}"},
	{"restartpolicy autorestart", "did you mean restart?", "restart: always"},
	{"restartsec startlimitburst startlimitinterval startlimitintervalsec", "did you mean restart?", "restart: {max: 5, within: 1m, backoff: 1s}"},
	{"timeoutstartsec startperiod", "did you mean start_timeout?", "start_timeout: 2m"},
	{"stopgraceperiod timeoutstopsec stoptimeout stopwaitsecs", "did you mean stop?", "stop: {timeout: 30s}"},
	{"stopsignal killsignal", "did you mean stop?", "stop: {signal: INT}"},
	{"memlimit memorymax memorylimit cpus cpuquota pidslimit tasksmax ulimits limitnofile resources", "did you mean limits?", "limits: {memory: 512M, cpu: 0.5, files: 4096, tasks: 100}"},
	{"logging", "did you mean logs?", "logs: {size: 10M, files: 5}"},
	{"oncalendar timer", "did you mean schedule?", `schedule: "30 2 * * *"`},
	{"failover", "did you mean failover_timeout?", "failover_timeout: 10s"},
	{"nopreempt preempt sticky stickiness", "did you mean takeover?", "takeover: never"},
	{"wantedby enabled autostart", "the app needs no such key. After regent apply or regent start, it runs until you stop it", ""},
	{"name description", "an app has only the name above its keys. Put a description into a comment, after #", ""},
	{"timeout", "did you mean failover_timeout, start_timeout, stop: {timeout: ...} or schedule: {timeout: ...}?", ""},
}

var foreignTopKeys = []foreignKey{
	{"services service applications programs jobs", "did you mean apps? A Compose file stays a file of its own", "apps: {web: {compose: /srv/web/compose.yaml, nodes: all}}"},
	{"version", "the file has no version: remove the key", ""},
	{"volumes networks secrets configs", forCompose, "apps: {web: {compose: /srv/web/compose.yaml, nodes: all}}"},
	{"machines", "did you mean hosts?", "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}"},
	{"voters peers members", "did you mean servers?", "servers: [a, b, c]"},
	{"nodes", "hosts and servers name the machines, and nodes belongs to an app or to all apps", "defaults: {nodes: all}"},
	{"witness tiebreaker", "did you mean arbiter?", ""},
	{"common shared global appdefaults", "did you mean defaults?", ""},
}

// foreignNestedKeys are by the key that they are in.
var foreignNestedKeys = map[string][]foreignKey{
	"health": {
		{"test command cmd script", "did you mean exec?", "exec: [/usr/local/bin/check]"},
		{"url httpget get path https", "did you mean http?", `http: "http://localhost:8080/"`},
		{"port tcpsocket", "did you mean tcp?", `tcp: "localhost:8080"`},
		{"startperiod initialdelayseconds", "give the app the key start_timeout", ""},
		{"every period periodseconds", "did you mean interval?", "interval: 5s"},
	},
	"restart": {
		{"condition policy", "did you mean when?", "when: always"},
		{"maxattempts retries", "did you mean max?", "max: 5"},
		{"delay", "did you mean backoff?", "backoff: 1s"},
		{"window", "did you mean within?", "within: 1m"},
	},
}

func plainKey(name string) string {
	return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
}

// unknownKeyHint takes the entry, the name of its mapping, and the keys of that mapping.
func unknownKeyHint(p tree.Pair, what string, keys []key) string {
	name := p.Key.Text
	if outer, inner, dotted := strings.Cut(name, "."); dotted && findKey(keys, outer) != nil {
		return oneLine(fmt.Sprintf("nest the keys; in YAML, write %s: {%s: ...}", outer, tree.Clip(inner)))
	}
	if strings.HasPrefix(name, "//") || strings.HasPrefix(name, "/*") {
		return "remove the comment, or begin it with #"
	}
	if i := slices.IndexFunc(keys, func(k key) bool { return plainKey(k.name) == plainKey(name) }); i >= 0 {
		return meantKey(keys[i].name, what)
	}
	if hint := cmp.Or(misplacedKeyHint(name), foreignKeyHint(name, what), placeHint(p, what)); hint != "" {
		return hint
	}
	if similar := similarKey(name, keys); similar != "" {
		return meantKey(similar, what)
	}
	const listedMax = 10
	switch {
	case what == atTop && looksLikeApp(p.Value):
		return "if this is an app, it belongs under apps"
	case what == inApp && looksLikeApp(p.Value):
		return "if this is another app, it belongs directly under apps. Indent it less"
	case len(keys) > listedMax:
		return "to see all keys, run: man regent.yaml. They are also in docs/configuration.md"
	}
	return "known keys: " + join(keys, func(k key) string { return k.name })
}

const notShared = ". That key belongs to one app, and not under defaults"

func meantKey(name, what string) string {
	if what == inDefaults && ownKeys[name] != "" {
		return "did you mean " + name + "?" + notShared[1:]
	}
	return "did you mean " + name + "?"
}

func foreignKeyHint(name, what string) string {
	table := foreignNestedKeys[what]
	switch what {
	case atTop:
		table = foreignTopKeys
	case inApp, inDefaults:
		table = foreignAppKeys
	case "ready", "eligible":
		table = foreignNestedKeys["health"]
	}
	for _, f := range table {
		if !slices.Contains(strings.Fields(f.names), plainKey(name)) {
			continue
		}
		hint := strings.Replace(f.hint(), "?.", "?", 1)
		if meant, _, _ := strings.Cut(f.example, ":"); what == inDefaults && (ownKeys[meant] != "" || meant == "schedule") {
			return hint + notShared
		}
		return hint
	}
	return ""
}

func appKeys() []key { return new(newApp("", policy.RegentRules)).keys() }

// looksLikeApp reports whether a value is a mapping with a key of an app.
func looksLikeApp(v tree.Value) bool {
	keys := appKeys()
	return slices.ContainsFunc(entriesOf(v), func(p tree.Pair) bool { return findKey(keys, p.Key.Text) != nil })
}

// placeHint says where a key belongs that regent knows in another place.
func placeHint(p tree.Pair, what string) string {
	name, ofApp, ofTop := p.Key.Text, appKeys(), newConfig().keys()
	beside := ofApp
	if what == atTop {
		beside = ofTop
	}
	var outer []string // the keys that have such a nested key
	for _, k := range beside {
		if k.entry == "" && k.name != "distributed" && findKey(k.keys, name) != nil {
			outer = append(outer, k.name)
		}
	}
	isLarge := what == atTop || what == inApp || what == inDefaults || what == "apps" || what == "regent"
	switch {
	case findKey(ofApp, name) != nil && !isLarge:
		return name + " belongs directly in an app. Indent it like the app's other keys"
	case findKey(ofApp, name) != nil && ownKeys[name] == "" && name != "schedule":
		return name + " belongs in an app, or under defaults for all apps"
	case findKey(ofApp, name) != nil:
		return name + " belongs in an app, under apps"
	case name == "sync" && what != atTop && !p.Value.IsMapping():
		return "did you mean copy_every, which copies the directories in data?"
	case findKey(ofTop, name) != nil && what != "regent":
		return name + " belongs at the top of the file, without indentation"
	case len(outer) > 0 && isLarge:
		return name + " belongs under " + strings.Join(outer, " or ")
	}
	return ""
}

// checkAppNames finds keys that stand directly under "apps" by mistake, and takes out those that can be no app.
func (d *decoder) checkAppNames() {
	for i, v := range d.apps {
		if v.Erlang {
			continue
		}
		ofTop, ofApp := newConfig().keys(), appKeys()
		d.apps[i].Pairs = slices.DeleteFunc(slices.Clone(v.Pairs), func(p tree.Pair) bool {
			name := p.Key.Text
			if findKey(ofTop, name) == nil && findKey(ofApp, name) == nil {
				return false
			}
			runsSomething := slices.ContainsFunc(p.Value.Pairs, func(inner tree.Pair) bool { return ownKeys[inner.Key.Text] != "" })
			if name == "defaults" && !runsSomething {
				d.suspects.add(p.Key.At, "defaults is under apps, so it is an app, and no other app gets its keys").Hint = "defaults belongs at the top of the file, without indentation"
				return false
			}
			isEmpty := p.Value.Kind == tree.Null || p.Value.Kind == tree.Map && len(p.Value.Pairs) == 0
			if isEmpty || looksLikeApp(p.Value) {
				return false
			}
			d.errorf(p.Key.At, "%s is directly under apps, but it is no app", name).Hint = placeHint(p, "apps")
			return true
		})
	}
}

// noteEmptyApps takes the value of "apps" in one file.
func (d *decoder) noteEmptyApps(v tree.Value) {
	for _, p := range entriesOf(v) {
		app := policy.App(p.Key.Text)
		if !v.Erlang && len(p.Value.Pairs) == 0 && !d.appsWithKeys[app] {
			d.emptyApps = put(d.emptyApps, app, p.Value)
			continue
		}
		d.appsWithKeys = put(d.appsWithKeys, app, true)
		delete(d.emptyApps, app)
	}
}

// warnAboutEmptyApp lets an app in Go write {} and take its nodes from the defaults.
func (d *decoder) warnAboutEmptyApp(a *App, isIncluded bool) {
	v, isEmpty := d.emptyApps[a.Name]
	if isEmpty && !isIncluded && (a.Local || v.Kind == tree.Null) {
		w := d.warnf(d.entryAt[entryID{"apps", string(a.Name)}], "%s has no keys, so there is nothing to run", a.Name)
		w.Hint = "indent its keys below its name, such as command, unit or compose. An app in Go needs only the key nodes"
	}
}
