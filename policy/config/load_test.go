package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// files maps file names to their content.
type files map[string]string

func (f files) read(name string) ([]byte, error) {
	src, ok := f[name]
	if !ok {
		return nil, fmt.Errorf("open %s: %w", name, fs.ErrNotExist)
	}
	return []byte(src), nil
}

// TestGolden runs the files in testdata. A command is
//
//	file name=NAME     stores the input as a file
//	load NAME...       loads files, and forgets all; prints errors, or warnings and the configuration
//	error NAME         stores the input as NAME and loads it; prints errors
func TestGolden(t *testing.T) {
	datadriven.Walk(t, "testdata/golden", func(t *testing.T, path string) {
		stored := files{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var names []string
			for _, arg := range d.CmdArgs {
				names = append(names, arg.Key)
			}
			switch d.Cmd {
			case "file":
				stored[names[0]] = d.Input + "\n"
				return ""
			case "load":
				defer clear(stored)
				return report(stored, names, true)
			case "error":
				return report(files{names[0]: d.Input + "\n"}, names, false)
			}
			d.Fatalf(t, "unknown command")
			return ""
		})
	})
}

func report(stored files, names []string, print bool) string {
	c, err := Load(stored.read, names...)
	if err != nil {
		return err.Error() + "\n"
	}
	var b strings.Builder
	for _, w := range c.Warnings {
		b.WriteString("warning " + Diagnostics{w}.Error() + "\n")
	}
	if print {
		b.WriteString(c.YAML())
	}
	if b.Len() == 0 {
		return "no error\n"
	}
	return b.String()
}

func mustLoad(t *testing.T, stored files, names ...string) *Config {
	t.Helper()
	c, err := Load(stored.read, names...)
	if err != nil {
		t.Fatalf("load %v: %v", names, err)
	}
	return c
}

// same compares two configurations, without positions and warnings.
func same(a, b *Config) bool {
	x, y := *a, *b
	x.at, y.at, x.Warnings, y.Warnings = positions{}, positions{}, nil, nil
	return reflect.DeepEqual(x, y)
}

