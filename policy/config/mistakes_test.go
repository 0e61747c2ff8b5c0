package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const machinesABC = threeHosts + "servers: [a, b, c]\nlease: 10s\n"

func webWith(keys string) string {
	return machinesABC + "apps: {db: {command: [db], nodes: all}, web: {nodes: all, " + keys + "}}"
}

func wantOutcome(t *testing.T, text, kind, want string) {
	t.Helper()
	if got, messages := outcome(text); got != kind || !strings.Contains(messages, want) {
		t.Errorf("%s\ngives %s:\n%.500s\nwant %s with %q", text, got, messages, kind, want)
	}
}

func TestMistakesInAddresses(t *testing.T) {
	hostC := func(address string) string {
		return strings.Replace(webWith("unit: a.service"), "10.0.0.3", address, 1)
	}
	for _, address := range []string{"10.0.0.300", "10.0.3", "10.0.0.0.3", "010.0.0.3", "10.0.0.3.", "10.0.0.l", "10.3", "'fd00:::3'", "'fd00::g'", "'10.0.0.3:'", "'[fd00:0:3]'"} {
		wantOutcome(t, hostC(address), "warning", "is no IP address")
	}
	for _, address := range []string{"10.0.0.3", "'fd00::3'", "'[fd00::3]'", "c.example.org", "c3", "10.0.0.3.nip.io", "3com.example"} {
		wantOutcome(t, hostC(address), "ok", "")
	}
	for text, want := range map[string]string{
		hostC("10.0.0.1"):          "the hosts a and c have the same address, 10.0.0.1",
		hostC("'::ffff:10.0.0.1'"): "the same address",
		hostC("0.0.0.0"):           "no machine has the address",
		hostC("'ff02::1'"):         "no machine has the address",
		hostC("127.0.1.1"):         "the other machines can't reach c",
		hostC("c..example.org"):    "no host name",

		"hosts: {a: 'fd00::1', b: 'FD00:0::1'}":                                                   "the same address, fd00::1",
		"servers: [n@10.0.0.1, n@10.0.0.2, n@10.0.0.333]":                                         "10.0.0.333 is no IP address",
		machinesABC + "addresses: {a: {client: '10.0.1:4222'}}":                                   "10.0.1 is no IP address",
		threeHosts + "servers: [n@a, n@b, n@cc]":                                                  "hosts has no entry for cc, the host of n@cc\n  hint: did you mean n@c?",
		threeHosts + "servers: [n@a, n@b]\narbiter: n@d":                                          "no entry for d, the host of n@d\n  hint: add its address",
		machinesABC + "defaults: {nodes: [a, regent@bb]}\napps: {web: {unit: a.service}}":         "no entry for bb",
		machinesABC + "sync: {optional: [regent@B], timeout: 1s}":                                 "did you mean regent@b?",
		webWith("unit: a.service, floating_ip: 10.0.0.2/24"):                                      "10.0.0.2 is the address of regent@b",
		webWith("unit: a.service, health: {http: 'http://10.0.0.1:80/'}"):                         "health of web asks the machine 10.0.0.1, also when web runs on regent@b",
		webWith("unit: a.service, ready: {tcp: 'b:80'}"):                                          "ready of web asks the machine b",
		webWith("unit: a.service, health: {http: 'http://localhost:80800/'}"):                     "there is no port 80800",
		webWith("unit: a.service, health: {http: 'http://127.0.1/'}"):                             "no IP address",
		webWith("unit: a.service, health: {http: 'http://$HOST:80/'}"):                            "regent expands nothing",
		webWith("unit: a.service") + "\ndefaults: {health: {tcp: '10.0.0.3:80'}}":                 "f:5:21: health of db asks the machine",
		strings.Replace(hostC("'fd00::3'"), "unit", "ready: {http: 'http://[fd00::3]'}, unit", 1): "asks the machine fd00::3",
	} {
		wantOutcome(t, text, "warning", want)
	}
	for _, text := range []string{
		"hosts: {a: 127.0.0.1, b: 127.0.0.1, c: localhost}\nservers: [a, b, c]\naddresses: {b: {client: 'b:1', cluster: 'b:2'}}",
		"hosts: {c: 10.0.0.3}\nservers: [n@a, n@b, n@c]",
		webWith("unit: a.service, floating_ip: 10.0.0.9/24, health: {http: 'http://10.0.0.9/'}, ready: {tcp: ':80'}, eligible: {tcp: '10.0.0.1:22'}"),
		machinesABC + "apps: {web: {unit: a.service, nodes: [a], health: {tcp: '10.0.0.1:80'}}}",
	} {
		wantOutcome(t, text, "ok", "")
	}
}

