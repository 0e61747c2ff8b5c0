package config

import (
	"testing"

	"github.com/regent/regent/policy"
)

func TestSettingsThatEndANodeGetAWarning(t *testing.T) {
	for want, apps := range [][]App{
		{{Type: policy.Temporary}, {Type: policy.Permanent, OnCrashLoop: policy.CrashNextNode, CrashLoopGiven: true}},
		{{Type: policy.Permanent}, {OnCrashLoop: policy.CrashEndNode, CrashLoopGiven: true}},
	} {
		for _, a := range apps {
			var d decoder
			if d.warnAboutEndingNodes(&Config{Apps: []App{a}}); len(d.warnings) != want {
				t.Errorf("%+v: %d warnings, want %d", a, len(d.warnings), want)
			}
		}
	}
}
