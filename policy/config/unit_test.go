package config

import (
	"strings"
	"testing"
)

func TestWhatAUnitCannotHave(t *testing.T) {
	for app, want := range map[string]string{
		"unit: nginx":                                       "write nginx.service",
		"unit: nginx.socket":                                "expected a systemd service",
		"unit: getty@.service":                              "expected a systemd service",
		"unit: ../a.service":                                "expected a systemd service",
		"unit: 'a %n.service'":                              "expected a systemd service",
		"unit: regent.service":                              "can't run itself",
		"unit: a.service, limits: {tasks: 9}":               "TasksMax",
		"unit: a.service, stop: {signal: INT}":              "KillSignal",
		"unit: a.service, ready: notify":                    "Type=notify",
		"unit: postgresql@15-main.service, user: nobody":    "",
		"unit: a.service, stop: {timeout: 1m}, env: {A: b}": "",
	} {
		_, err := Load(files{"c": "apps: {a: {" + app + "}}"}.read, "c")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", app, err, want)
		}
	}
}

func TestOnlyAnExplicitStopTimeoutOverridesTheUnit(t *testing.T) {
	for app, want := range map[string]bool{
		"unit: a.service":                       true,
		"unit: a.service, stop: {signal: TERM}": true,
		"unit: a.service, stop: {timeout: 10s}": false,
		"stop: {timeout: 0s}, unit: a.service":  false,
		"command: [a]":                          false,
	} {
		read := mustLoad(t, files{"c": "apps: {a: {" + app + "}}"}, "c")
		printed := mustLoad(t, files{"c": read.YAML()}, "c")
		if a, b := read.Apps[0].HasOwnStopTime(), printed.Apps[0].HasOwnStopTime(); a != want || b != want {
			t.Errorf("%s: got %t, and %t after printing; want %t", app, a, b, want)
		}
	}
}