func TestShellSyntaxInEachCommand(t *testing.T) {
	places := []string{"command: %", "unit: a.service, health: {exec: %}", "unit: a.service, ready: {exec: %}", "unit: a.service, eligible: {exec: %}", "unit: a.service, cleanup: %", "unit: a.service, announce: {command: %}"}
	for i, command := range []string{
		`[x, $TOKEN]`, `[x, "${TOKEN}"]`, `[x, "--token=$token"]`, `[x, -p$PASS]`, `[x, "$(hostname)"]`, `[x, -c, $HOME/x.conf]`, `[x, ~/x.conf]`, `[bash, run.sh, $A]`,
		`[x, "|", y]`, `[x, "&&", y]`, `[x, "||", y]`, `[x, ";", y]`, `[x, "&"]`, `[x, ">", /log]`, `[x, ">>/log"]`, `[x, "2>&1"]`, `[x, "<", in]`, `[x, "a && b"]`,
		`[sh, -c, x, "|", y]`, `[grep, -q, a$, f, "&&", y]`, `[rm, -f, /run/x/*.pid]`, `[cd, /srv]`, `[A=1, x]`, `[CMD, curl]`,
	} {
		for j, place := range places {
			if i == 0 || j == i%len(places) {
				wantOutcome(t, webWith(strings.Replace(place, "%", command, 1)), "warning", `["/bin/sh", "-c", "..."]`)
			}
		}
	}
	wantOutcome(t, webWith("command: [x]")+"\ndefaults: {health: {exec: [x, $A]}}", "warning", "f:5:31: there is no shell")
	for _, command := range []string{
		`[/bin/sh, -c, "x $A | y > /log && z"]`, `[bash, -euo, pipefail, -c, "$A"]`, `[sh, -c, --, "$A"]`, `[rbash, -c, "echo $A"]`, `[env, A=1, bash, -lc, "$A"]`, `[flock, /lock, -c, "a && b"]`,
		`[awk, "{print $NF && 1}", f]`, `[perl, -e, "print $x"]`, `[python3.12, -c, "'$A'"]`, `[nginx, -g, "daemon off;"]`, `[find, /x, -exec, rm, "{}", ";"]`, `[test, a, ">", b]`,
		`[x, --hash, "$2y$10$AbC"]`, `[x, --password, "pa$$word", --match, "^a$", --price, 5$]`, `[x, "$SYS/#"]`, `[x, --delimiter, "|"]`, `[x, "<b>", "a|b", "*"]`,
	} {
		wantOutcome(t, webWith("command: "+command), "ok", "")
	}
}

func TestMistakesInApps(t *testing.T) {
	for _, tt := range []struct{ text, kind, want string }{
		{"addresses: {n@a: {client: 'a:1'}}\napps: {web: {unit: a.service}}", "ok", ""},
		{machinesABC + "apps:\n  web:\n", "warning", "web has no keys"},
		{machinesABC + "defaults: {nodes: all}\napps:\n  web:\n", "warning", "web has no keys"},
		{machinesABC + "apps: {web: {}}", "warning", "web has no keys"},
		{machinesABC + "defaults: {nodes: all}\napps: {web: {}}", "ok", ""},
		{webWith("unit: a.service, data: '/var/www:/data'"), "warning", "Docker's form"},
		{webWith("compose: /c.yaml, disposable: ['/var/www:/data:ro']"), "warning", "Docker's form"},
		{webWith("unit: a.service, data: './www:/data'"), "error", "Docker's form"},
		{webWith("unit: a.service, data: 'www:/data'"), "error", "Docker's form"},
		{webWith("compose: /c.yaml, data: 'db:/data'"), "ok", ""},
		{webWith("command: [x], user: '33:33'"), "warning", "the key group"},
		{webWith("command: [x]") + "\ndefaults: {copy_every: 1m}", "warning", "such as data: /srv/wiki"},

		{machinesABC + "apps: {defaults: {nodes: all}, web: {unit: a.service}}", "warning", "defaults is under apps"},
		{machinesABC + "apps: {defaults: {nodes: all}, web: {unit: a.service, data: /srv/a, copy_every: 1m}}", "error", "f:4:8: defaults is under apps"},
		{machinesABC + "apps: {sync: {command: [x], nodes: all}, nats: {unit: nats.service, nodes: all}}", "ok", ""},
		{"apps: {hosts: {a: 10.0.0.1}}", "error", "hosts belongs at the top"},
		{"apps: {web: {unit: a.service}, copy_every: 1m}", "error", "copy_every belongs in an app"},
		{"copy_every: 1m", "error", "copy_every belongs in an app, or under defaults"},
		{"floating_ip: 10.0.0.9", "error", "floating_ip belongs in an app, under apps"},
		{"web: {unit: a.service}", "error", "it belongs under apps"},
		{webWith("api: {unit: a.service}"), "error", "Indent it less"},
		{webWith("remote_apply: true"), "error", "remote_apply belongs at the top"},
		{webWith("interval: 5s"), "error", "interval belongs under ready or health or eligible"},
		{webWith("health: {tcp: ':80', copy_every: 1m}"), "error", "copy_every belongs directly in an app"},
		{webWith("User: www"), "error", "did you mean user?"},
		{"defaults: {comand: [x]}", "error", "did you mean command? That key belongs to one app"},
		{"defaults: {volumes: [x]}", "error", "and not under defaults"},
		{"servers: a, b, c", "error", "a list needs brackets"},
		{webWith("frobnicate: 1"), "error", "man regent.yaml"},
	} {
		wantOutcome(t, tt.text, tt.kind, tt.want)
	}
}