const rich = `
[{kernel,
  [{distributed, [{myapp, 5000, ['node1@lxw', {'node2@lxw', 'node3@lxw'}]}, {other, ["node1@lxw"]}, {never, infinity, [<<"node2@lxw">>]}]},
   {sync_nodes_mandatory, ['node2@lxw', 'node3@lxw']},
   {sync_nodes_optional, ['node4@other']},
   {sync_nodes_timeout, infinity},
   {permissions, [{myapp, true}, {other, false}]},
   {net_ticktime, 60},
   {logger_level, info}]},
 {regent,
  [{rules, regent}, {hosts, [{lxw, "127.0.0.1"}, {other, <<"::1">>}]},
   {ports, [{client, 14222}, {cluster, 16222}]},
   {addresses, [{node4@other, [{client, "10.0.0.1:4222"}]}]},
   {lease, 3000}, {kv_outage, 900},
   {servers, [node1@lxw, node2@lxw]}, {arbiter, arb@lxw},
   {allow_exec, true}, {remote_apply, true}, {replace_voter_after, 60000}, {watchdog, "/dev/watchdog"}, {cookies, [{far@away, [{file, "/c"}, {server, "tls://away:4222"}, {cluster, east}]}, {near@by, [{file, "d"}, {server, "by"}]}]},
   {apps, [
     {myapp, [{command, ["/usr/bin/myapp", "--port", 8080]}, {env, [{"KEY", "v a"}, {other, true}]}, {dir, "/srv"}, {user, "u"}, {group, "g"}, {nats, false},
              {limits, [{memory, 1610612736}, {cpu, 1.5}, {files, 4096}, {tasks, 100}]},
              {args, #{any => [1, 2.5, {a, "b", <<"ü"/utf8>>}, true, null, []], list => [{k, v}], text => [104, 105], ports => {80, 90}}},
              {takeover, never}, {failback, [{delay, 1000}, {healthy_for, 60000}, {window, "02:00-05:00"}, {max_per_hour, 6}]}, {on_crash_loop, stop}, {stop, [{signal, 'SIGINT'}, {timeout, 0}]}, {restart, [{max, 7}, {within, 1000}, {backoff, 0}]},
              {logs, [{size, "2M"}, {files, 3}]},
              {start_phases, [init, {go, [1000]}]}, {included_applications, [part]}, {type, permanent}, {start_type, full}, {freeze, 120000}]},
     {part, [{start_phases, [{go, 1}]}]},
     {other, [{takeover, never}]},
     {never, [{announce, [{command, ["x"]}, {every, 30000}]}, {data, "/srv/n"}, {copy_every, 60000}, {copy_pause, 500}, {copy_bandwidth, "80Mbit/s"}, {copy_except, ["cache/", "*.log"]}, {database_copies, use}, {start_type, otp}, {ready, notify}, {start_timeout, 60000}, {health, [{exec, ["x", "y"]}, {interval, 1000}, {timeout, 500}, {retries, 2}]}]},
     {web, [{unit, "nginx.service"}, {mount, [{device, "LABEL=www"}, {path, "/srv/www"}, {type, xfs}, {options, "nodev"}, {disposable, true}]}, {floating_ip, ["10.0.0.9/24", [{address, "fd00::9"}, {interface, eth0}]]}, {ready, [{tcp, ":80"}]}, {health, #{http => "http://[::1]:80/up?x"}}]},
     {secure, [{compose, "/srv/compose.yaml"}, {volume_dir, "/srv/d/v"}, {mount, [{device, "LABEL=d"}, {path, "/srv/d"}]}, {data, ["/srv/files", db]}, {max_lag, 3600000}, {disposable, cache}, {cleanup, [{command, ["x"]}, {on_failure, block}]}, {eligible, [{tcp, ":22"}, {retries, 1}]}, {ready, [{http, "https://localhost"}, {ca_file, "/etc/ca.pem"}]}, {health, [{http, "https://localhost"}, {skip_verify, true}]}]},
     {job, [{schedule, [{cron, "@daily"}, {zone, "Asia/Tokyo"}, {catch_up, 60000}]}]},
     {local, [{with, []}, {'after', [other]}, {command, ["x"]}]}]}]},
 {myapp, [{key, value}, {list, [1, 2]}]}].
`

