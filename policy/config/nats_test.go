package config

import (
	"strings"
	"testing"
)

func TestKeyNATS(t *testing.T) {
	c := mustLoad(t, files{"f.yaml": "nats: {server: [tls://x:1, 'y:2, z']}\nservers: [r@a, r@b]\napps: {web: {nodes: all}}"}, "f.yaml")
	if c.NATS.Server != "tls://x:1,y:2,z" || len(c.Specs[0].Groups) != 2 {
		t.Errorf("got %s", c.YAML())
	}
	c = mustLoad(t, files{"f.yaml": externalYAML}, "f.yaml")
	if want := (NATS{"x", "/c", "", "/a", "/t", "/k", true, "d", "i"}); c.NATS != want || mustLoad(t, files{"f.yaml": c.YAML()}, "f.yaml").NATS != want {
		t.Errorf("got %s", c.YAML())
	}
	for text, want := range map[string]string{
		"nats: {server: x, inbox_prefix: a b}":   "a subject without wildcards",
		"nats: {}":                               "names no server",
		"nats: {server: []}":                     "names no server",
		"nats: false":                            "expected a mapping for nats",
		"nats: {server: 'http://u:secret@x'}":    "must have the form nats://HOST:PORT",
		"nats: {server: x, tlsca: ca.pem}":       "nats.tlsca must be an absolute path",
		"nats: {server: x, tlscert: /c}":         "both tlscert and tlskey",
		"nats: {server: x, creds: /c, nkey: /n}": "both creds and nkey",
		"nats: {server: x}\narbiter: r@c":        "an arbiter is a voter",
	} {
		if _, err := Load(files{"f.yaml": text}.read, "f.yaml"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
