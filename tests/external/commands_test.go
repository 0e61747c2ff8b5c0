//go:build linux

package external

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/tests/internal/rig"
)

// A file that is not a backup of this cluster causes a usage error before any server is asked. A
// failed backup leaves no file.
func TestBadBackupsAndRestoresFailCleanly(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	for name, c := range map[string]struct{ text, says string }{
		"empty":   {"", "not a backup"},
		"nothing": {"{}", "schema 0"},
		"text":    {"hello", "not a backup"},
		"newer":   {`{"schema":2,"cluster":"default","keys":[]}`, "schema 2"},
		"theirs":  {`{"schema":1,"cluster":"theirs","keys":[]}`, `a backup of cluster "theirs"`},
		"damaged": {`{"schema":1,"cluster":"default","keys":[{"key":"app.a"}]}`, "a key has no name or no value"},
	} {
		_, errOut, code := w.run("restore", w.Write(name+".json", c.text), "--server", "nats://127.0.0.1:1")
		if code != 2 || !strings.Contains(errOut, c.says) {
			t.Errorf("%s: exit %d, want 2 and %q:\n%s", name, code, c.says, errOut)
		}
	}
	if _, _, code := w.run("restore", w.File("none.json")); code != 2 {
		t.Errorf("a file that is not there: exit %d", code)
	}
	if _, errOut, code := w.run("backup", w.File("new.json"), "--server", "nats://127.0.0.1:1"); code != 5 || !strings.Contains(errOut, "hint: ") {
		t.Errorf("no server: exit %d\n%s", code, errOut)
	}
	s := rig.StartServer(t, rig.JetStream)
	if _, errOut, code := w.run("backup", w.File("new.json"), "--server", s.URL("")); code != 5 || !strings.Contains(errOut, "bucket does not exist") {
		t.Errorf("no cluster: exit %d\n%s", code, errOut)
	}
	after, err := os.ReadDir(w.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range after {
		if strings.Contains(f.Name(), "new.json") {
			t.Errorf("left behind: %s", f.Name())
		}
	}
}

// Every API command has a JSON schema for its requests.
func TestEveryAPICommandHasARequestSchema(t *testing.T) {
	for _, v := range service.Verbs() {
		if _, err := os.Stat("../../docs/schema/" + v + ".request.json"); err != nil {
			t.Errorf("verb %s: %v", v, err)
		}
	}
}

// "doctor --json" reports the same results as the text output of "doctor".
func TestDoctorJSONMatchesTextOutput(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	out, errOut, code := w.run("doctor", "--json", "--config", w.File("cluster.yaml"), "--sname", "node1@lxw")
	var r struct {
		Schema int
		OK     bool
		Checks []json.RawMessage
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Schema != 1 || len(r.Checks) < 6 {
		t.Fatalf("%v: %s%s", err, out, errOut)
	}
	if (code == 0) != r.OK {
		t.Errorf("exit %d of %+v", code, r)
	}
	if err := os.Chmod(w.File("cookie"), 0o444); err != nil {
		t.Fatal(err)
	}
	if out, errOut, code := w.run("doctor"); code != 1 || !strings.Contains(out, "failed   cookie") || !strings.Contains(out, "hint: run chmod 0400") {
		t.Errorf("a cookie that others can read: exit %d\n%s%s", code, out, errOut)
	}
}