const richYAML = `
rules: regent
sync: {mandatory: [node2@lxw, node3@lxw], optional: [node4@other], timeout: infinity}
distributed:
  - {app: myapp, timeout: 5s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
  - app: other
    nodes: [node1@lxw]
permissions: {myapp: true, other: false}
net_ticktime: 1m
hosts: {lxw: 127.0.0.1, other: "::1"}
ports: {client: 14222, cluster: 16222}
addresses: {node4@other: {client: "10.0.0.1:4222"}}
lease: 3s
kv_outage: 900ms
servers: [node1@lxw, node2@lxw]
arbiter: arb@lxw
allow_exec: true
remote_apply: true
replace_voter_after: 1m
watchdog: /dev/watchdog
cookies: {near@by: {file: d, server: by}, far@away: {file: /c, server: "tls://away:4222", cluster: east}}
apps:
  myapp:
    command: [/usr/bin/myapp, --port, 8080]
    env: {KEY: v a, other: "true"}
    dir: /srv
    user: u
    group: g
    limits: {memory: 1.5GiB, cpu: 1.5, files: 4096, tasks: 100}
    nats: false
    args: {any: [1, 2.5, [a, b, ü], true, null, []], list: [[k, v]], text: hi, ports: [80, 90]}
    takeover: never
    failback: {delay: 1s, healthy_for: 1m, window: "02:00-05:00", max_per_hour: 6}
    on_crash_loop: stop
    stop: {signal: INT, timeout: 0s}
    restart: {max: 7, within: 1s, backoff: 0}
    logs: {size: 2M, files: 3}
    start_phases: [init, {go: [1000]}]
    included_applications: [part]
    type: permanent
    freeze: 2m
  other:
    takeover: never
  job: {schedule: {cron: "@daily", zone: Asia/Tokyo, catch_up: 1m}}
  never: {nodes: [node2@lxw], failover_timeout: infinity, announce: {command: [x], every: 30s}, data: /srv/n, copy_every: 1m, copy_pause: 500ms, copy_bandwidth: 10MB/s, copy_except: [cache/, "*.log"], database_copies: use, start_type: otp, ready: {notify: true}, start_timeout: 1m, health: {exec: [x, "y"], interval: 1s, timeout: 500ms, retries: 2}}
  web: {unit: nginx.service, mount: {device: LABEL=www, path: /srv/www, type: xfs, options: nodev, disposable: true}, floating_ip: [10.0.0.9/24, {address: "fd00::9", interface: eth0}], ready: {tcp: "localhost:80"}, health: {http: "http://[::1]:80/up?x"}}
  secure: {compose: /srv/compose.yaml, volume_dir: /srv/d/v, mount: {device: LABEL=d, path: /srv/d}, data: [/srv/files, db], max_lag: 1h, disposable: cache, cleanup: {command: [x], on_failure: block}, eligible: {tcp: ":22", retries: 1}, ready: {http: "https://localhost", ca_file: /etc/ca.pem}, health: {http: "https://localhost", skip_verify: true}}
  part: {start_phases: [{go: 1}]}
  local: {command: [x], with: [], beside: [], after: [other]}
application_env:
  kernel: {logger_level: info}
  myapp: {key: value, list: [1, 2]}
`

// The same settings in Erlang and YAML give the same Config, and printing loses nothing.
func TestErlangAndYAMLGiveTheSameConfig(t *testing.T) {
	stored := files{"a.config": rich, "b.yaml": richYAML}
	a, b := mustLoad(t, stored, "a.config"), mustLoad(t, stored, "b.yaml")
	if !same(a, b) {
		t.Errorf("Erlang:\n%s\nYAML:\n%s", a.YAML(), b.YAML())
	}
	printed := a.YAML()
	if again := mustLoad(t, files{"c": printed}, "c"); !same(a, again) || printed != b.YAML() {
		t.Errorf("printed:\n%s\nread as:\n%s", printed, again.YAML())
	}
	if diffs := Compare(a, b); len(diffs) > 0 {
		t.Errorf("Compare: %v", diffs)
	}
}