// hintFor returns the hint of the only error in a file.
func hintFor(t *testing.T, text string) string {
	t.Helper()
	_, err := loadTexts(text)
	found, _ := errors.AsType[Diagnostics](err)
	if len(found) == 0 {
		t.Fatalf("%s has no error", text)
	}
	return found[0].Hint
}

var suggestion = regexp.MustCompile(`(?:^|[.,:?] |and )write (.*)$`)

// Each case has a text with a %, and the mistake that stands there. The hint's suggestion takes its place.
func TestWhatAHintSuggestsIsAccepted(t *testing.T) {
	inWeb := webWith("unit: a.service, %")
	for _, tt := range []struct{ text, mistake, want string }{
		{webWith("unit: a.service, data: /srv/a, copy_every: %"), "60", "60s"},
		{webWith("unit: a.service, data: /srv/a, copy_every: %"), "2", "2m"},
		{webWith("unit: a.service, data: /srv/a, copy_every: %"), "3600", "3600s"},
		{webWith("unit: a.service, data: /srv/a, copy_every: 1m, max_lag: %"), "60", "60m"},
		{webWith("unit: a.service, data: /srv/a, copy_every: 1m, copy_pause: %"), "500", "500ms"},
		{webWith("unit: a.service, cleanup: {command: [x], timeout: %}"), "2000", "2000ms"},
		{webWith("unit: a.service, failover_timeout: %"), "5000", "5000ms or 5000s"},
		{webWith("unit: a.service, data: /srv/a") + "\ndefaults: {copy_every: %}", "120", "120s"},
		{"lease: %", "500", "500s"},
		{webWith("unit: %"), "web", "web.service"},
		{webWith("unit: %"), "web.container", "web.service"},
		{webWith("unit: %"), "/etc/containers/systemd/web.kube", "web.service"},
		{webWith("unit: %"), "web.pod", "web-pod.service"},
		{webWith("unit: %"), "/etc/systemd/system/web.service", "web.service"},
		{webWith("unit: %"), "backup.timer", "backup.service"},
		{webWith("%"), "unit: srv.mount", "mount: {device: LABEL=data, path: /srv/data}"},
		{inWeb, "health: 'http://localhost:81/up'", `health: {http: "http://localhost:81/up"}`},
		{inWeb, "ready: 8080", `ready: {tcp: "localhost:8080"}`},
		{inWeb, "health: /healthz", `health: {http: "http://localhost:8080/"}`},
		{inWeb, "eligible: [test, -e, /x]", "eligible: {exec: [/usr/local/bin/check, --quiet]}"},
		{inWeb, "failback: false", "takeover: never"},
		{inWeb, "takeover: no", "takeover: never"},
		{inWeb, "failback: 5m", "failback: {delay: 5m}"},
		{inWeb, "env: [A=1]", "env: {PORT: 8080, TZ: UTC}"},
		{inWeb, "stop: 5s", "stop: {signal: TERM, timeout: 30s}"},
		{inWeb, "logs: 1M", "logs: {size: 10M, files: 5}"},
		{webWith("command: [x], %"), "limits: 1G", "limits: {memory: 512M}"},
		{webWith("command: [x], %"), "type: notify", "ready: notify"},
		{webWith("unit: a.service, freeze: %"), "default", "auto"},
		{machinesABC + "defaults: {nodes: %}\napps: {web: {unit: a.service}}", "ALL", "all"},
		{webWith("unit: a.service, health: {tcp: %}"), "80", `"localhost:80"`},
		{webWith("unit: a.service, health: {tcp: %}"), "'fd00::1:80'", `"[fd00::1]:8080"`},
		{"hosts: {a: %}", "10.0.0.1/24", "10.0.0.1"},
		{"%", "hosts: [a, b]", "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}"},
		{"%", "ports: 4222", "ports: {client: 4222, cluster: 6222}"},
		{machinesABC + "%", "apps: [web]", "apps: {web: {unit: web.service, nodes: all}}"},
	} {
		hint := hintFor(t, strings.Replace(tt.text, "%", tt.mistake, 1))
		m := suggestion.FindStringSubmatch(hint)
		if m == nil || m[1] != tt.want {
			t.Errorf("%s: the hint is %q, want one with %q", tt.mistake, hint, tt.want)
			continue
		}
		for value := range strings.SplitSeq(m[1], " or ") {
			c, err := loadTexts(strings.Replace(tt.text, "%", value, 1))
			if err == nil {
				_, err = c.Timing(false)
			}
			if err != nil {
				t.Errorf("%s: %s is refused: %v", tt.mistake, value, err)
			}
		}
	}
	if hint := hintFor(t, webWith("unit: regent")); strings.Contains(hint, "regent.service") {
		t.Errorf("the hint is %q", hint)
	}
}

