package main

import (
	"runtime/debug"
	"testing"
)

func TestVersionKnowsItsCommit(t *testing.T) {
	for module, want := range map[string]string{
		"v0.0.0-20260102030405-6410a8de12ab":        "6410a8de12ab",
		"v0.1.1-0.20260102030405-6410a8de12ab":      "6410a8de12ab",
		"v0.2.0-rc.1.0.20260102030405-6410a8de12ab": "6410a8de12ab",
		"v0.2.0-rc.1": "v0.2.0-rc.1",
		"v0.1.0":      "v0.1.0",
		"(devel)":     "unknown",
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: module}}
		if got := versionOf(info, true).Commit; got != want {
			t.Errorf("%s: got %s, want %s", module, got, want)
		}
		info.Settings = []debug.BuildSetting{{Key: "vcs.revision", Value: "whole"}}
		if got := versionOf(info, true).Commit; got != "whole" {
			t.Errorf("%s, built in a clone: got %s", module, got)
		}
	}
}
