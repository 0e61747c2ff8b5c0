package config

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

const (
	ledgerYAML   = "distributed: [{app: ledger, nodes: [n1@alpha]}]\n"
	ledgerList   = "[{ledger, 1000, [n1@a, {n2@b, n3@c}]}]"
	ledgerKernel = "{kernel, [{distributed, " + ledgerList + "}]}"
	ledgerApp    = `{regent, [{apps, [{ledger, [{command, ["x"]}]}]}]}`
)

// outcome returns "error", "warning" or "ok", and the messages with the printed configuration.
func outcome(src string) (kind, text string) {
	c, err := Load(files{"f": src}.read, "f")
	if err == nil {
		_, err = c.PortMap("n1@alpha", nil)
	}
	if d, ok := errors.AsType[Diagnostic](err); ok && c != nil {
		return "error", Diagnostics{d}.Error()
	} else if err != nil {
		return "error", err.Error()
	}
	return words("warning", "ok")(len(c.Warnings) > 0), Diagnostics(c.Warnings).Error() + "\n" + c.YAML()
}

func TestOrdinaryFilesAreReadOrTheCauseIsNamed(t *testing.T) {
	app := func(keys string) string { return ledgerYAML + "apps: {ledger: {" + keys + "}}" }
	for _, tt := range []struct{ src, kind, want string }{
		// Keys of kernel in other places.
		{"[{kernal, [{distributed, " + ledgerList + "}]}, " + ledgerApp + "].", "error", "distributed has no effect in kernal\n  hint: did you mean kernel?"},
		{"[{'Kernel', [{permissions, [{x, false}]}]}].", "error", "did you mean kernel?"},
		{"[{kernl, [{sync_nodes_timeout, 1}]}].", "error", "did you mean kernel?"},
		{"[{distributed, " + ledgerList + "}].", "error", "it belongs directly in the section kernel"},
		{"[{distribted, " + ledgerList + "}].", "error", "did you mean distributed"},
		{"[{kernel, [{distribute, " + ledgerList + "}]}].", "error", "did you mean distributed"},
		{"[{system, #{distributed => " + ledgerList + "}}, " + ledgerApp + "].", "error", "distributed has no effect in system"},
		{"[{sasl, [" + ledgerKernel + "]}, " + ledgerApp + "].", "error", "distributed has no effect in sasl"},
		{"[{kernel, [{logger, [{distributed, " + ledgerList + "}]}]}].", "error", "distributed has no effect"},
		{"[{kernel, [{distributed, [{b, [n@a]}]}]}, {x, [{distributed, " + ledgerList + "}]}, " + ledgerApp + "].", "error", "no effect in x"},
		{"[" + ledgerKernel + ", {sync_nodes_mandatory, [n@a]}].", "error", "sync_nodes_mandatory has no effect in the outer list"},
		{"[" + ledgerKernel + ", {permissions, [{ledger, false}]}].", "error", "permissions has no effect"},
		{"[" + ledgerKernel + ", {system, [{net_ticktime, 5}]}].", "warning", "net_ticktime has no effect"},
		{"application_env:\n  kernal:\n    " + ledgerYAML, "error", "in YAML at the top of the file"},
		{"application_env: {kernal: {sync: {timeout: 1s}}}", "warning", "sync has no effect"},
		{"apps:\n  ledger:\n    args:\n      " + ledgerYAML, "error", "distributed has no effect in args"},
		{`{"application_env": {"x": {"distributed": [{"app": "a", "nodes": ["n@h"]}]}}}`, "warning", "no effect in x"},
		{"[{regnet, [{apps, []}]}].", "warning", "did you mean regent?"},
		// An app may have settings with such names.
		{"[{ejabberd, [{net_ticktime, 60}]}].", "warning", "net_ticktime: 60"},
		{"application_env: {mylib: {net_ticktime: 60}}", "warning", "net_ticktime: 60"},
		{"[{mycache, [{distributed, [{peers, [c1@a, c2@b]}]}]}].", "warning", "no effect in mycache"},
		{"[{kennel, [{sync, true}]}].", "warning", "no effect in kennel"},
		{"[{cache, [{distributed, true}, {permissions, [read, {write, true}]}, {sync, 1}]}, {b, [{distributed, [n@a, n@b]}]}].", "ok", "distributed: true"},
		{"[" + ledgerKernel + ", {ledger, [{net_ticktime, 5}]}].", "warning", "net_ticktime: 5"},
		{"[" + ledgerKernel + ", {cache, [{distributed, [{peers, [n@a]}]}]}].", "warning", "no effect in cache"},

		// Numbers and texts.
		{app("args: [1e-3, 01289]"), "ok", "args: [0.001,1289]"},
		{app("args: 01234"), "warning", "args: 1234"},
		{app("args: 1_000"), "warning", `args: "1_000"`},
		{app("start_phases: [{go: 010}]"), "warning", "not an octal one"},
		{app("restart: {max: 010}"), "warning", "max: 10,"},
		{app("restart: {max: 1_000}, logs: {size: 2_048}"), "ok", "max: 1000,"},
		{app("command: [true, 0755, 1e3, False]"), "ok", `command: ["true", "0755", "1e3", "False"]`},
		{app("env: {DEBUG: true}"), "ok", `DEBUG: "true"`},
		{`{"application_env": {"a": {"b": [1e-3, 1E6, 1.0e-3]}}}`, "ok", "b: [0.001,1.0e+06,0.001]"},
		{"[{a, [{b, [60, 120]}, {c, #{d => [[80]]}}]}].", "ok", "b: [60,120]\n    c: {\"d\":[[80]]}"},
		{"[{regent, [{apps, [{a, [{args, [60, 120]}]}]}]}].", "warning", "the app gets this list as a string"},
		{ledgerYAML + "apps: {ledger: {<<: [{dir: /a}, {dir: /b, user: u}]}}", "ok", "dir: /a\n    user: u"},
		{app("restart: {max:7}"), "error", "f:2:30: YAML needs a space after this colon"},

		// What can't work.
		{ledgerYAML + `hosts: {alpha: "10.0.0.1:4222"}`, "error", "addresses or ports"},
		{ledgerYAML + `hosts: {alpha: "[::1]:4222"}`, "error", "addresses or ports"},
		{ledgerYAML + `hosts: {beta: "b:4222"}`, "warning", "no node has the host beta"},
		{ledgerYAML + `hosts: {alpha: "[::1]"}`, "ok", `alpha: "::1"`},
		{ledgerYAML + "hosts: {alpha: fe80::1}", "ok", `alpha: "fe80::1"`},
		{ledgerYAML + "hosts: {ALPHA: 10.0.0.1}", "warning", "did you mean alpha?"},
		{ledgerYAML + "hosts: {n1: 10.0.0.1}", "warning", "no node has the host n1"},
		{app("dir: ~/ledger"), "warning", "regent expands nothing"},
		{app(`env: {PATH: "${PATH}:/opt"}`), "warning", "regent expands nothing"},
		{app("command: [$HOME/bin/x]"), "warning", "regent expands nothing"},
		{app(`command: [sh, -c, "echo ${HOME} ~"], env: {KEY: a$b~c}`), "ok", ""},
		{app("command: [/bin/sleep 60]"), "warning", "there is no shell"},
		{app("ready: {exec: [test -e, x]}"), "warning", "there is no shell"},
		{"", "warning", "the file has no settings"},
		{"---\n# lease: 5s\n", "warning", "the file has no settings"},

		// Messages.
		{"[{a, [{port, ${PORT:-80}}]}].", "error", "${PORT:-80} is a variable of a template"},
		{"[{a, [{chars, [${, $A]}]}].", "ok", "chars: [123,65]"},
		{"[{regent, [{arbiter, '${NODE}'}]}].", "error", "expand the variables of a template first"},
		{"ports:\n  client: ${PORT}", "error", "expand the variables of a template first"},
		{"[{kernel, [{distributed, [], {sync_nodes_timeout, 1}}]}].", "error", "a tuple with 3 elements, not 2"},
		{"[{kernel, [], {regent, []}}].", "error", "a tuple with 3 elements, not 2"},
		{"distributed: [{app: a, nodes: [a@h, {b@h, c@h}]}]", "error", "equal nodes are a nested list"},
		{"sync.timeout: 5s", "error", "sync: {timeout: ...}"},
		{app("restart.max: 5"), "error", "restart: {max: ...}"},
		{"apps:\n  a:\n  \tcommand: [x]", "error", "this tab does not count as indentation"},
		{"rules:\u00a0erlang\nlease: 5s", "error", "f:1:7: this is a no-break space"},
		{"{\n  // why\n  \"lease\": \"5s\"\n}", "error", "f:2:3: // begins no comment"},
		{"```yaml\nlease: 5s", "error", "begins with '`'"},
		{"lease: “5s”", "error", "f:1:8: the curly quote “ counts as a letter"},
		{app("env: {A: ‘b’}"), "warning", "the curly quote ‘ counts as a letter"},
		{"lease: 1d", "error", "a day is 24h"},
	} {
		if kind, text := outcome(tt.src); kind != tt.kind || !strings.Contains(text, tt.want) {
			t.Errorf("%s\ngives %s:\n%s\nwant %s with %q", tt.src, kind, text, tt.kind, tt.want)
		}
	}
}

