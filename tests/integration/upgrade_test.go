//go:build linux

package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// TestUpgrade upgrades and downgrades running clusters, following
// docs/upgrading.md. It pairs this version with an older one (see baseline) and
// with a simulated future one.
func TestUpgrade(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: builds the programs of three versions: make upgrade")
	}
	present, pulse := rig.Regent(t), rig.BuildIn(t, rig.Path("."), "./tests/upgrade/pulse")
	t.Run("from the last format", func(t *testing.T) {
		t.Parallel()
		newRollout(t, pulse, baseline(t), present).play()
	})
	t.Run("to a newer version", func(t *testing.T) {
		t.Parallel()
		r := newRollout(t, pulse, present, newerProgram(t))
		r.newest = "fresh"
		r.play()
	})
}

// baseline builds the program of the last commit that changed a format.
func baseline(t *testing.T) string {
	t.Helper()
	git := func(args ...string) string {
		cmd := exec.Command("git", args...)
		cmd.Dir = "../.."
		out, err := cmd.Output()
		if err != nil {
			t.Skipf("SKIPPED: the program of the last format can't be built without the history of the source: git %v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	commit := git("log", "-1", "--format=%H", "--", "tests/upgrade/FORMAT")
	if commit == "" {
		t.Skip("SKIPPED: no commit has tests/upgrade/FORMAT")
	}
	dir := t.TempDir()
	git("archive", "--output="+filepath.Join(dir, "source.tar"), commit)
	if out, err := exec.Command("tar", "-x", "-f", filepath.Join(dir, "source.tar"), "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	return rig.BuildIn(t, dir, "./cmd/regent")
}

// inNewer lists source edits that simulate a future version. They add unknown
// fields and values, and raise the format versions of heartbeats and events.
// They also raise the record version of an app that uses a new feature.
var inNewer = map[string][][2]string{
	"bus/heartbeat.go": {
		{"const wireVersion = 1\n", "const wireVersion = 2\n"},
		{"\tmachine.Heartbeat\n}", "\tmachine.Heartbeat\nMood []int `json:\"mood\"`\n}"},
		{"{wireVersion, b}", "{wireVersion, b, []int{1}}"},
		{"\terr := enc.Encode(", "if b.Phase == \"closing\" { b.Phase = \"draining\" }\nfor i := range b.Apps { b.Apps[i].Type = \"eternal\" }\nerr := enc.Encode("},
	},
	"kv/record.go": {
		{"head.V > policy.RecordVersion", "head.V > 2"},
		{"return policy.EncodeObject(rec.Node, rec.Node.Extra)", "r := *rec.Node\nif r.State == \"live\" { r.State = \"lively\" }\nreturn policy.EncodeObject(r, `{\"mood\":\"good\"}`)"},
		{"\tcase r.State == \"\":\n", "case r.State == \"lively\":\nr.State = \"live\"\ncase r.State == \"\":\n"},
		{"policy.VersionField `json:\"v\"`", "int `json:\"v\"`"},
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
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for name, edits := range inNewer {
		path := filepath.Join(root, name)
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
	return rig.BuildIn(t, root, "./cmd/regent", rig.Overlay(t, files), "-ldflags", "-X main.release=v99.0.0")
}
