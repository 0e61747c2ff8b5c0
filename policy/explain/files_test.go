package explain

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// The node a@h has reloaded its files, and b@h has not.
func TestNoAdviceToSpreadSettingsThatDontWork(t *testing.T) {
	files := map[node.Name]*policy.Files{
		"a@h": {Hashes: map[string]string{"apps.web": "new"}},
		"b@h": {State: policy.FilesChanged, Hashes: map[string]string{"apps.web": "old"}},
	}
	for name, a := range map[string]status.App{
		"":          {State: status.AppRunning, Node: "a@h"},
		"not ready": {State: status.AppStarting, Node: "a@h"},
		"ended":     {State: status.AppStopped, Cause: status.CauseEnded, LastExit: &status.Exit{Node: "a@h", Cause: status.ExitCause{NeverReady: true}}},
	} {
		a.Name, a.Candidates = "web", []status.Candidate{{Node: "a@h"}}
		d := status.Document{Apps: []status.App{a}, Files: status.CompareFiles(files, func(node.Name, string) bool { return true })}.Complete(nil)
		if warns := strings.HasPrefix(d.Files[0].Hint, "Don't reload yet"); warns != (name != "") {
			t.Errorf("%q: %s", name, d.Files[0].Hint)
		}
	}
}

func TestCheckNamesAnAddressThatDiffers(t *testing.T) {
	for name, c := range map[string]struct {
		hashes map[string]string
		named  bool
	}{
		"another key": {map[string]string{"apps.web": "2", "apps.web.floating_ip": "9"}, false},
		"typo":        {map[string]string{"apps.web": "2", "apps.web.floating_ip": "8"}, true},
		"forgotten":   {map[string]string{"apps.web": "2"}, true},
		"older node":  {map[string]string{"apps.web": "1"}, false},
	} {
		files := map[node.Name]*policy.Files{"a@h": {Hashes: map[string]string{"apps.web": "1", "apps.web.floating_ip": "9"}}, "b@h": {Hashes: c.hashes}}
		d := status.Document{Quorum: status.Quorum{OK: true}, Files: status.CompareFiles(files, func(_ node.Name, key string) bool { return key == "apps.web" })}
		if reasons := strings.Join(Check(&d).Reasons, "\n"); strings.Contains(reasons, "b@h differs") != c.named {
			t.Errorf("%s: %q", name, reasons)
		}
	}
}

func TestCheckNamesAFileThatLacksTheData(t *testing.T) {
	files := map[node.Name]*policy.Files{"a@h": {Hashes: map[string]string{"apps.web": "1", "apps.web.data": "1"}}, "b@h": {Hashes: map[string]string{"apps.web": "2"}}}
	d := status.Document{Quorum: status.Quorum{OK: true}, Files: status.CompareFiles(files, func(_ node.Name, key string) bool { return key == "apps.web" })}
	if reasons := strings.Join(Check(&d).Reasons, "\n"); !strings.Contains(reasons, "b@h differs") || !strings.Contains(reasons, "apps.web.data") {
		t.Errorf("%q", reasons)
	}
}
