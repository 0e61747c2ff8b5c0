package manager

import (
	"errors"
	"strings"
	"testing"

	"github.com/regent/regent/policy/machine"
)

const self = "node1@lxw"

const manyApps = `
distributed:
  - {app: b, timeout: infinity, nodes: [node1@lxw, [node3@lxw, node2@lxw]]}
  - {app: a, timeout: 1500ms, nodes: [node2@lxw]}
  - {app: c, timeout: 0s, nodes: [node3@lxw, node1@lxw]}
apps:
  a: {start_phases: [init, {go: x}]}
  c: {takeover: never}
hosts: {lxw: 127.0.0.1}
`

func nodeWith(t *testing.T, yaml string) *Node {
	t.Helper()
	n, err := New(Options{Name: self, Config: configured(t, yaml)})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestDifferencesOfSpecificationsAreExplained(t *testing.T) {
	theirs := nodeWith(t, manyApps).plan.spec
	if text := describeSpecDiff(theirs, nodeWith(t, manyApps).plan.spec); text != "" {
		t.Errorf("it differs from itself%s", text)
	}
	for _, c := range []struct{ what, old, new, want string }{
		{"timeout", "1500ms", "2s", "a: timeout differs: "},
		{"infinity", "timeout: infinity", "timeout: 5s", "b: timeout differs: "},
		{"order", "[node3@lxw, node1@lxw]", "[node1@lxw, node3@lxw]", "c: "},
		{"mode", "takeover: never", "takeover: exclusive", "c: takeover differs: "},
		{"phases", "[init, {go: x}]", "[init]", "a: start_phases differs: "},
		{"app gone", "  - {app: c, timeout: 0s, nodes: [node3@lxw, node1@lxw]}\n", "", "c"},
	} {
		yaml := strings.Replace(manyApps, c.old, c.new, 1)
		if yaml == manyApps {
			t.Fatalf("%s: nothing changed", c.what)
		}
		if c.what == "app gone" {
			yaml = strings.Replace(yaml, "  c: {takeover: never}\n", "", 1)
		}
		n := nodeWith(t, yaml)
		if text := describeSpecDiff(theirs, n.plan.spec); !strings.HasPrefix(text, ": ") || !strings.Contains(text, c.want) || !strings.Contains(text, "first the cluster's value") {
			t.Errorf("%s: %q", c.what, text)
		}
		if n.plan.spec.Digest == theirs.Digest {
			t.Errorf("%s: the digest is the same", c.what)
		}
	}
}

func TestCallWithAnUnknownVerbWrapsErrOptions(t *testing.T) {
	n := nodeWith(t, threeNodes)
	n.running.Store(true)
	runAgent(t, n)
	if err := n.Unstable().Call(t.Context(), machine.Command{Verb: "dance", App: "myapp"}); !errors.Is(err, ErrOptions) || !errors.Is(err, machine.RefuseNoVerb) {
		t.Errorf("got %v", err)
	}
}
