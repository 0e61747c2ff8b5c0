package config

import "testing"

func TestOnlyDefaultRestartsGiveWayToHealth(t *testing.T) {
	const checked = `apps: {a: {command: [a], health: {tcp: ":80"}`
	for text, want := range map[string]bool{
		checked + "}}":                         true,
		checked + ", restart: {max: 3}}}":      false,
		checked + ", restart: {backoff: 1s}}}": false,
		checked + "}}\nrules: erlang":          false,
		"apps: {a: {command: [a]}}":            false,

		"apps: {a: {compose: /a/compose.yaml}}":                    true,
		"apps: {a: {compose: /a/compose.yaml, restart: {max: 3}}}": false,
	} {
		read := mustLoad(t, files{"c": text}, "c")
		printed := mustLoad(t, files{"c": read.YAML()}, "c")
		if a, b := read.Apps[0].MovesIfUnhealthy(), printed.Apps[0].MovesIfUnhealthy(); a != want || b != want {
			t.Errorf("%s: got %t, and %t after printing; want %t", text, a, b, want)
		}
	}
}
