//go:build linux

package upgrade

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// These tests upgrade and downgrade running clusters, following docs/maintenance.md.

func TestRolloutFromRelease(t *testing.T) {
	forEachReleaseSince(t, oldestMate.Name, func(t *testing.T, r rig.Released) {
		newRollout(t, rig.Release(t, r.Commit), rig.Regent(t)).play()
	})
}

func TestRolloutToNewerVersion(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	r := newRollout(t, rig.Regent(t), newerProgram(t))
	r.newest = "fresh"
	r.play()
}

// inNewer lists source edits that simulate a future version. They add unknown
// fields and values, and raise the format versions of heartbeats and events.
// They also raise the record version of an app that uses a new feature.
var inNewer = map[string][][2]string{
	"bus/heartbeat.go": {
		{"const wireVersion = 1\n", "const wireVersion = 2\n"},
		{"\tmachine.Heartbeat\n}", "\tmachine.Heartbeat\nMood []int `json:\"mood\"`\n}"},
		{"{wireVersion, b}", "{wireVersion, b, []int{1}}"},
		{"\tdata, err := policy.EncodeJSON(", "if b.Phase == \"closing\" { b.Phase = \"draining\" }\nfor i := range b.Apps { b.Apps[i].Type = \"eternal\" }\ndata, err := policy.EncodeJSON("},
	},
	"kv/record.go": {
		{"head.V > policy.RecordVersion", "head.V > 2"},
		{"return policy.EncodeObject(rec.Node, rec.Node.Extra)", "r := *rec.Node\nif r.State == \"live\" { r.State = \"lively\" }\nreturn policy.EncodeObject(r, `{\"mood\":\"good\"}`)"},
		{"\tcase r.State == \"\":\n", "case r.State == \"lively\":\nr.State = \"live\"\ncase r.State == \"\":\n"},
		{"r := flatten(*rec.App)\n", "r := flatten(*rec.App)\nif r.V = 1; rec.App.App == \"fresh\" { r.V = 2 }\n"},
		{"r.Specs = append([]policy.Spec{}, r.Specs...)\n", "r.Specs = append([]policy.Spec{}, r.Specs...)\nfor i := range r.Specs { r.Specs[i].Extra = `{\"memory\":\"1G\"}` }\n"},
	},
	"policy/audit/event.go": {
		{"const schema = 1\n", "const schema = 2\n"},
		{"\textra policy.Extra\n}", "\tMood string `json:\"mood\"`\n\n\textra policy.Extra\n}"},
	},
}

// newerProgram builds regent with the edits in inNewer.
func newerProgram(t *testing.T) string {
	t.Helper()
	files := map[string]string{}
	for name, edits := range inNewer {
		path := rig.Path(name)
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[path] = string(text)
		for _, e := range edits {
			if strings.Count(files[path], e[0]) != 1 {
				t.Fatalf("%s has not exactly once: %s", name, e[0])
			}
			files[path] = strings.Replace(files[path], e[0], e[1], 1)
		}
	}
	return rig.BuildIn(t, rig.Path("."), "./cmd/regent", rig.Overlay(t, files), "-ldflags", "-s -w -X main.release=v99.0.0")
}