func TestRichConfigLoadsWithExpectedValues(t *testing.T) {
	c := mustLoad(t, files{"a.config": rich}, "a.config")
	app, _ := c.App("myapp")
	want := App{
		Name: "myapp", Command: []string{"/usr/bin/myapp", "--port", "8080"}, Dir: "/srv", User: "u", Group: "g", NoLogin: true,
		Limits:      policy.Limits{Memory: 1536 << 20, CPU: 1.5, Files: 4096, Tasks: 100},
		Env:         map[string]string{"KEY": "v a", "other": "true"},
		Args:        `{"any":[1,2.5,["a","b","ü"],true,null,[]],"list":[["k","v"]],"ports":[80,90],"text":"hi"}`,
		Checks:      defaultChecks(),
		Type:        policy.Permanent,
		Logs:        Logs{2 << 20, 3},
		Stop:        Stop{"INT", 0},
		Restart:     policy.Restart{Max: 7, Within: time.Second, Backoff: 0},
		StartPhases: []policy.Phase{{Name: "init"}, {Name: "go", Args: "[1000]"}},
		Cleanup:     Cleanup{Timeout: time.Second, Blocks: true}, Included: []policy.App{"part"},
		Failback: policy.Failback{Delay: policy.Duration(time.Second), HealthyFor: policy.Duration(time.Minute), Window: "02:00-05:00", MaxPerHour: 6},
		Takeover: policy.Never, FullStart: true, OnCrashLoop: policy.CrashStop, CrashLoopGiven: true, freeze: 2 * time.Minute, freezeGiven: true,
	}
	if !reflect.DeepEqual(*app, want) {
		t.Errorf("myapp is\n%+v, want\n%+v", *app, want)
	}
	spec, _ := c.Spec("myapp")
	if spec.Timeout != policy.Timeout(5*time.Second) || !spec.FullStart || spec.Takeover != policy.Never || spec.OnCrashLoop != policy.CrashStop || len(spec.Groups) != 2 {
		t.Errorf("spec of myapp is %+v", *spec)
	}
	if spec, _ := c.Spec("never"); spec.Timeout != policy.Infinite || spec.FullStart {
		t.Errorf("spec of never is %+v", *spec)
	}
	if local, _ := c.App("local"); !local.Local || app.Local {
		t.Error("local app not told from distributed one")
	}
	if _, ok := c.App("nope"); ok {
		t.Error("found an app that is not there")
	}
	if _, ok := c.Spec("local"); ok {
		t.Error("a local app has a spec")
	}
	if values, ok := c.Env["myapp"]; !ok || !reflect.DeepEqual(values, map[string]string{"key": `"value"`, "list": "[1,2]"}) {
		t.Errorf("environment of myapp: %v", values)
	}
	if got := quoteList(c.Nodes()); got != "[arb@lxw, node1@lxw, node2@lxw, node3@lxw, node4@other]" {
		t.Errorf("nodes %s", got)
	}
}

// If the key "rules" is not set, its default depends on file syntax (Erlang or YAML). The file that
// contains "distributed" decides. Without such a file, the file that contains "apps" decides (B-20).
func TestFileSyntaxChoosesTheDefaultRules(t *testing.T) {
	stored := files{
		"dist.config":   `[{kernel, [{distributed, [{a, [n@h]}]}]}].`,
		"dist.yaml":     "distributed: [{app: a, nodes: [n@h]}]",
		"none.config":   `[{kernel, [{distributed, []}]}].`,
		"app.config":    `[{regent, [{apps, [{a, [{command, ["x"]}]}, {local, []}]}]}].`,
		"app.yaml":      "apps: {a: {command: [x]}, local: }",
		"erlang.yaml":   "rules: erlang",
		"regent.config": "[{regent, [{rules, regent}]}].",
	}
	for names, want := range map[string]policy.Rules{
		"dist.config":                         policy.ErlangRules,
		"dist.config app.yaml":                policy.ErlangRules,
		"dist.yaml":                           policy.RegentRules,
		"dist.yaml app.config":                policy.RegentRules,
		"dist.yaml dist.config":               policy.ErlangRules,
		"app.config":                          policy.ErlangRules,
		"app.config none.config":              policy.ErlangRules,
		"app.yaml none.config":                policy.RegentRules,
		"app.config app.yaml":                 policy.RegentRules,
		"none.config":                         policy.ErlangRules,
		"":                                    policy.RegentRules,
		"erlang.yaml dist.yaml":               policy.ErlangRules,
		"dist.config regent.config":           policy.RegentRules,
		"dist.yaml erlang.yaml app.yaml":      policy.ErlangRules,
		"dist.yaml erlang.yaml regent.config": policy.RegentRules,
	} {
		c := mustLoad(t, stored, strings.Fields(names)...)
		if c.Rules != want {
			t.Errorf("%s: rules %s, want %s", names, c.Rules, want)
		}
		for _, s := range c.Specs {
			if s.Rules != want {
				t.Errorf("%s: the specification of %s has the rules %s", names, s.App, s.Rules)
			}
		}
	}
}

