package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestTrustOfHTTPSChecks(t *testing.T) {
	const https = `http: "https://localhost", `
	for _, key := range []string{"ready", "health"} {
		for _, tt := range []struct{ first, later, want string }{
			{https + "ca_file: /ca", "timeout: 1s", "/ca false"},
			{"ca_file: /ca, " + https, https, "/ca false"},
			{https + "ca_file: /ca", "skip_verify: true", " true"},
			{https + "skip_verify: true", "skip_verify: false", " false"},
			{https + "ca_file: /ca", `tcp: ":80"`, " false"},
			{https + "ca_file: /ca, skip_verify: true", "", "has both ca_file and skip_verify"},
			{`http: "http://localhost", ca_file: /ca`, "", "no https URL"},
			{`tcp: ":80", skip_verify: true`, "", "no https URL"},
			{https + "skip_verify: perhaps", "", "perhaps"},
		} {
			const file = "apps: {web: {command: [web], %s: {%s}}}"
			c, err := Load(files{"a.yaml": fmt.Sprintf(file, key, tt.first), "b.yaml": fmt.Sprintf(file, key, tt.later)}.read, "a.yaml", "b.yaml")
			got := fmt.Sprint(err)
			if err == nil {
				check := c.Apps[0].Checks.Ready
				if key == "health" {
					check = c.Apps[0].Checks.Health
				}
				got = fmt.Sprint(check.CAFile, " ", check.SkipVerify)
			}
			if got != tt.want && (err == nil || !strings.Contains(got, tt.want)) {
				t.Errorf("%s %+v: %s", key, tt, got)
			}
		}
	}
}

// Nodes of two versions compare hashes of this text.
func TestCheckWithoutTrustKeepsItsText(t *testing.T) {
	c, err := Load(files{"a.yaml": `apps: {web: {command: [web], ready: {http: "https://localhost"}}}`}.read, "a.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if got := c.OwnSettings()["apps.web.ready"]; got != `http: "https://localhost", interval: 200ms, timeout: 3s` {
		t.Error(got)
	}
}

func TestParseHealthHasTheRulesAndDefaultsOfAFile(t *testing.T) {
	const text = `{tcp: ":80", interval: 1s}`
	want := yamlConfig(t, "apps: {a: {command: [x], health: "+text+"}}").Apps[0].Checks.Health
	if got, err := ParseHealth([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for text, want := range map[string]string{
		`{tcp: ":1", retrys: 1}`: "unknown key retrys in health",
		`{tcp: host}`:            "HOST:PORT",
		`{http: "http:/x"}`:      "a URL like",
		`{interval: 1s}`:         "health needs exactly one of",
		`{tcp: ":1"`:             "never closed",
	} {
		if _, err := ParseHealth([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