func TestEachKeyOfAnotherToolHasAHintThatWorks(t *testing.T) {
	check := func(table []foreignKey, file func(keys string) string) {
		for _, f := range table {
			for name := range strings.FieldsSeq(f.names) {
				if hint := hintFor(t, file(name+": x")); !strings.HasPrefix(hint, f.advice) {
					t.Errorf("%s has the hint %q", name, hint)
				}
			}
			if f.example != "" {
				wantOutcome(t, file(f.example), "ok", "")
			}
		}
	}
	check(foreignAppKeys, func(keys string) string {
		name, _, _ := strings.Cut(keys, ":")
		others := []string{"nodes: all", "command: [x]", "data: /srv/x", "copy_every: 1m"}
		others = slices.DeleteFunc(others, func(other string) bool {
			return strings.HasPrefix(other, name+":") || other == "command: [x]" && (name == "unit" || name == "compose")
		})
		return machinesABC + "apps: {db: {command: [db], nodes: all}, web: {" + strings.Join(append(others, keys), ", ") + "}}"
	})
	check(foreignTopKeys, func(keys string) string {
		name, _, _ := strings.Cut(keys, ":")
		lines := strings.Split(threeHosts+"servers: [a, b, c]\napps: {web: {command: [x]}}", "\n")
		return strings.Join(append(slices.DeleteFunc(lines, func(l string) bool { return strings.HasPrefix(l, name+":") }), keys), "\n")
	})
	check(foreignNestedKeys["restart"], func(keys string) string { return webWith("command: [x], restart: {" + keys + "}") })
	check(foreignNestedKeys["health"], func(keys string) string {
		if strings.HasPrefix(keys, "interval") {
			keys += ", tcp: ':80'"
		}
		return webWith("command: [x], health: {" + keys + "}")
	})
}

func TestCheckOfAnotherAppsAddress(t *testing.T) {
	const db = machinesABC + "apps:\n  db: {unit: db.service, floating_ip: 10.0.0.9/24, nodes: all}\n  web: {unit: web.service, "
	wantOutcome(t, db+"nodes: all, floating_ip: 10.0.0.8/24, ready: {tcp: '10.0.0.9:80'}}", "warning", "ask 10.0.0.8, the address of web")
	wantOutcome(t, db+"nodes: all, floating_ip: 10.0.0.8/24, health: {http: 'http://10.0.0.9/'}}", "warning", "the floating_ip of db")
	wantOutcome(t, db+"with: [db], floating_ip: 10.0.0.8/24, ready: {tcp: '10.0.0.9:80'}}", "ok", "")
	wantOutcome(t, db+"nodes: all, ready: {tcp: '10.0.0.9:80'}}", "ok", "")
}