// The key "rules" sets the defaults of three keys of every app. Explicit values override those
// defaults.
func TestExplicitValuesOverrideRuleDefaults(t *testing.T) {
	const apps = `
distributed: [{app: silent, nodes: [n@h]}, {app: outspoken, nodes: [n@h]}, {app: undefined, nodes: [n@h]}]
apps: {silent: , local: , phased: {start_phases: []}, outspoken: {restart: {max: 1}, on_crash_loop: KEY, start_type: TYPE}}`
	type settings struct {
		restarts int
		loop     policy.CrashLoop
		full     bool
	}
	for rules, tt := range map[string]struct{ defaults, said settings }{
		"erlang": {settings{0, policy.CrashStop, false}, settings{1, policy.CrashNextNode, true}},
		"regent": {settings{3, policy.CrashNextNode, true}, settings{1, policy.CrashStop, false}},
	} {
		text := strings.NewReplacer("KEY", string(tt.said.loop), "TYPE", startTypeText(tt.said.full)).Replace("rules: " + rules + apps)
		c := mustLoad(t, files{"a.yaml": text}, "a.yaml")
		for _, a := range c.Apps {
			want := tt.defaults
			switch a.Name {
			case "outspoken":
				want = tt.said
			case "phased":
				want.full = true
			}
			if got := (settings{a.Restart.Max, a.OnCrashLoop, a.FullStart}); got != want {
				t.Errorf("rules %s: %s has %v, want %v", rules, a.Name, got, want)
			}
			if s, ok := c.Spec(a.Name); ok && (s.OnCrashLoop != want.loop || s.FullStart != want.full) {
				t.Errorf("rules %s: the specification of %s is %s", rules, a.Name, s.Canonical())
			}
			if a.Stop != (Stop{"TERM", 10 * time.Second}) || a.Restart.Within != 5*time.Second || a.Restart.Backoff != 200*time.Millisecond || a.Type != policy.Temporary {
				t.Errorf("other defaults: %+v", a)
			}
		}
		if len(c.Apps) != 5 {
			t.Errorf("%d apps, want 5", len(c.Apps))
		}
	}
}

// The files in examples/classic mean the same to regent as to Erlang, and match their YAML version.
func TestClassicExampleMatchesItsYAMLVersion(t *testing.T) {
	dir := filepath.Join("..", "..", "examples", "classic")
	load := func(names ...string) *Config {
		t.Helper()
		for i, n := range names {
			names[i] = filepath.Join(dir, n)
		}
		c, err := Load(os.ReadFile, names...)
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Warnings) > 0 {
			t.Errorf("warnings: %v", c.Warnings)
		}
		return c
	}
	fromYAML := load("regent.yaml")
	for i := range 3 {
		c := load(fmt.Sprintf("node%d.config", i+1), "apps.config")
		spec, _ := c.Spec("myapp")
		if want := "{myapp,5s,[node1@lxw,{node2@lxw,node3@lxw}],exclusive,full=false,phases=[],stop,rules=erlang}"; spec.Canonical() != want {
			t.Errorf("spec %s, want %s", spec.Canonical(), want)
		}
		if len(c.Sync.Mandatory) != 2 || c.Sync.Timeout != policy.Timeout(5*time.Second) || !c.Sync.Defined {
			t.Errorf("sync %+v", c.Sync)
		}
		if diffs := Compare(c, fromYAML); len(diffs) > 0 {
			t.Errorf("node%d.config and regent.yaml: %v", i+1, diffs)
		}
		if !reflect.DeepEqual(c.Apps, fromYAML.Apps) {
			t.Errorf("apps: %+v\nin YAML: %+v", c.Apps, fromYAML.Apps)
		}
		voters, err := c.Voters("node1@lxw")
		if err != nil || quoteList(voters) != "[node1@lxw, node2@lxw, node3@lxw]" {
			t.Errorf("voters %v, %v", voters, err)
		}
	}
}

