package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAnnounce(t *testing.T) {
	const web = "apps: {web: {command: [web], nodes: [n1@a, n2@b], "
	load := func(text string) (*Config, error) { return Load(files{"a.yaml": text}.read, "a.yaml") }
	for keys, every := range map[string]time.Duration{
		"announce: [point, here]":                        time.Minute,
		"announce: {command: [point, here]}":             time.Minute,
		"announce: {command: [point, here], every: 10s}": 10 * time.Second,
	} {
		c, err := load(web + keys + "}}")
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Apps[0].Announce; !slices.Equal(got.Command, []string{"point", "here"}) || got.Every != every {
			t.Errorf("%s: got %+v", keys, got)
		}
	}
	for text, want := range map[string]string{
		web + "announce: {every: 1m}}}":                                          "announce has no command",
		web + "announce: {command: [point], every: 5ms}}}":                       "1s",
		web + "announce: [point], schedule: '@daily'}}":                          "has a schedule",
		web + "included_applications: [part]}, part: {announce: [point]}}":       "a part of another app",
		"apps: {web: {command: [web], announce: [point]}}":                       "no key nodes",
		"defaults: {announce: [point]}\n" + strings.TrimSuffix(web, ", ") + "}}": "the clients of one app",
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