func TestTheWayOfSavingAFileChangesNothing(t *testing.T) {
	encode := func(order binary.ByteOrder, units any) string {
		b, err := binary.Append(nil, order, units)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	for _, src := range []string{
		richYAML + "  text:\n    quoted: \"a\n      😀\"\n    block: |\n      a\n      b\n",
		"% comment\n" + strings.Replace(rich, "{key, value}", "{key, \"a\n😀\"}", 1),
		"{\n\t\"application_env\": {\n\t\t\"a\": {\"b\": \"😀\"}\n\t}\n}\n",
	} {
		crlf := strings.ReplaceAll(src, "\n", "\r\n")
		variants := map[string]string{
			"CRLF": crlf, "CR": strings.ReplaceAll(src, "\n", "\r"), "BOM": "\ufeff" + crlf,
			"blank lines": "\t\n" + src + strings.Repeat("\n", 100), "spaces at the end": strings.ReplaceAll(src, "}\n", "} \t\n"),
		}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			variants[fmt.Sprintf("UTF-16 %v", order)] = encode(order, utf16.Encode([]rune("\ufeff"+crlf)))
			for name, refused := range map[string]string{
				"UTF-16 without a mark": encode(order, utf16.Encode([]rune(crlf))),
				"UTF-32":                encode(order, []rune("\ufeff"+src)),
				"UTF-32 without a mark": encode(order, []rune(src)),
				"Latin-1":               strings.Replace(src, "😀", "caf\xe9", 1),
			} {
				if kind, text := outcome(refused); kind != "error" || !strings.Contains(text, "save the file as UTF-8") {
					t.Errorf("%.20q as %s, %v, gives %s: %s", src, name, order, kind, text)
				}
			}
		}
		want := mustLoad(t, files{"f": src}, "f")
		for name, variant := range variants {
			if got, err := Load(files{"f": variant}.read, "f"); err != nil || !same(got, want) {
				t.Errorf("%.20q as %s gives another configuration; error: %v", src, name, err)
			}
		}
	}
}
