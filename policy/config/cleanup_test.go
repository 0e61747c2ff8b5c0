package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestCleanupIsPartOfTheLease(t *testing.T) {
	const slow = "apps: {a: {cleanup: {command: [x], timeout: 5s}}, b: {cleanup: [x]}}"
	for text, want := range map[string]string{
		"apps: {a: {cleanup: [x]}}":                                                     "4s",
		`[{regent, [{apps, [{a, [{cleanup, ["x", "y"]}]}]}]}].`:                         "4s",
		`[{regent, [{apps, [{a, [{cleanup, [{command, ["x"]}, {timeout, 500}]}]}]}]}].`: "3.5s",
		slow:                   "8s",
		slow + "\nlease: 7.9s": "7.9s",
		slow + "\nlease: 7.8s\nkv_outage: 1301ms":           "the shortest lease that fits is 7.9s",
		slow + "\nlease: 5.9s":                              "the shortest lease that fits is 6s",
		"apps: {a: {cleanup: {command: [x], timeout: 1h}}}": "does not fit into the longest lease",
		"distributed: [{app: a, nodes: [n@h]}]\napps: {a: {cleanup: [x]}, b: {cleanup: [x], with: [a]}}": "5s",

		"apps: {a: {cleanup: [x]}, b: {cleanup: [x]}, c: {cleanup: [x]}, d: {cleanup: [x]}, e: {cleanup: [x]}, f: {cleanup: [x]}}": "4.1s",
	} {
		c := yamlConfig(t, text)
		l, err := c.Timing(false)
		if l.TTL.String() != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: lease %v, error %v; want %s", text, l.TTL, err, want)
		}
		if err == nil && l.Fence()+l.Cleanup > l.TTL-300*time.Millisecond {
			t.Errorf("%s: %+v leaves no time to kill and to clean up", text, l)
		}
		if warns := strings.Contains(fmt.Sprint(c.Warnings), "the lease grows to "+want); warns != (err == nil && c.Lease == 0) {
			t.Errorf("%s: warnings %v", text, c.Warnings)
		}
		if again := yamlConfig(t, c.YAML()).YAML(); again != c.YAML() {
			t.Errorf("%s\nis read as\n%s", c.YAML(), again)
		}
	}
}

func TestALongLeaseAddsNoGraceInAGroupWithCleanups(t *testing.T) {
	c := yamlConfig(t, "lease: 10s\ndistributed: [{app: disk, nodes: [n@h]}, {app: alone, nodes: [n@h]}]\napps: {disk: {cleanup: [x]}, web: {with: [disk]}}")
	l, _ := c.Timing(false)
	if l = l.WithApps(3); c.KillGrace("alone", l) != 750*time.Millisecond || c.KillGrace("web", l) != 50*time.Millisecond {
		t.Errorf("alone has %v, and web has %v", c.KillGrace("alone", l), c.KillGrace("web", l))
	}
}

func TestManyCommandsNeedALease(t *testing.T) {
	apps := func(n int) (text string) {
		for i := range n {
			text += fmt.Sprintf("  app%d: {command: [sleep]}\n", i)
		}
		return "apps:\n" + text
	}
	for text, want := range map[string]bool{apps(50): false, apps(51): true, "lease: 5s\n" + apps(51): true, "lease: 10s\n" + apps(51): false} {
		if got := fmt.Sprint(yamlConfig(t, text).Warnings); strings.Contains(got, "to kill 51 commands") != want {
			t.Errorf("%d lines: warnings %s", strings.Count(text, "\n"), got)
		}
	}
}

func TestOnFailureKeepsTheHashesAndRestartsNothing(t *testing.T) {
	load := func(key string) *Config {
		return yamlConfig(t, webWith("command: [x], cleanup: {command: [y]"+key+"}"))
	}
	unset, block, goOn := load(""), load(", on_failure: block"), load(", on_failure: continue")
	lease, _ := unset.Timing(false)
	for _, c := range []struct {
		config *Config
		means  string
		hashed string // by version 0.6.0
	}{{unset, "block", "continue"}, {block, "block", "block"}, {goOn, "continue", "continue"}} {
		if web, _ := c.config.App("web"); web.Cleanup.Blocks != (c.means == "block") || !strings.Contains(c.config.YAML(), "on_failure: "+c.means) {
			t.Errorf("want %s in\n%s", c.means, c.config.YAML())
		}
		want := "{command: [\"y\"], timeout: 1s, on_failure: " + c.hashed + "}"
		if own := c.config.OwnSettings()["apps.web.cleanup"]; own != want || !strings.Contains(new(Printer).Compared(c.config, "regent@a", lease)["apps.web"], want) {
			t.Errorf("nodes compare %s, want %s", own, want)
		}
		for _, files := range []*Config{unset, block, goOn} {
			r := PlanReload(Running{Config: c.config, Lease: lease, Specs: unset.Specs, Runs: []policy.App{"web"}, Check: func(App) error { return nil }}, files)
			if (r.FileState() == policy.FilesChanged) != (files != c.config) || len(r.Renewed) > 0 || r.Config.YAML() != files.YAML() {
				t.Errorf("from %s to\n%s\na reload changes %+v, and restarts %v", want, files.YAML(), r.Changes, r.Renewed)
			}
		}
	}
}
