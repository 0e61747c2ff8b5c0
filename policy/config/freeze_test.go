package config

import (
	"fmt"
	"strings"
	"testing"
)

func freezeFile(a, b string) string {
	return "servers: [n@a]\napps: {a: {nodes: all, " + a + "}, b: {command: [y], " + b + "}}"
}

func TestWhichAppsAreFrozen(t *testing.T) {
	const mount = "mount: {device: /dev/b, path: /srv/a}"
	for _, c := range []struct{ a, b, want string }{
		{"command: [x]", "", "{1m0s  false}"},
		{"unit: x.service, data: /srv/a, floating_ip: 10.0.0.9/24", "", "{1m0s  false}"},
		{"floating_ip: 10.0.0.9/24, freeze: 5s", "", "{5s  true}"},
		{"command: [x], freeze: 0", "", "{0s it has freeze: 0s false}"},
		{"command: [x], freeze: 0s, " + mount, "", "{0s it has a mount false}"},
		{"command: [x], cleanup: [z]", "", "{0s it has a cleanup false}"},
		{"command: [x], schedule: '@daily'", "", "{0s it is a job false}"},
		{"command: [docker, run, x]", "", "{0s it uses docker, whose work runs outside of regent false}"},
		{"command: [x]", "with: [a], freeze: 2m", "{2m0s  true}"},
		{"command: [x]", "with: [a], freeze: 5s", "{5s  true}"},
		{"command: [x]", "with: [a], freeze: 0s", "{0s it runs with b, which has freeze: 0s false}"},
		{"command: [x]", "with: [a], " + mount, "{0s it runs with b, which has a mount false}"},
		{"command: [x], freeze: 5s", "with: [a], schedule: '@daily'", "{5s  true}"},
	} {
		files := yamlConfig(t, freezeFile(c.a, c.b))
		if got := fmt.Sprint(files.Freeze(files.Apps[0])); got != c.want {
			t.Errorf("%s and %s: got %s, want %s", c.a, c.b, got, c.want)
		}
		if again := yamlConfig(t, files.YAML()).YAML(); again != files.YAML() {
			t.Errorf("%s\nis read as\n%s", files.YAML(), again)
		}
	}
}

func TestFreezeThatCouldHaveNoEffectIsRefused(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"command: [x], freeze: 1m, cleanup: [z]", "", "because it has a cleanup"},
		{"unit: x.service, freeze: 1m, cleanup: {timeout: 1s}", "", "because it has a cleanup"},
		{"freeze: 1m, mount: {device: /dev/b, path: /srv/a}", "", "because it has a mount"},
		{"command: [x], freeze: 1m, schedule: '@daily'", "", "because it is a job"},
		{"command: [x], freeze: 1m", "with: [a], cleanup: [z]", "because it runs with b, which has a cleanup"},
		{"command: [x], freeze: 1m", "with: [a], freeze: 2m", "another app of its group has 2m0s"},
		{"command: [x]", "freeze: 0s", "has no list of nodes"},
		{"command: [x], freeze: -1s", "", "freeze"},
		{"command: [x], freeze: true", "", "freeze"},
	} {
		if _, err := Load(files{"c": freezeFile(c.a, c.b)}.read, "c"); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s and %s: got %v, want %q", c.a, c.b, err, c.want)
		}
	}
}
