package config

import (
	"strings"
	"testing"
)

func TestWhatAComposeProjectCannotHave(t *testing.T) {
	for apps, want := range map[string]string{
		"a: {compose: compose.yaml}":                                                          "the absolute path",
		"a: {compose: /srv/}":                                                                 "the absolute path",
		"a: {compose: /c, command: [x]}":                                                      "can't have a command",
		"a: {compose: /c, unit: a.service}":                                                   "can't have a unit",
		"a: {compose: /c, schedule: '0 * * * *'}":                                             "can't have a schedule",
		"a: {compose: /c, limits: {tasks: 9}}":                                                "pids_limit",
		"a: {compose: /c, stop: {signal: INT}}":                                               "stop_signal",
		"a: {compose: /c, ready: notify}":                                                     "a notify check",
		"a: {compose: /c}, b: {compose: //c}":                                                 "the same project as a",
		"a: {compose: /c, volume_dir: /d/v, mount: {device: /dev/x, path: /d}}":               "",
		"a: {compose: /c, volume_dir: /d, with: [b]}, b: {mount: {device: /dev/x, path: /d}}": "",
		"a: {compose: /c, volume_dir: /d}, b: {mount: {device: /dev/x, path: /d}, with: [a]}": "is not on a mount of the app",
		"a: {compose: /c, volume_dir: /d/../e, mount: {device: /dev/x, path: /d}}":            "is not on a mount of the app",
		"a: {compose: /c, volume_dir: /d, with: [b]}, b: {compose: /b, volume_dir: /d, mount: {device: /dev/x, path: /d}}": "the same volume_dir",
		"a: {compose: /c, volume_dir: true}":                                 "the absolute path of a directory",
		"a: {volume_dir: /d, mount: {device: /dev/x, path: /d}}":             "it is no Compose project",
		"a: {unit: b.compose}":                                               "expected a systemd service",
		strings.Repeat("a", 51) + ": {compose: /c}":                          "at most 50",
		"a: {compose: /c}, b: {compose: /c, env: {COMPOSE_PROJECT_NAME: b}}": "",
	} {
		text := "apps: {" + apps + "}"
		if strings.Contains(apps, "with:") {
			text += "\ndistributed: [{app: a, nodes: [n@h]}, {app: b, nodes: [n@h]}]"
		}
		_, err := Load(files{"c": text}.read, "c")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", apps, err, want)
		}
	}
}

func TestAComposeProjectSurvivesPrinting(t *testing.T) {
	for keys, ownTime := range map[string]bool{"": true, ", stop: {timeout: 10s}": false} {
		a := yamlConfig(t, yamlConfig(t, "apps: {a: {compose: /c"+keys+"}}").YAML()).Apps[0]
		if a.Compose != "/c" || a.Unit != "a.compose" || a.HasOwnStopTime() != ownTime {
			t.Errorf("%q: got %+v", keys, a)
		}
	}
}