func TestLoadWrapsReadErrors(t *testing.T) {
	_, err := Load(func(string) ([]byte, error) { return nil, fs.ErrPermission }, "x.config")
	if !errors.Is(err, fs.ErrPermission) || err.Error() != "x.config: permission denied" {
		t.Errorf("error %v", err)
	}
	_, err = Load(files{}.read, "x.config")
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error %v", err)
	}
}

// Load looks for an included file next to the including file, then in the working directory. The file
// extension is optional.
func TestSearchOrderOfIncludedFiles(t *testing.T) {
	app := func(name string) string { return fmt.Sprintf("[{regent, [{apps, [{%s, []}]}]}].", name) }
	for _, tt := range []struct {
		including, included string
		stored              files
		want                policy.App
	}{
		{"etc/a.config", "b.config", files{"etc/b.config": app("beside"), "b.config": app("working")}, "beside"},
		{"etc/a.config", "b", files{"etc/b.config": app("beside"), "b.config": app("working")}, "beside"},
		{"etc/a.config", "b", files{"b.config": app("working")}, "working"},
		{"etc/a.config", "../b", files{"b.config": app("up")}, "up"},
		{"../etc/a.config", "b", files{"../etc/b.config": app("up")}, "up"},
		{"etc/a.config", "/abs/b", files{"/abs/b.config": app("abs"), "etc/abs/b.config": app("no")}, "abs"},
		{"a", "b.yaml", files{"b.yaml": "apps: {yaml: }"}, "yaml"},
	} {
		tt.stored[tt.including] = fmt.Sprintf("[%q].", tt.included)
		c := mustLoad(t, tt.stored, tt.including)
		if _, ok := c.App(tt.want); !ok {
			t.Errorf("%s including %s: apps %v", tt.including, tt.included, c.Apps)
		}
	}
}

func TestIncludesAreBounded(t *testing.T) {
	stored := files{}
	for i := range 30 {
		stored[fmt.Sprintf("f%d.config", i)] = fmt.Sprintf(`["f%d", "f%d"].`, i+1, i+1)
	}
	stored["f30.config"] = "[]."
	_, err := Load(stored.read, "f0.config")
	if err == nil || !strings.Contains(err.Error(), "more than 200 includes") {
		t.Errorf("error %v", err)
	}
}

// FuzzLoad checks that Load never panics, that every error has a position, and that a valid
// configuration can be printed and read back.
func FuzzLoad(f *testing.F) {
	f.Add([]byte(rich))
	f.Add([]byte(richYAML))
	f.Add([]byte(`["a"].`))
	f.Add([]byte(`"a\n\x1b[0m": 1`))
	f.Add([]byte("apps: &a {x: {args: *a}}"))
	f.Add([]byte("a: &x {p: 1}\n<<: *x\n"))
	f.Fuzz(func(t *testing.T, src []byte) {
		c, err := Load(files{"a": string(src)}.read, "a")
		if err != nil {
			ds, ok := errors.AsType[Diagnostics](err)
			if !ok || len(ds) == 0 || ds[0].File == "" || strings.ContainsRune(ds[0].Message, '\n') {
				t.Fatalf("error %#v", err)
			}
			return
		}
		printed := c.YAML()
		again, err := Load(files{"a": printed}.read, "a")
		if err != nil {
			t.Fatalf("printed:\n%s\n%v", printed, err)
		}
		if printed != again.YAML() {
			t.Fatalf("printed:\n%s\nread as:\n%s", printed, again.YAML())
		}
		for _, n := range append(c.Nodes(), node.Name("self@h")) {
			if _, err := c.Voters(n); err == nil {
				_, _ = c.PortMap(n, nil)
			}
		}
		if diffs := Compare(c, c); len(diffs) > 0 {
			t.Fatalf("differs from itself: %v", diffs)
		}
	})
}
